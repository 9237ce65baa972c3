import { refused, warning } from '../../../lib/errors/problem.ts'
import type { Host } from '../../../lib/steps/host.ts'
import { names } from '../../../lib/util/text.ts'
import type { Manifest } from '../../etcd/backup/manifest.ts'
import { type Comparison, compareHashes, MAX_HASHED } from '../../etcd/cluster/data-comparison.ts'
import { HOW_TO_CHOOSE } from '../../etcd/health/data-choice.ts'
import { hashSnapshot, scratchWork } from '../../etcd/service/scratch-etcd.ts'
import { type RestoreRun, restoreCommand } from './options.ts'
import { staging } from './staging.ts'

/** The database of a stopped member, as a snapshot on its host. */
export type Copy = { member: Host; manifest: Manifest }

/** Whether `newest` has the writes of each other copy. Without quorum, only a scratch etcd can hash a database. */
async function compare({ cluster, change }: RestoreRun, newest: Copy, others: Copy[]): Promise<Comparison[]> {
  const copies = [newest, ...others]
  const hashes = new Map<Host, Map<number, string>>()
  const hash = async (member: Host) => {
    const own = copies.find(copy => copy.member === member)!
    const revisions = (own === newest ? others : [own]).map(({ manifest }) => manifest.revision)
    const snapshot = { path: `${staging(member)}/survivor.db`, revision: own.manifest.revision }
    hashes.set(member, await hashSnapshot(member, snapshot, revisions))
  }
  if (others.length && copies.every(({ manifest }) => manifest.size <= MAX_HASHED))
    await change(
      'Compare the databases of the survivors',
      copies.map(({ member }) => member),
      hash,
      scratchWork(cluster),
    )
  return others.map(({ member, manifest: { revision } }) =>
    compareHashes(
      [newest.member, member].map(host => hashes.get(host)?.get(revision)),
      revision,
    ),
  )
}

/**
 * The copy with the highest revision. Asks again if it cannot be compared with the other copies.
 * @throws Problem exit 5 if another copy has writes that it lacks
 */
export async function newestCopy(run: RestoreRun, copies: Copy[]): Promise<Copy> {
  const [newest, ...older] = copies.toSorted((a, b) => b.manifest.revision - a.manifest.revision) as [
    Copy,
    ...Copy[],
  ]
  // Revision 1 means that the member was started empty.
  const others = older.filter(
    ({ manifest }) => manifest.revision > 1 && manifest.sha256 !== newest.manifest.sha256,
  )
  const results = await compare(run, newest, others)
  const open = others.filter((_, at) => results[at] !== 'all')
  if (!open.length) return newest

  const keep = ({ member, manifest }: Copy) => [
    `To keep the data of ${member.name}, which has revision ${manifest.revision}:`,
    restoreCommand(run, ['--from-survivor', '--keep', member.name]),
  ]
  if (results.includes('not-all'))
    throw refused('The survivors have different data. You must choose which data to keep', {
      kind: 'different-data',
      because: `${newest.member.name} has the highest revision, but not all writes of the other survivors`,
      state: 'no data was replaced. The survivors are stopped',
      next: [HOW_TO_CHOOSE, [newest, ...open].map(keep)],
    })
  const uncompared = names(open.map(({ member }) => member))
  const risk = `${newest.member.name} has the highest revision, but its data cannot be compared with ${uncompared}`
  await run.report(warning(risk, { kind: 'writes-at-risk', next: open.map(keep) }))
  await run.agreeByName(
    `This restores the data of ${newest.member.name}. The cluster loses any writes that are only on ${uncompared}.`,
  )
  return newest
}

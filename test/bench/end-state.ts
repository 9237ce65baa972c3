import { mkdir, readFile, rm, writeFile } from 'node:fs/promises'
import { dirname } from 'node:path'
import { linesOf } from '../../lib/util/text.ts'
import { refusesStartWithoutData } from '../../runbooks/etcd/config/unit.ts'
import { network } from '../lab/addresses.ts'
import { diskOf } from '../lab/disk.ts'
import { existing } from '../lab/state.ts'
import { changedOn, describe, type Entry, stateOf } from '../reliability/fingerprint.ts'
import type { TestLab } from '../reliability/lab.ts'

/** Ignored files: manifests, checksums, records of serial numbers, replaced package files and user IDs. */
const BOOKKEEPING =
  /\/\.(?:manifest|sums)$|[/-]serials$|haproxy\.cfg\.before$|^\/etc\/(?:passwd|group)$|^\/var\/lib\/(?:haproxy|etcd-runbooks\/installed)|__pycache__/

/** The runbooks switch key pairs with a link. Compare only its target. */
const PAIR = /\/\.(server|peer|client|check)-[0-9a-f]+(?=\/|$)/

/** What a program reads: without comments, empty lines and the start guard, which only the runbooks have. Pure. */
const effective = (content: Buffer): Buffer =>
  content.includes(0)
    ? content
    : Buffer.from(
        content
          .toString('latin1')
          .split('\n')
          .map(line => line.trimEnd())
          .filter(line => line && !/^\s*#(?!!)/.test(line) && !refusesStartWithoutData(line))
          .join('\n'),
        'latin1',
      )

/** Describes an entry independently of the tool that made it. Leaves out ignored entries. */
export const lineOf = (entry: Entry, names: ReadonlyMap<number, string>): string | undefined => {
  const path = entry.path.replace(PAIR, '/$1')
  // Directories and resolved links add no information.
  if (BOOKKEEPING.test(path) || (entry.kind === 'directory' && !isOwned(entry))) return undefined
  if (entry.kind === 'link' && PAIR.test(`/${entry.content}`)) return undefined
  const content = entry.kind === 'file' && entry.content ? effective(entry.content) : entry.content
  const line = describe({ ...entry, path, content }, [])
  return line.replace(/ (\d+):\d+ /, (_, uid) => ` ${names.get(Number(uid)) ?? uid} `)
}

/** A private directory matters. */
const isOwned = ({ mode }: Entry): boolean => (mode & 0o007) === 0

/** The names of a host's users by their numbers. */
const usersOf = async (lab: string, host: string): Promise<Map<number, string>> => {
  const passwd = await readFile(`${diskOf(lab, host).root}/etc/passwd`, 'utf8')
  return new Map(
    passwd.split('\n').map(line => {
      const [name = '', , uid] = line.split(':')
      return [Number(uid), name]
    }),
  )
}

/** Whether authentication is on, each user with its roles, and all roles. The revision only counts the changes. */
const ACCESS = `[ -x /opt/etcd/bin/etcdctls ] || exit 0
PATH=/opt/etcd/bin:$PATH
etcdctls auth status | grep -v Revision
for user in $(etcdctls user list); do etcdctls user get "$user" | paste -sd ' '; done
etcdctls role list | sed 's/^/Role: /'`

/** The new files, the services, the cluster, its authentication, and whether a backup exists. */
export const endState = async (lab: TestLab): Promise<string[]> => {
  const now = existing(lab.name)
  const each = await Promise.all(
    now.hosts.map(async each => {
      const host = each.name
      const [entries, users, state, access, backups] = await Promise.all([
        changedOn(lab.name, host, 'checkpoint'),
        usersOf(lab.name, host),
        stateOf(now, each),
        lab.on(host, ['sh', '-ec', ACCESS]),
        lab.on(host, ['sh', '-c', 'ls /var/backups/etcd/*/*.json 2>/dev/null || :']),
      ])
      const lines = [...entries.flatMap(entry => lineOf(entry, users) ?? []), ...state, ...linesOf(access)]
      return { lines: lines.map(line => `${host} ${line}`), backups: backups.trim() !== '' }
    }),
  )
  const backup = each.some(({ backups }) => backups) ? 'a backup was taken' : 'there is no backup'
  return [...each.flatMap(({ lines }) => lines), backup]
}

/** The generated files that the other tools copy: scripts, units, settings and the CRL. */
const TEXTS =
  /^\/(?:etc\/(?:hosts|etcd\/(?:etcd\.yaml|ssl\/revoked\.crl)|haproxy\/haproxy\.cfg|(?:profile|tmpfiles)\.d\/.*|systemd\/system\/.*)|opt\/etcd\/(?:bin|libexec)\/.*)$/

/** The other tools write no bootstrap marker file, so the guard would block their first start. */
const unguarded = (text: string): string =>
  text
    .split('\n')
    .filter(line => !refusesStartWithoutData(line))
    .join('\n')

/** Saves the files that the runbooks wrote, as `directory`/HOST/PATH with their modes. */
export const keepPayload = async (lab: TestLab, directory: string, rewrite = (text: string) => text) => {
  await rm(directory, { recursive: true, force: true })
  for (const { name } of existing(lab.name).hosts)
    for (const { path, kind, content, mode } of await changedOn(lab.name, name, 'checkpoint')) {
      if (kind !== 'file' || !content || !TEXTS.test(path)) continue
      const file = `${directory}/${name}${path}`
      await mkdir(dirname(file), { recursive: true })
      await writeFile(file, rewrite(unguarded(content.toString('latin1'))), { mode, encoding: 'latin1' })
    }
}

/** Adapts the files to a lab with the same host names in another network. */
export const keepPayloadFor = (lab: TestLab, other: TestLab, directory: string) => {
  const prefix = ({ name }: TestLab) => network(existing(name).slot).gateway.replace(/1$/, '')
  return keepPayload(lab, directory, text => text.replaceAll(prefix(lab), prefix(other)))
}

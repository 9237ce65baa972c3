import { existsSync, mkdirSync, statSync } from 'node:fs'
import { dirname, join, relative } from 'node:path'
import { refused, runbookCommand, stopIf } from '../../../lib/errors/problem.ts'
import { textOf } from '../../../lib/resources/local-files.ts'
import { secretWouldBeLogged } from '../../../lib/ssh/sudo.ts'
import { reachable } from '../../../lib/steps/host.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { replaceFile } from '../../../lib/util/durable.ts'
import { command } from '../../../lib/util/quote.ts'
import { bytes } from '../../../lib/util/text.ts'
import { dependentUnits } from '../../etcd/cluster/dependent-units.ts'
import { inspectMembers, type Member } from '../../etcd/cluster/state.ts'
import { read } from '../../etcd/inventory/load.ts'
import { asOneRefusal } from './blockers.ts'
import { notAdoptable, tlsUsage } from './checks.ts'
import {
  certificateFiles,
  confirmAddresses,
  connectToPeers,
  hasOtherMembers,
  inventoryEntry,
  missingChecksums,
  type NamedMember,
  nameMembers,
  takenPkiFolder,
  USE_OWN_FOLDER,
  unreachablePeers,
  withEntry,
} from './inventory.ts'
import { adoptionWarnings } from './warnings.ts'

/** The run with --from. It reads the cluster, writes its inventory and certificates here, and changes no host. */
export async function writeInventory(run: Run) {
  const { cluster, check, changeLocally, table, report } = run
  const hosts = [...run.members, ...(await connectToPeers(run))]
  const inspected = await inspectMembers(reachable(hosts))
  const members = await nameMembers(inspected)

  await check(
    'Check that the members belong to one cluster',
    inspected.map(member => hasOtherMembers(member, inspected[0]!)),
  )
  if (members.length) table(overview(members))
  const named = (member: Member) => members.find(({ host }) => host === member)
  await report(adoptionWarnings(inspected.filter(named), member => named(member)!))
  await report(dependentUnits(inspected))
  await check('Check that every member can be adopted', asOneRefusal(inspected.map(notAdoptable)))
  const unreachable = unreachablePeers(hosts)
  await check(
    'Check that every member was found',
    unreachable.length ? unreachable : missingMembers(inspected),
  )
  if (!members.length) return

  const { name, yaml, pkiFolder } = await inventoryEntry(members)
  const { file } = cluster.inventory
  const updated = () => withEntry(file, name, yaml, textOf(file))
  const add = () => {
    mkdirSync(dirname(file), { recursive: true })
    replaceFile(file, updated(), existsSync(file) ? statSync(file).mode & 0o777 : 0o644)
  }
  // The entry comes before the certificates. So after a kill, it shows that their folder belongs to this cluster.
  if (updated() !== textOf(file)) {
    await stopIf(takenPkiFolder(cluster, name))
    await confirmAddresses(run, members)
    await changeLocally(`Add the cluster ${name} to ${relative('.', file)}`, add)
  }
  if (pkiFolder) await copyCertificates(run, members, pkiFolder)

  const adopted = read(updated(), file).find(one => one.name === name)!
  const review = command`less ${run.options.hosts}`
  run.suggest([
    await missingChecksums(adopted, inspected),
    review,
    runbookCommand('17-adopt', '--cluster', name, '--dry-run'),
  ])
}

async function copyCertificates({ cluster, changeLocally }: Run, members: NamedMember[], pkiFolder: string) {
  const { store } = cluster
  const folder = join(cluster.inventory.directory, pkiFolder)
  const files = certificateFiles(members)
  const ca = files[0]!
  const copiedCa = store.textOf(join(folder, ca.name))?.trim()
  if (copiedCa !== undefined && copiedCa !== (await ca.host.text(ca.path))?.trim())
    throw refused(`${pkiFolder} has certificates of another CA`, { next: USE_OWN_FOLDER })

  const missing = files.filter(({ name }) => !store.exists(join(folder, name)))
  if (!missing.length) return
  const logged = missing.find(({ host }) => host.sudoLogs?.output)
  if (logged) throw secretWouldBeLogged(logged.host)
  await changeLocally(`Copy certificates and keys to ${pkiFolder}`, async () => {
    store.makeUntracked(folder)
    for (const { host, path, name } of missing) {
      const { stdout } = await host.$`cat ${path}`
      store.writeOnce(join(folder, name), `${stdout.trimEnd()}\n`)
    }
  })
}

function overview(members: NamedMember[]) {
  return {
    columns: ['member', 'address', 'etcd', 'role', 'db', 'data', 'settings', 'protocol'],
    optional: ['db', 'settings'],
    rows: members.map(({ name, address, etcd, version, size, isLeader }) => {
      const protocol = { tls: 'TLS', partial: 'partly TLS', plain: 'plain http' }[tlsUsage(etcd)]
      return [
        name,
        address,
        version,
        isLeader ? 'leader' : 'follower',
        bytes(size),
        etcd.data,
        etcd.source,
        protocol,
      ]
    }),
  }
}

function missingMembers(found: Member[]) {
  const missing = found[0]?.status?.list?.members.filter(
    ({ id }) => !found.some(({ status }) => status?.id === id),
  )
  if (!missing?.length) return
  return refused(`Not every member was found: ${missing.map(({ name, id }) => name || id).join(', ')}`, {
    output: missing
      .map(({ id, peerUrls, clientUrls }) => [id, ...peerUrls, ...clientUrls].join(' '))
      .join('\n'),
    because: 'the member is not at its advertised address, or it has never started',
    next: 'start it, or correct its advertise-client-urls, then run the same command again',
  })
}

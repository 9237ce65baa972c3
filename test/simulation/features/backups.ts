import { basename, dirname } from 'node:path'
import { snapshotOf } from '../backups.ts'
import { put } from '../machine.ts'
import { type Data, type Machines, type Node, write } from './machines.ts'

export const BACKUPS = '/var/backups/etcd/demo'

/** Snapshots of the simulated members, and their restore. */
export const createBackups = ({ dataOf, runs, form }: Machines, hasAuthentication: () => boolean) => {
  const snapshots = new Map<string, { bytes: Buffer; data: Data }>()
  const snapshot = (m: Node) => {
    const data = dataOf(m)!
    const at = new Date().toISOString().replace(/\.\d+/, '')
    const { flags, version } = m.process!
    const { bytes, manifest } = snapshotOf(snapshots.size, {
      ...{ at, version, member: flags['name']!, address: m.address, schemes: 'https' },
      ...{
        revision: data.revision,
        clusterId: data.cluster.toString(16),
        authentication: hasAuthentication(),
      },
      file: `demo-${flags['name']}-${at.replace(/[-:]/g, '')}.db`,
    })
    snapshots.set(manifest.sha256, { bytes, data })
    return manifest
  }
  const backUp = (m: Node) => {
    if (!runs(m)) return 'etcd does not run'
    const manifest = snapshot(m)
    write(m, `${BACKUPS}/${manifest.file}`, manifest.sha256)
    write(m, `${BACKUPS}/${manifest.file.replace(/db$/, 'json')}`, JSON.stringify(manifest))
    const [, textfiles] =
      /^TEXTFILES=(\/srv\/.*)/m.exec(m.files.get('/opt/etcd/libexec/etcd-backup-metrics')?.text ?? '') ?? []
    if (textfiles)
      write(m, `${textfiles}/etcd.prom`, 'etcd_backup_last_success_timestamp_seconds{cluster="demo",} 1')
  }
  const manifestsOn = (m: Node) =>
    [...m.files].flatMap(([path, { text }]) => (dirname(path) === BACKUPS && /json$/.test(path) ? text! : []))

  const etcdutl = (m: Node, [, verb, copy = '', ...words]: string[]) => {
    if (copy.endsWith('survivor.db')) return
    const { revision } = snapshots.get(basename(copy, '.db'))!.data
    if (verb === 'status') return { stdout: `{"revision":${revision}}` }
    const flag = (name: string) => words.find(word => word.startsWith(`--${name}=`))?.slice(name.length + 3)
    const ids = form(flag('initial-cluster-token')!, flag('initial-cluster')!, flag('name')!)
    const data = { ...ids, revision: revision + Number(flag('bump-revision') ?? 0) }
    const directory = (path: string, text?: string) =>
      put(m, path, ['0700', 'etcd', 'etcd'], { type: 'directory', text })
    directory(flag('data-dir')!)
    directory(`${flag('data-dir')}/member`, JSON.stringify(data))
    directory(flag('wal-dir') ?? `${flag('data-dir')}/member/wal`)
  }

  return { snapshots, snapshot, backUp, manifestsOn, etcdutl }
}
export type Backups = ReturnType<typeof createBackups>

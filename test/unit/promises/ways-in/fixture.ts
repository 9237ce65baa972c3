import { cpSync, existsSync, mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import all from '../../../../runbooks/all.ts'
import type { ClusterSpec } from '../../../../runbooks/etcd/inventory/cluster.ts'
import type { CertificateSpec } from '../../../../runbooks/etcd/pki/certificate.ts'
import { issue } from '../../../../runbooks/etcd/pki/issue.ts'
import { revealKey } from '../../../../runbooks/etcd/pki/keys.ts'
import { simulatedUsers } from '../../../simulation/clients.ts'
import { authority, DAY, spec } from '../../../simulation/pki/fixtures.ts'
import { temporaryFolder } from '../../../simulation/temporary-folder.ts'
import { fake, put } from '../../runbooks/etcd/backup/restic/fake-restic.ts'
import { emptyHosts } from '../fixture.ts'

export const daysAgo = (days: number) => new Date(Date.now() - days * DAY)

/** The inventory as the next run reads it. A run reads `pki.from` only once. */
export const reread = (demo: ClusterSpec, pki: Partial<ClusterSpec['pki']> = {}): ClusterSpec => ({
  ...demo,
  pki: { ...demo.pki, ...pki },
  warnings: [],
})

/** The state after the adoption of kubespray's cluster: one CA, and the first member's certificate as admin.pem. */
export const adopted = async (lines: string[] = []) => {
  const users = simulatedUsers()
  const w = emptyHosts(lines, users.hooks)
  const { demo } = w
  const ca = await authority('ecdsa-p256', daysAgo(1000))
  const from = join(demo.pki.directory, 'adopted')
  mkdirSync(from, { recursive: true })
  writeFileSync(join(from, 'ca.pem'), ca.certificate)

  /** Writes NAME.pem and its key. */
  const provide = async (
    name: string,
    more: Partial<CertificateSpec>,
    { at = daysAgo(30), into = from } = {},
  ) => {
    const sans = ['IP:10.0.0.21', 'IP:127.0.0.1', `IP:10.0.0.1${/\d/.exec(name) ?? 0}`] as const
    const { certificate, key } = await issue(
      spec({ sans: /^etcd/.test(name) ? [...sans] : [], ...more }),
      ca,
      at,
    )
    writeFileSync(join(into, `${name}.pem`), certificate)
    writeFileSync(join(into, `${name}-key.pem`), revealKey(key), { mode: 0o600 })
  }
  for (const { name } of demo.members) await provide(name, { commonName: `member-${name}` })
  for (const end of ['.pem', '-key.pem']) cpSync(join(from, `etcd1${end}`), join(from, `admin${end}`))
  if (demo.loadBalancers.length) await provide('haproxy-check', { commonName: 'check' })
  Object.assign(demo.pki, { from, guardPeers: false })
  await w.run(all, [], reread({ ...demo, authentication: false }))

  const run: typeof w.run = (what, words, inventory = demo) => {
    w.log.length = w.asked.length = w.events.length = 0
    return w.run(what, words, reread(inventory))
  }
  return { ...w, ...users, run, ca, from, provide, printed: () => JSON.stringify(w.events) }
}

/** Gives the cluster a repository for pki/, which keeps the last copy. */
export const withRestic = (demo: ClusterSpec, repository = 'rest:pki'): ClusterSpec => {
  const store = join(temporaryFolder(), 'copy')
  const restic = fake(`case $1 in
    cat) echo '{"id":"1"}' ;;
    snapshots) if [ -d ${store} ]; then echo '[{"id":"a","time":"2026-01-01"}]'; else echo []; fi ;;
    backup) rm -rf ${store} && cp -a . ${store} && rm -f ${store}/.copied ;;
    restore) cp -a ${store}/. "\${4#*=}" ;;
  esac`)
  const pki = { repository, passwordFile: put('password', 'other') }
  return { ...demo, backup: { ...demo.backup, elsewhere: { ...restic, pki } } }
}

/** A colleague's clone. With `isNew`, it has no pki/. */
export const clone = (demo: ClusterSpec, { isNew = false } = {}): ClusterSpec => {
  const folder = temporaryFolder()
  const directory = join(folder, 'pki', 'demo')
  if (!isNew && existsSync(demo.pki.directory))
    cpSync(demo.pki.directory, directory, { recursive: true, preserveTimestamps: true })
  const from = demo.pki.from?.replace(demo.pki.directory, directory)
  return { ...reread(demo, { directory, from }), inventory: { ...demo.inventory, directory: folder } }
}

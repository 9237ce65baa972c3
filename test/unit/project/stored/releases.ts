import { execFileSync } from 'node:child_process'
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import type { TestContext } from 'node:test'
import { sha256 } from '../../../../lib/resources/files.ts'
import { linesOf } from '../../../../lib/util/text.ts'
import { listManifests } from '../../../../runbooks/etcd/backup/manifest.ts'
import { type HostSpec, hostsOf } from '../../../../runbooks/etcd/inventory/cluster.ts'
import { load } from '../../../../runbooks/etcd/inventory/load.ts'
import { ROOT } from '../../../lab/paths.ts'
import { simulateServices } from '../../../simulation/load-balancers.ts'
import { type Machine, put } from '../../../simulation/machine.ts'
import { nodeOutput } from '../../../simulation/nodes.ts'
import { editable } from '../../../simulation/run-spec.ts'
import { temporaryFolder } from '../../../simulation/temporary-folder.ts'

const ARCHIVES = readdirSync(`${ROOT}test/stored`)
  .flatMap(name => /^(.+)\.tar\.xz$/.exec(name)?.[1] ?? [])
  .sort((a, b) => a.localeCompare(b, 'en', { numeric: true }))

/** The versions that `npm run stored` has recorded, the oldest first. */
export const RELEASES = ARCHIVES.filter(name => !name.endsWith('-nodes'))
/** Their second archives, such as `0.11.0-nodes`. */
export const RELEASES_WITH_NODES = ARCHIVES.filter(name => name.endsWith('-nodes'))

/** Gives a simulated machine the files of a real one. Each line of the list is `TYPE MODE OWNER GROUP TIME PATH TARGET`. */
export const copyFiles = (from: string, m: Machine) => {
  for (const line of linesOf(readFileSync(`${from}.list`, 'utf8'))) {
    const [type, mode = '', owner = '', group = '', time, path = '', target] = line.split(' ')
    const bytes = type === 'f' && readFileSync(from + path)
    const entry = bytes
      ? {
          text: bytes.toString(/\.(crl|db)$/.test(path) ? 'latin1' : 'utf8'),
          size: bytes.length,
          sha256: sha256(bytes),
        }
      : { type: target ? ('link' as const) : ('directory' as const), target }
    put(m, path, [mode, owner, group], { ...entry, modified: Number(time) })
  }
  // The simulation follows no links, so a key pair is also below its link.
  for (const [link, { target }] of [...m.files])
    for (const [path, entry] of [...m.files])
      if (target && dirname(path) === join(dirname(link), target))
        m.files.set(join(link, basename(path)), entry)
}

/** Makes the real restic read the unpacked repositories instead of the lab's server. */
const useRepositoriesIn = (folder: string, t: TestContext) => {
  const { PATH } = process.env
  const restic = `#!/bin/sh\nPATH=\${PATH#*:} RESTIC_REPOSITORY=${folder}/\${RESTIC_REPOSITORY##*:} exec restic "$@"`
  const programs = temporaryFolder()
  writeFileSync(`${programs}/restic`, restic, { mode: 0o700 })
  process.env.PATH = `${programs}:${PATH}`
  t.after(() => Object.assign(process.env, { PATH }))
}

/** Unpacks what a release has stored. The clock shows the time of the recording, so no certificate ever expires. */
export const storedBy = (version: string, t: TestContext) => {
  const folder = temporaryFolder()
  execFileSync('tar', ['-xpf', `${ROOT}test/stored/${version}.tar.xz`, '-C', folder])
  const read = (path: string) => readFileSync(join(folder, path), 'utf8')
  t.mock.timers.enable({ apis: ['Date'], now: new Date(read('time').trim()) })
  // A wait for a deadline must end.
  const clock = setInterval(() => t.mock.timers.tick(100), 100)
  t.after(() => clearInterval(clock))
  useRepositoriesIn(`${folder}/restic`, t)

  const cluster = editable(load(`${folder}/operator/hosts.yaml`)[0]!)
  // The real script lists the real files.
  const list = ({ name }: HostSpec) => {
    const script = listManifests(cluster, `${folder}/hosts/${name}/var/backups/etcd/${cluster.name}`)
    return execFileSync('sh', ['-c', script], { encoding: 'utf8' })
  }
  const w = simulateServices(
    cluster,
    {},
    {
      output: (m, script, host) => (script === listManifests(cluster) ? list(host) : nodeOutput(m, script)),
    },
  )
  for (const { name, machine } of hostsOf(cluster))
    copyFiles(`${folder}/hosts/${name}`, w.machines.get(machine)!)
  return { ...w, cluster, folder, read }
}

import { cpSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { parseOptions } from '../../../../lib/cli/options.ts'
import { Problem } from '../../../../lib/errors/problem.ts'
import type { Runbook } from '../../../../lib/steps/run.ts'
import { memoize } from '../../../../lib/util/functions.ts'
import all from '../../../../runbooks/all.ts'
import { hostsOf } from '../../../../runbooks/etcd/inventory/cluster.ts'
import { read } from '../../../../runbooks/etcd/inventory/load.ts'
import { forRun } from '../../../../runbooks/etcd/inventory/run-state.ts'
import { prepare } from '../../../../runbooks/etcd/launcher/run-cluster.ts'
import { adviceText } from '../../../simulation/advice.ts'
import { contents, FUNCTIONS, outputOn, takeBackup } from '../../../simulation/all-settings.ts'
import { simulatedUsers } from '../../../simulation/clients.ts'
import { simulateServices } from '../../../simulation/load-balancers.ts'
import { needs } from '../../../simulation/needs.ts'
import { providedCertificates } from '../../../simulation/pki/openssl.ts'
import { editable } from '../../../simulation/run-spec.ts'
import { temporaryFolder } from '../../../simulation/temporary-folder.ts'
import type { Row, Settings } from './rows.ts'

const DEFAULTS = {
  'members.etcd1.address': '10.0.0.11',
  'members.etcd2.address': '10.0.0.12',
  'members.etcd3.address': '10.0.0.13',
  'loadBalancers.lb1.address': '10.0.0.21',
  'etcd.version': '3.6.17',
}

/** The options of a row's test. openssl makes the files in certs. */
export const needsOf = (row: Row) => (JSON.stringify(row).includes('"certs') ? needs('openssl') : {})

/** The local files that the rows name. This restic only records the repository and the password of its last backup. */
const localFiles = () => {
  const folder = temporaryFolder()
  const write = (name: string, text: string, mode = 0o600) =>
    writeFileSync(join(folder, name), text, { mode })
  if (!needs('openssl').skip) providedCertificates(folder)
  for (const name of ['first', 'second', 'pki']) {
    write(`${name}.password`, `${name}-password`)
    write(`${name}.env`, `PATH=${folder}:/usr/bin:/bin\nNAME=${name}-variable`)
    write(`${name}.key`, `${name}-key`)
    write(`${name}.hosts`, `${name}-host`)
  }
  write('copied', '')
  mkdirSync(join(folder, 'downloads'))
  write('downloads/etcd-v3.6.17-linux-amd64.tar.gz', '')
  const restic = `#!/bin/sh
case " $* " in
  *' version '*) echo restic 0.14.0 ;;
  *' snapshots '*) echo [] ;;
  *' backup '*) echo "$RESTIC_REPOSITORY $RESTIC_PASSWORD" >${folder}/copied ;;
  *' restore '*) cp -r ${folder}/pki/demo/. "\${4#*=}" ;;
esac`
  write('restic', restic, 0o700)
  return folder
}

/** Loads these settings as a hosts.yaml. A host keeps its machine at any address. */
const inventoryIn = (folder: string, ...layers: Settings[]) => {
  const demo: Settings = {}
  for (const [path, value] of [DEFAULTS, ...layers].flatMap(Object.entries)) {
    const keys = path.split('.')
    let section = demo
    for (const key of keys.slice(0, -1)) {
      section[key] ??= {}
      section = section[key] as Settings
    }
    section[keys.at(-1)!] = structuredClone(value)
  }
  const spec = editable(read(JSON.stringify({ clusters: { demo } }), join(folder, 'hosts.yaml'))[0]!)
  for (const host of hostsOf(spec)) host.machine = host.name
  return spec
}

const setUp = memoize(async (given: string) => {
  const folder = localFiles()
  const inventory = (edit: Settings = {}) => inventoryIn(folder, JSON.parse(given), edit)
  const { etcd, hooks } = simulatedUsers()
  const { etcdctl, ...others } = hooks.functions!
  const ofUsers = ['user', 'role', 'auth'].map(kind => [`etcdctl ${kind}`, etcdctl])
  const w: ReturnType<typeof simulateServices> = simulateServices(
    inventory(),
    {},
    {
      functions: { ...others, ...Object.fromEntries(ofUsers), ...FUNCTIONS },
      output: hooks.output,
      query: (host, query) =>
        query.startsWith('output ')
          ? outputOn(w.machines.get(host.name)!, query.slice('output '.length), host)
          : undefined,
    },
  )
  for (const spare of ['etcd4', 'lb2']) w.machines.set(spare, { files: new Map(), runs: false, size: 0 })

  /** Returns the number of changes. */
  const run = async (runbook: Runbook, edit?: Settings, ...words: string[]) => {
    const spec = forRun(inventory(edit))
    await prepare(runbook, spec, parseOptions(words, runbook))
    return w.run(runbook, words, spec)
  }
  /** The text of a refusal. Empty if the run works. */
  const refusal = (...command: Parameters<typeof run>) =>
    run(...command).then(
      () => '',
      error => {
        if (!(error instanceof Problem) || error.exit !== 5) throw error
        return adviceText([error.message, error.details.next])
      },
    )
  /** The contents after the next scheduled backup. */
  const look = () => {
    for (const m of w.machines.values()) if (m.runs) takeBackup(m)
    return [...contents(w.machines), `restic: ${readFileSync(join(folder, 'copied'), 'utf8')}`]
  }

  await run(all)
  const before = look()
  const [resetHosts, saved] = [w.savepoint(), temporaryFolder()]
  const users = structuredClone(etcd)
  const local = ['pki', 'copied']
  for (const name of local)
    cpSync(join(folder, name), join(saved, name), { recursive: true, preserveTimestamps: true })
  const reset = () => {
    resetHosts()
    Object.assign(etcd, structuredClone(users))
    w.onRequest(() => {})
    rmSync(join(folder, 'pki'), { recursive: true })
    cpSync(saved, folder, { recursive: true, preserveTimestamps: true })
  }
  return { w, inventory, run, refusal, look, before, reset }
})

/** Three members and a load balancer after all.ts. Each call with the same settings resets the same machines. */
export const clusterWith = async (given: Settings = {}) => {
  const cluster = await setUp(JSON.stringify(given))
  cluster.reset()
  return cluster
}

export const editOf = ({ key, value, also }: Row): Settings => ({ ...also, [key]: value })
export const titleOf = ({ key, value }: Row) => `${key}: ${JSON.stringify(value) ?? 'removed'}`

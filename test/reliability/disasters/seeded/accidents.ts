import { setTimeout as sleep } from 'node:timers/promises'
import { diskOf } from '../../../lab/disk.ts'
import { program } from '../../lab.ts'
import { eventually, shell, type Testbed } from '../../testbed.ts'
import { dataOf, OLD_DATA } from '../lab/faults.ts'
import { keyOf, type Observer } from './observer.ts'
import { describeStep, FILES, type Step } from './plan.ts'

/** The keys that etcd acknowledged, and those of them that the latest backup has. */
export type Writes = { acknowledged: string[]; backedUp: string[] }

/** A leader that stops cleanly can wait 7 s for a successor. */
export const STOP = 'systemctl kill -s KILL etcd || :; systemctl stop etcd'

/** Leaves out the next log file, which is 64 MB of zeros. */
const copy = (from: string, to: string) => `tar -c -C ${from} --exclude '*.tmp' . | tar -x -C ${to}`

const SNAPSHOT = '/root/snapshot.db'
/** etcd commits its database every 100 ms. */
const COMMIT_MS = 250

/** Runs the steps on a healthy cluster, and logs each step. */
export const causeAccidents = async (
  testbed: Testbed,
  observer: Observer,
  steps: Step[],
  log: (line: string) => void,
): Promise<Writes> => {
  const writes: Writes = { acknowledged: [], backedUp: [] }
  let attempts = 0
  const rootOf = (host: string) => diskOf(testbed.lab.name, host).root
  const peerUrl = (host: string) => `https://${testbed.address(host)}:2380`
  /** The operator's own commands can fail after an earlier accident. */
  const logFailure = (error: Error) => log(`    failed: ${error.message.split('\n').at(-1)}`)

  const perform = async (step: Step, host: string): Promise<unknown> => {
    const run = (script: string) => shell(testbed, host, `data=${dataOf(host)}\n${script}`)
    switch (step.action) {
      case 'make leader':
        return eventually(`${host} leads`, () => observer.makeLeader(host))
      case 'write':
        for (let left = step.count; left; left--) {
          const key = keyOf(++attempts)
          if (!(await observer.write(host, key))) return log(`    ${host} failed with ${left} keys left`)
          writes.acknowledged.push(key)
        }
        return sleep(COMMIT_MS)
      case 'back up': {
        await run('systemctl start etcd-backup')
        writes.backedUp = [...writes.acknowledged]
        const file = rootOf(host) + (await run('ls -t /var/backups/etcd/*/*.db | head -n 1')).trim()
        return Promise.all(testbed.members.map(member => program('cp', [file, rootOf(member) + SNAPSHOT])))
      }
      case 'copy the data':
        return run(`mkdir ${OLD_DATA}; ${copy('$data', OLD_DATA)}`)
      case 'put the copy back':
        return run(`rm -rf "$data"; cp -a ${OLD_DATA} "$data"`)
      case 'take the files of': {
        await run('rm -rf "$data"; mkdir -m 700 "$data"')
        const script = copy(rootOf(step.source) + dataOf(step.source), rootOf(host) + dataOf(host))
        await program('sh', ['-c', script]).catch(logFailure)
        return run('chown -R etcd: "$data"')
      }
      case 'restore by hand': {
        const peers = (step.flags === 'all members' ? testbed.members : [host]).map(
          name => `${name}=${peerUrl(name)}`,
        )
        const flags = `--name ${host} --initial-cluster ${peers} --initial-advertise-peer-urls ${peerUrl(host)}`
        return run(`rm -rf "$data"
          /opt/etcd/bin/etcdutl snapshot restore ${SNAPSHOT} --data-dir "$data" ${step.flags === 'default flags' ? '' : flags}
          chown -R etcd: "$data"`)
      }
      case 'delete':
        return run(`rm -rf ${FILES[step.files]}`)
      case 'stop':
        return run(STOP)
      case 'start':
        await sleep(300 * step.hosts.indexOf(host))
        // The start ends when the member has joined a quorum, or has failed. It may do neither.
        return run('timeout 5 systemctl start etcd || :')
    }
  }

  for (const step of steps) {
    log(describeStep(step))
    await Promise.all(step.hosts.map(host => perform(step, host)))
  }
  return writes
}

import assert from 'node:assert/strict'
import { exec } from 'node:child_process'
import { promisify } from 'node:util'
import { type Advice, adviceLines } from '../../../../lib/errors/problem.ts'
import type { Finding } from '../../../../runbooks/etcd/health/status/table.ts'
import { followNext, MAX_COMMANDS, type Site } from '../../../simulation/disasters/follow-next.ts'
import type { Passed } from '../../case.ts'
import { endOf, errorOf, mustRun, outputOf, startRun } from '../../run.ts'
import { eventually, shell, type Testbed } from '../../testbed.ts'
import { cutOff, dataOf, ETCDCTL, etcdctl, type Fault, OLD_DATA } from './faults.ts'

/** An accident on lab hosts, and the expected result. */
export type Disaster = {
  id: string
  title: string
  /** Runs before the faults. */
  prepare?: (testbed: Testbed) => Promise<unknown>
  /** By member. They happen at the same time. */
  faults?: Record<string, Fault>
  /** Runs after the faults, before status. */
  afterwards?: (testbed: Testbed) => Promise<unknown>
  /** Matches `kind: message` of a finding. The default is the finding of each fault. */
  finding?: RegExp
  /** No disk and no backup has the keys that were written after the first backup. */
  losesNewKeys?: boolean
}

const keys = (prefix: string) => [1, 2, 3].map(number => `/keys/${prefix}-${number} value-${number}`)
const OLD_KEYS = keys('old')
const NEW_KEYS = keys('new')

/** Sets up a cluster. Its backup and `OLD_DATA` have only the old keys. */
export const setUp = async (testbed: Testbed): Promise<void> => {
  await mustRun(testbed.lab, 'all')
  for (const pair of OLD_KEYS) await etcdctl(testbed, `put ${pair}`)
  await mustRun(testbed.lab, '08-backup', ['--now', '--yes'])
  for (const host of testbed.members)
    await shell(testbed, host, `systemctl disable --now etcd-backup.timer; cp -a ${dataOf(host)} ${OLD_DATA}`)
}

const expectKeys = (testbed: Testbed, expected: string[]) =>
  Promise.all(
    testbed.members.map(async host => {
      const get = `${ETCDCTL} --endpoints=https://${testbed.address(host)}:2379 get --prefix /keys/`
      const text = await eventually(`${host} serves`, () => shell(testbed, host, get))
      const found = text.match(/.+\n.+/g)?.map(pair => pair.replace('\n', ' '))
      assert.deepEqual(found, expected.toSorted(), `${host} has the wrong keys: ${found}`)
    }),
  )

const readFindings = async ({ lab }: Testbed): Promise<Finding[]> => {
  const result = await endOf(startRun('status', lab.inventory))
  const status = result.events.find(event => event.event === 'status')
  assert.ok(status, `status failed: ${outputOf(result)}`)
  return status.findings
}

/** Repeats status until `isExpected`, or for `seconds`. Returns the last findings. */
const watchStatus = async (
  testbed: Testbed,
  seconds: number,
  isExpected: (findings: Finding[]) => boolean,
) => {
  const deadline = Date.now() + seconds * 1000
  for (;;) {
    const isLast = Date.now() >= deadline
    const findings = await readFindings(testbed)
    if (isLast || isExpected(findings)) return findings
  }
}

const textOf = ({ kind, message }: Finding) => `${kind}: ${message}`

/** A link between two members that are both cut off is reported at one end. That finding names the other end too. */
const isAbout = (host: string, faults: Record<string, Fault>, finding: Finding) =>
  finding.host === host ||
  (faults[finding.host ?? ''] === cutOff && faults[host] === cutOff && finding.message.includes(host))

const namesFaults = ({ finding, faults = {} }: Disaster, findings: Finding[]): boolean =>
  finding
    ? findings.some(found => finding.test(textOf(found)))
    : Object.entries(faults).every(([host, fault]) =>
        findings.some(found => isAbout(host, faults, found) && fault.finding.test(textOf(found))),
      )

/** Runs the commands for hosts that come before the first runbook, as they are printed. Returns a line for each. */
export const runOnHosts = async (advice: Advice): Promise<string | undefined> => {
  const done: string[] = []
  for (const line of adviceLines(advice)) {
    if ('runbook' in line) break
    // Reading a log repairs nothing.
    if (!('host' in line) || line.command.includes('journalctl')) continue
    await promisify(exec)(line.command, { timeout: 120_000 })
    done.push(`a command on ${line.host}`)
  }
  return done.join('\n') || undefined
}

const siteOf = (testbed: Testbed, unrepaired: Map<string, Fault>, first: Finding[]): Site => {
  const { inventory, name } = testbed.lab
  const unread = [first]
  let settleSeconds = 0
  let findings = first
  const isUrgent = ({ level }: Finding) => level === 'fail'
  return {
    status: async () => {
      findings = unread.pop() ?? (await watchStatus(testbed, settleSeconds, all => !all.some(isUrgent)))
      return findings
    },
    state: () => [...unrepaired.keys(), ...findings.filter(isUrgent).map(textOf)].join('\n'),
    run: async (runbook, words) => {
      settleSeconds = 0
      const run = (...more: string[]) => endOf(startRun(runbook, inventory, [...words, '--yes', ...more]))
      let result = await run('--confirm-cluster', name)
      // A runbook that never asks for the name rejects the option before it contacts a host.
      if (errorOf(result)?.startsWith('--confirm-cluster')) result = await run()
      if (result.exit === 0) return
      const error = result.events.find(event => event.event === 'error')
      return { message: error?.message ?? result.stderr, next: error?.details.next }
    },
    runOnHosts,
    repair: async finding => {
      const { host = '' } = finding
      const fault = unrepaired.get(host)
      if (!fault?.repair || !fault.finding.test(textOf(finding))) return runOnHosts(finding.next)
      // A link can be cut at both ends, and the finding names both.
      const hosts = testbed.members.filter(
        member => unrepaired.get(member) === fault && finding.message.includes(member),
      )
      for (const member of hosts) {
        unrepaired.delete(member)
        await fault.repair(testbed, member)
      }
      // Unlike a runbook, a repair does not wait until the members have reconnected and elected a leader.
      // After a cut, TCP has also backed off.
      settleSeconds = fault === cutOff ? 30 : 6
      return `repair ${hosts}`
    },
  }
}

/**
 * Causes a disaster on a cluster from `setUp`, and follows the advice of status.
 * @throws Error if status misses a fault, if the advice does not lead to a healthy cluster, or if keys differ
 */
export const runDisaster = async (disaster: Disaster, testbed: Testbed): Promise<Passed> => {
  for (const pair of NEW_KEYS) await etcdctl(testbed, `put ${pair}`)
  await expectKeys(testbed, [...OLD_KEYS, ...NEW_KEYS])
  // This commits the databases. Otherwise the last 100 ms of writes are only in the write-ahead logs.
  await etcdctl(testbed, 'endpoint hashkv')
  await disaster.prepare?.(testbed)
  const unrepaired = new Map(Object.entries(disaster.faults ?? {}))
  try {
    await Promise.all([...unrepaired].map(([host, fault]) => fault.inject(testbed, host)))
    await disaster.afterwards?.(testbed)
    const findings = await watchStatus(testbed, 20, found => namesFaults(disaster, found))
    assert.ok(namesFaults(disaster, findings), ['status misses a fault', ...findings.map(textOf)].join('\n'))

    const steps = await followNext(siteOf(testbed, unrepaired, findings))
    const commands = steps.flatMap(step => step.replace(/ --hosts \S+/, '').split('\n'))
    const note = commands.join(' → ')
    assert.ok(commands.length <= MAX_COMMANDS, `Too many commands: ${note}`)
    await expectKeys(testbed, disaster.losesNewKeys ? OLD_KEYS : [...OLD_KEYS, ...NEW_KEYS])
    await etcdctl(testbed, 'put /recovered yes')
    return { note }
  } finally {
    for (const [host, fault] of unrepaired) await fault.repair?.(testbed, host)
  }
}

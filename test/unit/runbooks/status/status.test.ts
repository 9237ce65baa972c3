import assert from 'node:assert/strict'
import { test } from 'node:test'
import { parseOptions } from '../../../../lib/cli/options.ts'
import { prompter } from '../../../../lib/cli/prompts.ts'
import { toProblem } from '../../../../lib/errors/problem.ts'
import { emitter, type Sink } from '../../../../lib/output/events.ts'
import { terminal } from '../../../../lib/output/terminal.ts'
import { loginError, noRoot } from '../../../../lib/ssh/login-errors.ts'
import { reconnectable } from '../../../../lib/ssh/reconnect.ts'
import { openRun } from '../../../../lib/steps/open-run.ts'
import { trackProgress } from '../../../../lib/steps/progress.ts'
import { statusTable } from '../../../../runbooks/etcd/health/status/table.ts'
import type { HostSpec } from '../../../../runbooks/etcd/inventory/cluster.ts'
import status, { hasChanged } from '../../../../runbooks/status.ts'
import { adviceText } from '../../../simulation/advice.ts'
import { fakeConnection } from '../../../simulation/fake-hosts.ts'
import { runSpecOf } from '../../../simulation/run-spec.ts'
import {
  answerer,
  DOWN,
  demo,
  type Hosts,
  NO_SSH,
  onAllMembers,
  statusWith,
} from '../etcd/health/status/fixture.ts'

const END = { event: 'end', exit: 0, changed: 0, failed: 0, ok: 0, hosts: 4, ms: 61_000 } as const

const screen = (rewrites: boolean, ...sinks: Sink[]) => {
  const parts: string[] = []
  const stream = { write: (part: string) => parts.push(part), isTTY: rewrites, columns: 100, rows: 24 }
  return {
    emit: emitter([terminal({ statusTable, stream, color: false, rewrites }), ...sinks]),
    text: () => parts.join(''),
  }
}

/** Runs status.ts, and presses Ctrl-C after the first status. A host with NO_SSH is lost after its login. */
const output = async (hosts: Hosts, ...words: string[]) => {
  const ctrlC = new AbortController()
  const { emit, text } = screen(false, ({ event }) => event === 'status' && ctrlC.abort())
  const logIn = async (host: HostSpec) => ({
    ...fakeConnection(host, answerer(host, hosts[host.name])),
    ...(hosts[host.name] === NO_SSH && { unreachable: undefined }),
  })
  const options = parseOptions(words, status)
  const interrupts = { checkpoint: () => {}, busy: () => {} }
  const operator = { options, emit, interrupts, prompts: prompter(options, 'demo'), ctrlC: ctrlC.signal }
  const run = await openRun(
    status,
    runSpecOf(demo),
    host => reconnectable(() => logIn(host), 90),
    operator,
    trackProgress(emit),
  )
  const problem = await run.start().then(() => undefined, toProblem)
  if (problem)
    emit({ event: 'error', exit: problem.exit, message: problem.message, details: problem.details })
  emit({ ...END, exit: problem ? problem.exit : 0 })
  return text()
}

test('a cluster with a warning shows a table and a summary, and is not called healthy', async () => {
  assert.equal(
    await output({}),
    `
Status
  MEMBER  ID  VERSION  ROLE      DB          CERTIFICATE  LB  BACKUP
  etcd1   1   3.5.33   leader    20 kB, 2 %  –            up  –
  etcd2   2   3.5.33   follower  20 kB, 2 %  –            up  –
  etcd3   3   3.5.33   follower  20 kB, 2 %  –            up  –
  ! There is no good backup yet
      zx runbooks/08-backup.ts --now

1 warning, nothing urgent: 3 of 3 members serve. The cluster tolerates 1 failure. lb1 is the only load balancer, so its clients tolerate no failure of it. No backup is off the members.
`,
  )
})

test('status exits with 1 if the cluster is degraded, and with 3 if no member answers', async () => {
  assert.match(await output({ etcd3: DOWN }), /\n\ndemo has 1 urgent problem\n2 of 3 .*\(exit 1\)\n$/)
  assert.match(await output(onAllMembers(DOWN)), /No member of demo answers.*\(exit 3\)\n$/s)
})

test('hosts that are lost during the read become findings', async () => {
  assert.match(await output({ etcd3: NO_SSH, lb1: NO_SSH }), /✗ etcd3 .* ssh.*✗ lb1 .* ssh.*\(exit 1\)/s)
})

test('Ctrl-C ends --watch with the exit code of the last status', async () => {
  assert.match(await output({}, '--watch'), /--now\n\nWatched for 1m 01s\.\n$/)
  assert.match(await output({ etcd2: DOWN }, '--watch'), /✗ etcd2 .*\(exit 1\)\n\nWatched for 1m 01s\.\n$/s)
})

test('--watch redraws a terminal, and otherwise prints only changes', async () => {
  for (const rewrites of [true, false]) {
    const { emit, text } = screen(rewrites)
    for (const changed of [true, false, true])
      emit({ event: 'status', ...(await statusWith()), watched: { changed } })
    emit(END)
    const times = (part: string) => text().split(part).length - 1
    assert.deepEqual([times('MEMBER'), times(rewrites ? '\x1b[J' : '\x1b')], rewrites ? [3, 2] : [2, 0])
  }
})

test('roles and load balancers count as a change, sizes and indexes do not', async () => {
  const changes = async (hosts: Hosts) => hasChanged(await statusWith(), await statusWith(hosts))
  assert.ok(!(await changes({ etcd2: { status: { raftIndex: 200, dbSize: 40_960 } } })))
  assert.ok(await changes({ etcd2: DOWN }))
  assert.ok(await changes({ etcd2: { status: { leaderId: '2' } } }))
  assert.ok(await changes({ lb1: { outputs: { haproxy_backends: 'etcd1 DRAIN' } } }))
})

test('a machine that refuses the login is not taken for a lost machine', async () => {
  const target = { host: '10.0.0.12', user: 'ops' }
  const wrongPassword = noRoot('etcd2', target, 'sudo refused', 'Sorry, try again.')
  const alone = { status: { leaderId: '0' }, list: false as const }
  for (const refusal of [
    wrongPassword,
    loginError('etcd2', target, { stderr: 'Permission denied (publickey).' }),
    loginError('etcd2', target, { stderr: 'Host key verification failed.' }),
    loginError('etcd2', target, { stderr: '', stdout: 'Please login as the user "admin"', code: 142 }),
  ])
    for (const hosts of [
      { etcd2: refusal },
      { etcd1: DOWN, etcd2: refusal, etcd3: NO_SSH },
      { etcd1: alone, etcd2: refusal, etcd3: refusal },
      onAllMembers(refusal),
    ]) {
      const { findings } = await statusWith(hosts)
      const own = findings.find(({ host }) => host === 'etcd2')!
      assert.equal(adviceText(own.next), adviceText(refusal.details.next))
      assert.doesNotMatch(adviceText(findings.map(({ next }) => next)), /--without/)
    }
  assert.match(await output(onAllMembers(wrongPassword)), /Cannot log in to any member of demo.*\(exit 3\)/s)
})

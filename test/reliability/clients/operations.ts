import { setTimeout as sleep } from 'node:timers/promises'
import { MINOR_VERSIONS, minor, minorNumber } from '../../../runbooks/etcd/inventory/releases.ts'
import { labVersion, newestPatch } from '../../lab/releases.ts'
import { outputOf, runToEnd, WAIT } from '../run.ts'
import { putMegabytes, shell } from '../testbed.ts'
import type { Program } from './client.ts'
import type { Operator } from './operator.ts'
import { oldPatroni, PROGRAMS } from './programs.ts'

/** A row of the table. */
export type Operation = {
  id: string
  /** Names the runbooks. A unit test checks that each runbook is in a title. */
  title: string
  /** Later operations build on it, so it also runs if only they are selected. */
  isPrerequisite?: boolean
  /** These programs may be demoted or stall. The table still shows it. */
  mayDisturb?: Program[]
  run: (operator: Operator) => Promise<unknown>
}

/** From 3.5 to the version of the labs, one minor version at a time. */
const laterUpgrades = Object.keys(MINOR_VERSIONS)
  .filter(line => minorNumber(line) > 5 && minorNumber(line) <= minorNumber(labVersion()))
  .map(
    (line): Operation => ({
      id: `upgrade to ${line}`,
      title: `\`10-upgrade\`: to etcd ${line}, with authentication on`,
      isPrerequisite: true,
      run: async ({ setVersion, apply }) => {
        await setVersion(line === minor(labVersion()) ? labVersion() : await newestPatch(`${line}.0`))
        await apply('10-upgrade')
      },
    }),
  )

/** In the order of a cluster's life. It starts with etcd 3.4, and with authentication off. */
export const OPERATIONS: Operation[] = [
  {
    id: 'read-only',
    title: '`status`, `15-monitoring`, and `all` with nothing to change',
    run: ({ measure, run }) =>
      measure(async () => {
        for (const book of ['status', '15-monitoring', 'all']) await run(book)
      }),
  },
  {
    id: 'minor',
    title: '`10-upgrade`: the next minor version',
    isPrerequisite: true,
    run: ({ setVersion, apply }) => setVersion('3.5.16').then(() => apply('10-upgrade')),
  },
  {
    id: 'authentication',
    title: '`13-client-access`: switch authentication on',
    isPrerequisite: true,
    run: enableAuthentication,
  },
  {
    id: 'patch',
    title: '`all`: a patch release',
    isPrerequisite: true,
    run: ({ setVersion, apply }) =>
      newestPatch('3.5.26')
        .then(setVersion)
        .then(() => apply('all')),
  },
  ...laterUpgrades,
  {
    id: 'roll',
    title: '`04-cluster`: a rolling restart',
    run: ({ edit, apply }) => {
      edit(/snapshot-count: \d+/, 'snapshot-count: 20003')
      return apply('04-cluster')
    },
  },
  { id: 'killed', title: '`04-cluster`: a rolling restart is killed, and resumes', run: killAndResume },
  {
    id: 'unpaused',
    title: '`04-cluster --allow-downtime`: a rolling restart, against the advice to pause Patroni',
    mayDisturb: [oldPatroni],
    run: ({ edit, apply }) => {
      edit(/snapshot-count: \d+/, 'snapshot-count: 20002')
      return apply('04-cluster', '--allow-downtime')
    },
  },
  {
    id: 'certificates',
    title: '`12-rotate-certificates`: new certificates',
    run: ({ apply }) => apply('12-rotate-certificates'),
  },
  {
    id: 'CAs',
    title: '`12-rotate-certificates`: new CAs, then `--finish`',
    run: async ({ apply }) => {
      await apply('12-rotate-certificates', '--ca')
      await apply('12-rotate-certificates', '--finish', '--clients-updated')
    },
  },
  {
    id: 'revocation',
    title: '`13-client-access`: revoke another client',
    run: ({ testbed, edit, apply }) => {
      edit(/^ +billing: .*\n/m, '')
      return apply('13-client-access', '--confirm-cluster', testbed.lab.name)
    },
  },
  { id: 'maintenance', title: '`14-maintenance --compare`: defragment and hash', run: defragment },
  { id: 'members', title: '`11-members`: add a member, then remove the leader', run: replaceLeader },
  { id: 'reboot', title: '`18-reboot`: every machine', run: ({ apply }) => apply('18-reboot') },
  {
    id: 'backup',
    title: '`08-backup --now`',
    isPrerequisite: true,
    run: ({ apply }) => apply('08-backup', '--now'),
  },
  { id: 'keys', title: '`09-restore --keys`: a deleted key of another client', run: restoreKeys },
  {
    id: 'restore',
    title: '`09-restore`: the latest backup',
    mayDisturb: PROGRAMS,
    run: restore,
  },
  {
    id: 'control',
    title: 'Control: all members hang for 20 s, which must demote every client',
    mayDisturb: PROGRAMS,
    run: freezeMembers,
  },
]

const isOutdated = ({ name }: Program) => name === oldPatroni.name

/** The steps of docs/clients.md. */
async function enableAuthentication({ clients, edit, measure, whilePaused, run }: Operator) {
  const patronis = clients.filter(({ maintenance }) => maintenance)
  edit(/^ +authentication: false\n/m, '')
  await measure(() =>
    whilePaused(patronis, async () => {
      await run('13-client-access', '--yes', '--clients-updated')
      await Promise.all(
        patronis.map(({ update, maintenance }) => update().then(() => maintenance?.restart())),
      )
    }),
  )
}

async function killAndResume({ testbed, clients, edit, measure, whilePaused, run }: Operator) {
  edit(/snapshot-count: \d+/, 'snapshot-count: 20001')
  const work = async () => {
    const { exit } = await runToEnd('04-cluster', testbed.lab.inventory, ['--yes'], {
      onEvent: (event, child) => {
        if (event.event === 'mutation' && event.step.startsWith('Restart'))
          setTimeout(() => child.kill('SIGKILL'), 500)
      },
    })
    if (exit !== null) throw new Error(`04-cluster exited with code ${exit} before the kill`)
    await run('04-cluster', '--yes', ...WAIT)
  }
  await measure(() => whilePaused(clients.filter(isOutdated), work))
}

async function defragment({ testbed, clients, whilePaused, apply }: Operator) {
  // 14-maintenance needs more than 200 MB of free space. On a busy machine, one batch of that size times out.
  for (const prefix of ['/kept', '/filler/1', '/filler/2', '/filler/3', '/filler/4'])
    await putMegabytes(testbed, 55, prefix)
  const deleted = await shell(testbed, 'etcd1', '/opt/etcd/bin/etcdctls del --prefix /filler/ -w json')
  await shell(
    testbed,
    'etcd1',
    `/opt/etcd/bin/etcdctls --command-timeout 1m compact --physical ${JSON.parse(deleted).header.revision}`,
  )
  // Without the pause, no member may stop. An online defragmentation stalls kube-apiserver.
  const { events } = await whilePaused(clients.filter(isOutdated), () => apply('14-maintenance', '--compare'))
  if (!events.some(event => event.event === 'step-end' && event.title.includes('defragment and start')))
    throw new Error('no member was defragmented offline')
}

async function replaceLeader({ testbed, edit, apply }: Operator) {
  edit(/# etcd4:/, 'etcd4:')
  await apply('11-members')
  edit(new RegExp(`^ +${await testbed.leader()}: .*\n`, 'm'), '')
  await apply('11-members', '--confirm-cluster', testbed.lab.name, '--clients-updated')
}

async function restoreKeys({ testbed, run, apply }: Operator) {
  const leader = await testbed.leader()
  const etcdctl = (words: string) => shell(testbed, leader, `/opt/etcd/bin/etcdctls ${words}`)
  await etcdctl('put /billing/invoice paid')
  await run('08-backup', '--yes', '--now')
  await etcdctl('del /billing/invoice')
  await apply('09-restore', '--keys', '/billing/')
  await etcdctl('get /billing/invoice | grep paid')
}

async function restore({ testbed, clients, measure, run }: Operator) {
  const work = async () => {
    const restarts = await Promise.all(clients.map(({ maintenance }) => maintenance?.stopReplica()))
    const result = await run(
      '09-restore',
      '--yes',
      '--snapshot',
      'latest',
      '--confirm-cluster',
      testbed.lab.name,
    )
    if (outputOf(result).includes('Patroni needs a restart'))
      await Promise.all(restarts.map(restart => restart?.()))
  }
  await measure(work, { restored: true })
}

/** Proves that the measurements detect a demotion and a pause. */
async function freezeMembers({ testbed, measure, measured }: Operator) {
  const signal = (name: string) =>
    Promise.all(
      testbed.members.map(host =>
        shell(testbed, host, `! systemctl is-active etcd || systemctl kill -s ${name} etcd`),
      ),
    )
  await measure(async () => {
    await signal('STOP')
    await sleep(20_000)
    await signal('CONT')
  })
  for (const [name, { demotions, longestPauseMs }] of Object.entries(measured.clients))
    if (!demotions || longestPauseMs < 1000) throw new Error(`the outage of ${name} was not detected`)
}

import type { Event } from '../../../lib/output/events.ts'
import { publish as updateMirror } from '../../lab/mirror.ts'
import { newestPatch, type Release, release } from '../../lab/releases.ts'
import { existing } from '../../lab/state.ts'
import type { Testbed } from '../testbed.ts'
import { archiveOf, nextPatch, publish, saying, withdraw } from './downloads.ts'
import type { Nemesis, Struck } from './nemesis.ts'

const ALL = { book: 'all', flags: ['--yes', '--wait', '2m'] }

/** The newest patch release after the lab's 3.5.16. */
const newest = (): Promise<Release> => newestPatch('3.5.17').then(release)

/** The first member has passed its health check. */
const firstDone = (event: Event): boolean =>
  event.event === 'mutation' && event.phase === 'end' && event.step.startsWith('Restart ')

/** The inventory asks for another patch release. */
const ask = async (testbed: Testbed): Promise<void> => {
  const { version, sha256 } = await newest()
  await updateMirror(existing(testbed.lab.name))
  testbed.inventory(text =>
    text.replace(/version: .*/, `version: ${version}`).replace(/sha256: .*/, `sha256: { amd64: ${sha256} }`),
  )
}

/** What each member runs, by its own metrics. */
const versionsOf = ({ members, network }: Testbed): Promise<string[]> =>
  Promise.all(
    members.map(async member => {
      const page = await network(member, 'curl', '-s', '-m', '2', 'http://127.0.0.1:2381/metrics')
      return /^etcd_server_version\{server_version="([^"]+)"\} 1$/m.exec(page)?.[1] ?? 'none'
    }),
  )

/** @throws Error unless some members run the new version, and not all of them */
const mixed = async (testbed: Testbed): Promise<string> => {
  const { version } = await newest()
  const all = await versionsOf(testbed)
  const count = all.filter(one => one === version).length
  if (count === 0 || count === all.length)
    throw new Error(`some of the members were to run etcd ${version}: ${all.join(', ')}`)
  return `meanwhile the members run etcd ${all.join(', ')}`
}

const kill = async (_: Testbed, struck?: Struck): Promise<void> => {
  struck!.running.child.kill('SIGKILL')
}

/** @throws Error unless every member runs what it ran before */
const asBefore = async (testbed: Testbed): Promise<undefined> => {
  const all = await versionsOf(testbed)
  if (`${all}` !== `${before}`) throw new Error(`the members ran etcd ${before} and run ${all}`)
  return undefined
}

const FRONT = '/usr/sbin/haproxy'

/** A fake HAProxy that rejects every configuration. */
const REFUSING = `#!/bin/sh
case " $* " in *' -c '*) echo '[ALERT] config : parsing [haproxy.cfg:12] : unknown keyword' >&2; exit 1 ;; esac
exec ${FRONT}.real "$@"
`

let before: string[] = []

/** N43 to N45: another patch release that is interrupted or does not start, a configuration HAProxy refuses. */
export const upgrades: Nemesis[] = [
  {
    id: 'N44',
    title: 'A new version is rolled out whose etcd does not start',
    run: ALL,
    when: 'before',
    inject: async testbed => {
      before = await versionsOf(testbed)
      publish(testbed, await archiveOf(testbed, saying(nextPatch(testbed)), (await newest()).file))
    },
    check: asBefore,
    heal: async testbed => withdraw(testbed),
    exits: [1],
    says: [/this etcd does not start/, /etcd\d is rolled back and healthy/],
    gapMs: 10_000,
  },
  {
    id: 'N44 · option',
    title: 'A setting is rolled out that etcd refuses',
    when: 'before',
    inject: async testbed => testbed.settings('config: { cipher-suites: [TLS_OF_TOMORROW] }'),
    heal: async testbed => testbed.settings(),
    exits: [1, 2],
    says: [/TLS_OF_TOMORROW/],
    gapMs: 10_000,
  },
  {
    id: 'N45',
    title: 'HAProxy refuses the configuration it is given',
    run: { book: '07-haproxy', flags: ['--yes', '--wait', '2m'] },
    when: 'before',
    inject: async ({ balancers, inside, inventory }) => {
      inventory(text => text.replace(/^ {4}ssh:/m, '    haproxy: { timeoutSeconds: 1800 }\n    ssh:'))
      const script = `mv ${FRONT} ${FRONT}.real && printf %s "$1" >${FRONT} && chmod 755 ${FRONT}`
      for (const balancer of balancers) await inside(balancer, 'sh', '-c', script, 'sh', REFUSING)
    },
    check: async ({ balancers, inside }) => {
      for (const balancer of balancers) {
        await inside(balancer, 'systemctl', 'is-active', 'haproxy')
        const config = await inside(balancer, 'cat', '/etc/haproxy/haproxy.cfg')
        if (config.includes('1800')) throw new Error('the refused configuration was installed')
      }
      return undefined
    },
    heal: async ({ balancers, inside, settings }) => {
      for (const balancer of balancers) await inside(balancer, 'mv', '-f', `${FRONT}.real`, FRONT)
      settings()
    },
    exits: [1],
    says: [/unknown keyword/],
    gapMs: 5000,
  },
  {
    id: 'N43 · back',
    title: 'A new patch release is rolled out, and rolled back after a kill at the first member',
    run: ALL,
    when: firstDone,
    prepare: async testbed => {
      before = await versionsOf(testbed)
      await ask(testbed)
    },
    inject: kill,
    check: mixed,
    heal: async testbed => testbed.settings(),
    again: { book: '10-upgrade', flags: ['--back', '--yes', '--wait', '2m'] },
    exits: [null],
    gapMs: 10_000,
  },
  {
    id: 'N43',
    title: 'A new patch release is rolled out, and the run is killed when one of three members has it',
    run: ALL,
    when: firstDone,
    prepare: ask,
    inject: kill,
    check: mixed,
    exits: [null],
    gapMs: 10_000,
  },
]

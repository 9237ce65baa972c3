import assert from 'node:assert/strict'
import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { test } from 'node:test'
import type { Problem } from '../../../../../lib/errors/problem.ts'
import type { Host } from '../../../../../lib/steps/host.ts'
import cluster from '../../../../../runbooks/04-cluster.ts'
import { etcdService, runbook, sh } from '../../../../../runbooks/etcd/index.ts'
import { stopsEtcd } from '../../../../../runbooks/etcd/launcher/plain-restart.ts'
import { adviceText } from '../../../../simulation/advice.ts'
import { slowTest } from '../../../../simulation/slow.ts'
import { started } from '../../../../simulation/started.ts'
import { restarted } from '../../../promises/fixture.ts'

const lines = (text: string) => text.trim().split(/\n */)

test('the usual ways to stop etcd or its machine are detected', () => {
  const commands = lines(`
    systemctl restart etcd
    sudo -n /usr/bin/systemctl --no-block stop haproxy "etcd.service"
    systemctl daemon-reload && systemctl try-restart 'etcd*' >/dev/null
    if true; then LANG=C timeout 30 systemctl kill -s KILL etcd; fi
    systemctl disable --now etcd
    bash -ec 'sleep 1; systemctl reload-or-restart etcd'
    service etcd restart
    /etc/init.d/etcd stop
    pkill -9 etcd
    killall etcd
    kill $(pidof etcd)
    kill -TERM "$(systemctl show -p MainPID --value etcd.service)"
    pgrep -x etcd | xargs kill
    reboot
    test -f /run/reboot-required && sudo reboot
    (sleep 2; /sbin/reboot) &
    systemd-run --on-active=2 systemctl poweroff
    shutdown -r +1
    su -c 'systemctl restart etcd'
    eval 'systemctl stop etcd'
    flock /run/roll.lock systemctl restart etcd
    sudo -u etcd pkill etcd
    systemctl start reboot.target
    init 6`)
  assert.deepEqual(
    [...commands, 'true\nsystemctl \\\n stop etcd'].filter(one => !stopsEtcd(one)),
    [],
  )
})

test('similar commands are not', () => {
  const commands = lines(`
    systemctl status etcd; systemctl restart haproxy
    systemctl start etcd
    systemctl disable etcd
    systemctl stop etcd-backup.timer
    systemctl show -p Restart etcd
    echo 'first; systemctl restart etcd'
    true # ; reboot
    last reboot
    sudo last reboot
    command -v reboot
    journalctl -u etcd | grep shutdown
    kill -0 $(pidof etcd)
    pkill etcdctl
    shutdown -c`)
  assert.deepEqual(commands.filter(stopsEtcd), [])
})

type Script = Parameters<typeof runbook<never, never>>[2]
const own = (script: Script) => runbook({ url: 'file:///infra/roll.ts' }, { title: 'Roll' }, script)
const restart = (member: Host) => member.change`systemctl restart ${'etcd.service'}`

for (const [slip, script] of Object.entries<Script>({
  'host.$': ({ members }) => members[0]!.$`systemctl restart etcd`.nothrow(),
  'host.$ in a change': run => run.change('Roll', [run.members[0]!], member => member.$`reboot`),
  'host.output': async ({ members }) => members[0]!.output('systemctl stop etcd'),
  'a change on all members': run => run.change('Roll', run.members, restart),
  'changes at the same time': run => Promise.all(run.members.map(one => run.change('Roll', [one], restart))),
  'a change on another member': run => run.change('Roll', [run.members[0]!], () => restart(run.members[1]!)),
  'a change on one member': run => run.change('Roll', [run.members[1]!], restart),
  'a loop of changes': async ({ members, change }) => {
    for (const member of members) await change('Reboot', [member], one => one.change`systemctl reboot`)
  },
  'the rolling restart of another service': run => {
    const chrony = { ...etcdService(run), unit: 'chrony.service', restart: () => sh`reboot` }
    return run.rolling('Roll', run.members, () => [], chrony, { mustRestart: run.members })
  },
  'a change after an included runbook': async run => {
    await run.include(cluster)
    await run.change('Roll', run.members, restart)
  },
}))
  test(`a restart in ${slip} is refused before it runs, also in a dry run`, slowTest(), async () => {
    const w = await started()
    w.onRequest((_, { text }) => assert.doesNotMatch(text, /systemctl restart|reboot/))
    for (const words of [[], ['--dry-run']])
      await assert.rejects(w.run(own(script), words), ({ exit, details }: Problem) => {
        assert.match(adviceText(details.next), /^await run.restartEtcd\(\)$/m)
        return exit === 5
      })
  })

test(
  'a plain restart after restartEtcd is refused, also on the member that restarted last',
  slowTest(),
  async () => {
    const w = await started()
    const twice = own(async run => {
      await run.restartEtcd([run.members[1]!])
      await run.change('Roll', [run.members[1]!], restart)
    })
    await assert.rejects(w.run(twice), { exit: 5, message: /would stop etcd on etcd2/ })
    assert.deepEqual(restarted(w), ['etcd2'])
  },
)

test(
  'an own runbook next to the numbered runbooks keeps the check if it has a docs page',
  slowTest(),
  async t => {
    const url = new URL('../../../../../runbooks/20-roll.ts', import.meta.url).href
    const exists = t.mock.method(fs, 'existsSync', () => true)
    syncBuiltinESMExports()
    const documented = runbook({ url }, { title: 'Roll' }, run => run.change('Roll', run.members, restart))
    exists.mock.restore()
    syncBuiltinESMExports()
    await assert.rejects((await started()).run(documented), { exit: 5, message: /would stop etcd/ })
  },
)

const roll = own(run => run.restartEtcd())

test('restartEtcd asks, and restarts one member at a time, the leader last', slowTest(), async () => {
  const w = await started()
  await w.run(roll)
  assert.deepEqual([restarted(w), w.counts.leastUp], [['etcd2', 'etcd3', 'etcd1'], 2])
  assert.match(w.asked.join(), /Restart etcd2, etcd3, etcd1/)
})

test('restartEtcd keeps quorum, and its runbook accepts the option that a refusal can name', async () => {
  const w = await started()
  w.crash('etcd3')
  await assert.rejects(w.run(roll, ['--allow-downtime']), { exit: 5, message: /etcd3 is down/ })
  assert.deepEqual(restarted(w), [])
})

for (const [slip, script] of Object.entries<Script>({
  'in the work of a change': run => run.change('Roll', run.members, () => run.restartEtcd()),
  'for each member at the same time': run => Promise.all(run.members.map(one => run.restartEtcd([one]))),
}))
  test(`restartEtcd ${slip} is refused before the first restart`, async () => {
    const w = await started()
    await assert.rejects(w.run(own(script)), { exit: 5, message: /during another step/ })
    assert.deepEqual(restarted(w), [])
  })

test('restartEtcd is refused in a runbook that has no lock and no guards', async () => {
  const w = await started()
  await assert.rejects(w.run({ ...roll, readOnly: true }), { exit: 5, message: /readOnly/ })
  assert.deepEqual(restarted(w), [])
})

test('a readOnly runbook cannot change a host', async () => {
  const w = await started()
  const reload = own(run => run.change('Reload', run.members, host => host.change`systemctl daemon-reload`))
  await assert.rejects(w.run({ ...reload, readOnly: true }), { exit: 5, message: /readOnly/ })
})

test('restartEtcd with a host instead of a list shows the right call', async () => {
  const w = await started()
  await assert.rejects(w.run(own(run => run.restartEtcd(run.members[0] as never))), /restartEtcd\(\[host\]\)/)
})

test('a runbook that catches the refused restart does not succeed', async () => {
  const w = await started()
  const catching = own(({ members }) => Promise.allSettled(members.map(one => one.$`systemctl restart etcd`)))
  await assert.rejects(w.run(catching), { exit: 5, message: /would stop etcd/ })
})

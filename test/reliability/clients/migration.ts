import { mkdirSync, writeFileSync } from 'node:fs'
import { labPaths } from '../../lab/paths.ts'
import { mustRun, outputOf, runToEnd, WAIT } from '../run.ts'
import { shell, type Testbed } from '../testbed.ts'
import type { Operation } from './operations.ts'
import type { Operator } from './operator.ts'

/** These start with a cluster that was set up by hand, without TLS. */
export const MIGRATION: Operation[] = [
  {
    id: 'adopt',
    title: '`17-adopt`: a cluster that was set up by hand',
    isPrerequisite: true,
    run: ({ apply }) => apply('17-adopt'),
  },
  { id: 'TLS', title: '`05-pki` and `06-tls`: from http to TLS', run: migrateToTls },
]

/** This starts with such a cluster on the first three of six hosts. */
export const MOVE: Operation[] = [
  { id: 'move', title: '`16-move` and `11-members`: to three new machines', run: moveToNewMachines },
]

/** Starts etcd from an unmanaged unit. Returns a folder with the settings of all programs. */
export async function setUpByHand(testbed: Testbed) {
  const { lab, members, address } = testbed
  const url = (host: string, port: number) => `http://${address(host)}:${port}`
  const start = (host: string) => `cat >/etc/systemd/system/etcd.service <<END
[Service]
Type=notify
Restart=on-failure
ExecStart=/opt/etcd/bin/etcd --name ${host} --data-dir /var/lib/by-hand \
--listen-client-urls ${url(host, 2379)},http://127.0.0.1:2379 --advertise-client-urls ${url(host, 2379)} \
--listen-peer-urls ${url(host, 2380)} --initial-advertise-peer-urls ${url(host, 2380)} \
--listen-metrics-urls http://127.0.0.1:2381 --initial-cluster ${members.map(name => `${name}=${url(name, 2380)}`)}
[Install]
WantedBy=multi-user.target
END
systemctl daemon-reload
systemctl enable --now etcd`
  await mustRun(lab, '01-install')
  await Promise.all(members.map(host => shell(testbed, host, start(host))))
  return folderFor(testbed, members)
}

/** Writes the settings of all programs for these members, with plain http. */
function folderFor({ lab, address }: Testbed, members: string[]) {
  const url = (host: string, port: number) => `http://${address(host)}:${port}`
  const [pki] = labPaths(lab.name).leftBehind
  const folder = `${pki}/by-hand`
  mkdirSync(folder, { recursive: true, mode: 0o700 })
  writeFileSync(`${folder}/patroni.yml`, `etcd3:\n  hosts: ${members.map(host => `${address(host)}:2379`)}\n`)
  writeFileSync(`${folder}/kube-apiserver.flags`, `--etcd-servers=${members.map(host => url(host, 2379))}\n`)
  return folder
}

async function moveToNewMachines({ testbed, clients, edit, apply, whilePaused }: Operator) {
  edit(/^ +etcd[123]: .*\n/gm, '')
  edit(/# etcd4:/, 'etcd4:')
  await apply('16-move', '--from', `http://${testbed.address('etcd1')}:2379`)
  const folder = folderFor(testbed, testbed.members.slice(3))
  await whilePaused(
    clients.filter(({ maintenance }) => maintenance),
    () =>
      Promise.all(
        clients.map(({ update, maintenance }) => update(folder).then(() => maintenance?.restart())),
      ),
  )
  await apply('11-members', '--confirm-cluster', testbed.lab.name)
}

async function migrateToTls({ testbed, clients, measure, whilePaused, run }: Operator) {
  const patronis = clients.filter(({ maintenance }) => maintenance)
  await measure(async () => {
    await run('05-pki', '--yes')
    // An operator answers no to the next question. Without a terminal, a kill has the same effect.
    const result = await runToEnd('06-tls', testbed.lab.inventory, ['--yes'], {
      onEvent: (event, child) => {
        if (event.event === 'warning' && event.message.startsWith('Hand out')) child.kill('SIGKILL')
      },
    })
    if (result.exit !== null) throw new Error(`06-tls named no folder: ${outputOf(result)}`)
    await whilePaused(patronis, () =>
      Promise.all(patronis.map(({ update, maintenance }) => update().then(() => maintenance?.restart()))),
    )
  })
  await Promise.all(clients.filter(({ maintenance }) => !maintenance).map(({ update }) => update()))
  await measure(() => run('06-tls', '--yes', ...WAIT))
}

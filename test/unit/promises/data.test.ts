import assert from 'node:assert/strict'
import { mkdirSync, writeFileSync } from 'node:fs'
import { describe, test } from 'node:test'
import { parseOptions } from '../../../lib/cli/options.ts'
import install from '../../../runbooks/01-install.ts'
import cluster from '../../../runbooks/04-cluster.ts'
import restore from '../../../runbooks/09-restore.ts'
import { dataDirectory, walFilesDirectory } from '../../../runbooks/etcd/inventory/paths.ts'
import { forRun } from '../../../runbooks/etcd/inventory/run-state.ts'
import { prepare } from '../../../runbooks/etcd/launcher/run-cluster.ts'
import { adviceText } from '../../simulation/advice.ts'
import { snapshotOf } from '../../simulation/backups.ts'
import { CHAIN, PLAINTEXT } from '../../simulation/started.ts'
import { restorable } from '../runbooks/09-restore/restorable.ts'
import { emptyHosts, lose, type Restorable, type Secured, smaller } from './fixture.ts'

const RESTORE = ['--snapshot', snapshotOf(0).path]

describe('No data directory is ever deleted', () => {
  const replace = (w: Restorable) => {
    w.learners.add('etcd3')
    return w.join()
  }
  for (const [name, work] of Object.entries({
    'a restore': (w: Restorable) => w.restore(RESTORE),
    'the replacement of a member': replace,
    'the removal of a member': (w: Restorable) => w.join(smaller(w)),
  }))
    test(`${name} renames the old data, and prints the new name`, async () => {
      const w = restorable()
      w.write('etcd3', dataDirectory(w.cluster, w.cluster.members[2]!), '')
      await work(w)
      const [path = ''] =
        [...w.machines.get('etcd3')!.files].find(
          ([path, { text }]) => text === 'old' && path.includes('.before-'),
        ) ?? []
      assert.match(path, /\/member$/)
      const shown = w.events.filter(({ event }) => ['note', 'warning', 'table'].includes(event))
      assert.ok(JSON.stringify(shown).includes(path.replace(/\/member$/, '')))
    })

  test('an empty member loses its old ID before it starts', async () => {
    const w = restorable()
    lose(w, 'etcd2')
    await w.join()
    assert.deepEqual(w.log.join().match(/member (remove|add)|start etcd.service/g), [
      'member remove',
      'member add',
      'start etcd.service',
    ])
  })

  test('01 holds the packages of etcd', async () => {
    const held = new Map<string, string>()
    const w = emptyHosts(['install: { from: package }', 'etcd: { version: 3.5.16 }'], {
      functions: {
        ...Object.fromEntries(['keep_also', 'rm', 'require_version'].map(name => [name, () => {}])),
        'apt-mark hold': (_, words, { name }) => void held.set(name, words.slice(2).join()),
        // The simulation cannot show the installed packages afterwards.
        put_manifest: () => 'the installation is complete',
      },
    })
    for (const { name } of w.demo.members) {
      w.answers[`${name} output installed_packages`] = 'manager apt'
      w.answers[`${name} output available_versions`] =
        'available etcd-server 3.5.16-4\navailable etcd-client 3.5.16-4'
    }
    await assert.rejects(w.run(install), { exit: 1 })
    assert.deepEqual([...held.values()], Array(3).fill('etcd-server,etcd-client'))
  })
})

describe('A new cluster is made only where there is none', () => {
  /** Machines after 01 to 03. */
  const prepared = async (...lines: string[]) => {
    const w = emptyHosts(lines)
    await w.run(CHAIN.slice(0, -1))
    w.log.length = 0
    return w
  }
  const refusal = async (w: Secured, ...words: string[]) => {
    const { exit, message, details } = await w.run(cluster, [...PLAINTEXT, ...words]).catch(error => error)
    assert.deepEqual([exit, w.log], [5, []])
    return [message, details.because, adviceText(details.next)].join('\n')
  }

  test('a bootstrap needs every member', async () => {
    const w = await prepared()
    w.switchOff(w.demo.members[2]!.machine)
    assert.match(await refusal(w, '--limit', 'etcd1,etcd2'), /needs all of its members/)
  })

  test('renamed data on a member prevents a bootstrap', async () => {
    const w = await prepared()
    w.answers['etcd2 output ignore_missing ls -d /var/lib/etcd/etcd2.etcd.before-'] = 'member'
    assert.match(await refusal(w), /renamed data on etcd2.*09-restore/s)
  })

  test('a fetched backup prevents a bootstrap', async () => {
    const w = await prepared()
    mkdirSync(w.demo.backup.fetchTo, { recursive: true })
    snapshotOf(0, {}, w.demo.backup.fetchTo)
    assert.match(await refusal(w), /this machine has \S+\.db.*09-restore/s)
  })

  test('data of an unmanaged etcd prevents a bootstrap, also with --adopt and --new-cluster', async () => {
    const w = await prepared()
    w.answers['etcd2 output find_etcd_data'] = 'other /srv/data'
    for (const words of [[], ['--adopt', '--new-cluster']])
      assert.match(await refusal(w, ...words), /\/srv\/data/)
  })

  test('no member starts on data that these runbooks did not set up', async () => {
    const w = await prepared()
    w.write('etcd2', `${dataDirectory(w.demo, w.demo.members[1]!)}/member`, '')
    assert.match(
      await refusal(w),
      /etcd2.etcd on etcd2 holds the data of an etcd that these runbooks did not set up/,
    )
  })

  test('missing DNS records prevent a bootstrap', async () => {
    const w = await prepared('etcd: { discovery: srv, discoveryDomain: etcd.test }')
    w.answers['etcd1 output look_up_srv'] = '{"msg":"get cluster","found-cluster":[]}'
    assert.match(await refusal(w), / IN SRV /)
  })

  test('no member gets a marker file if a disk with data is mounted while --confirm asks', async () => {
    const w = await prepared()
    const etcd1 = w.demo.members[0]!
    w.onAsked(() => {
      for (const path of [`${dataDirectory(w.demo, etcd1)}/member`, walFilesDirectory(w.demo, etcd1)])
        w.write('etcd1', path, '')
    })
    assert.match(await refusal(w, '--confirm'), /has its data again/)
  })
})

describe('A restore is all or nothing', () => {
  test('a damaged snapshot is refused before any host is contacted', async () => {
    const w = restorable()
    const { path, bytes } = snapshotOf(0, {}, w.cluster.backup.fetchTo)
    writeFileSync(path, bytes.fill(0, 99, 100))
    const options = parseOptions(['--snapshot', path, '--confirm-cluster', 'demo'], restore)
    await assert.rejects(prepare(restore, forRun(w.cluster), options), { message: /is not a valid snapshot/ })
  })

  test('no member stops if one member cannot restore the snapshot', async () => {
    const w = restorable(3, undefined, {
      functions: {
        seal_staged_data: (_, __, { name }) => (name === 'etcd3' ? 'the disk is full' : undefined),
      },
    })
    await assert.rejects(w.restore(RESTORE), { exit: 1 })
    assert.doesNotMatch(w.log.join(), /systemctl (stop|disable)/)
  })

  test('a reboot starts no member of a half-restored cluster', async () => {
    const w = restorable()
    w.quitAt('Rename the old data and move the restored data in')
    await assert.rejects(w.restore([...RESTORE, '--confirm']), { exit: 130 })
    w.reboot()
    assert.deepEqual(
      [...w.machines.values()].map(({ runs }) => runs),
      [false, false, false],
    )
  })
})

import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { test } from 'node:test'
import { environmentOf } from '../../../../runbooks/etcd/backup/restic/credentials.ts'
import { load } from '../../../../runbooks/etcd/inventory/load.ts'
import { loadJobs } from '../../../../runbooks/etcd/inventory/load-jobs.ts'
import { ROOT } from '../../../lab/paths.ts'
import { needs } from '../../../simulation/needs.ts'
import { slowTest } from '../../../simulation/slow.ts'
import { modeOf } from '../../../simulation/temporary-folder.ts'
import {
  files,
  hostKey,
  init,
  NEW,
  OWN_KNOWN_HOSTS,
  output,
  text,
  useEmptyDirectories,
  write,
} from './fixture.ts'

useEmptyDirectories()

const SSH = needs('ssh')
const S3 = '--backups s3:store.invalid/etcd'
const written = () => load('hosts.yaml')[0]!

for (const purpose of ['patroni', 'kubernetes', 'applications'])
  test(`the inventory for ${purpose} is closed and pinned, and has no address of the example`, async () => {
    assert.equal(await init(`--members 192.0.2.1,192.0.2.2,192.0.2.3 --for ${purpose} ${S3}`), 0)
    assert.doesNotMatch(text('hosts.yaml'), /10\.0\.|example\.com/)
    assert.equal(written().pki.leafDays, undefined)
    assert.equal(output().includes('list your applications'), purpose === 'applications')
    const { members, access = {}, firewall, monitoring, loadBalancers, ssh, ...rest } = written()
    const nodes = Object.values(access).flatMap(client => client.nodes)
    assert.deepEqual(nodes, purpose === 'applications' ? [] : members.map(({ address }) => address))
    assert.deepEqual(
      [firewall.tool, firewall.clients, monitoring.from, loadBalancers],
      ['nftables', [], [], []],
    )
    assert.deepEqual([ssh.user, rest.hasDefaultVersion, rest.warnings], [undefined, undefined, []])
  })

test('values that YAML would read in another way stay text', async () => {
  await init(
    `--for patroni --cluster 123 --user null --nodes fd00::,fd00::5 --members`,
    'fd00::1, fd00::2 ,fd00::3',
    '--backups',
    's3:store.invalid/$&#a',
  )
  const { name, ssh, members, access, backup } = written()
  assert.deepEqual(
    [name, ssh.user, members[1]!.address, access!.pg!.nodes, backup.elsewhere!.repository],
    ['123', 'null', 'fd00::2', ['fd00::', 'fd00::5'], 's3:store.invalid/$&#a'],
  )
})

test('the machines of applications may pass the firewall', async () => {
  await init(`--members 192.0.2.1 --for applications --nodes 192.0.2.7,198.51.100.0/24 ${S3}`)
  assert.deepEqual(written().firewall.clients, ['192.0.2.7', '198.51.100.0/24'])
})

test('a failed job reports to the given addresses', async () => {
  await init(`${NEW} ${S3} --mail ops@corp.invalid,dba+etcd@corp.invalid`)
  assert.deepEqual(loadJobs('hosts.yaml').mail, ['ops@corp.invalid', 'dba+etcd@corp.invalid'])
  assert.doesNotMatch(output(), /jobs\.mail/)
})

test('without an address, the next steps name the way of a failed job', async () => {
  await init(`${NEW} ${S3}`)
  assert.match(output(), /set jobs\.mail or jobs\.command/)
})

test('an unknown backup server is refused with its line, and one edit is enough', SSH, async () => {
  await init(NEW)
  assert.throws(written, { exit: 2, message: /^hosts\.yaml:\d+:\d+: .* Replace BACKUP-SERVER/ })
  assert.ok(output().includes(`the user restic-pki:\n     ${text('secrets/sftp-pki.pub')}`))
  write('hosts.yaml', text('hosts.yaml').replaceAll('BACKUP-SERVER', '192.0.2.9'))
  assert.equal(written().backup.elsewhere!.pki!.repository, 'sftp:restic-pki@192.0.2.9:etcd')
})

for (const [repository, ofCas] of [
  ['sftp:a@store.invalid:/srv/etcd/', 'sftp:a-pki@store.invalid:/srv/etcd-pki'],
  ['sftp://a@store.invalid/etcd', 'sftp://a-pki@store.invalid/etcd'],
  ['sftp://a@store.invalid:22//etcd', 'sftp://a-pki@store.invalid:22//etcd-pki'],
  ['rest:https://store.invalid:8000/etcd/', 'rest:https://store.invalid:8000/etcd-pki'],
])
  test(`the CAs of ${repository} go to ${ofCas}`, SSH, async () => {
    write(OWN_KNOWN_HOSTS, `store.invalid ${hostKey().key}\n`)
    await init(`${NEW} --backups ${repository}`)
    assert.equal(written().backup.elsewhere!.pki!.repository, ofCas)
  })

test('credentials for S3 are refused until they are filled in', async () => {
  await init(`${NEW} ${S3}`)
  const open = () => environmentOf(written().backup.elsewhere!)
  assert.match(output(), /In secrets\/s3-pki\.env, replace each FILL-IN/)
  assert.throws(open, { exit: 2, message: /s3\.env:2: AWS_ACCESS_KEY_ID has a placeholder/ })
  write('secrets/s3.env', text('secrets/s3.env').replaceAll('FILL-IN', 'value'))
  assert.equal(open().length, 4)
})

test('no umask opens a file to other users', SSH, async t => {
  const before = process.umask(0)
  t.after(() => process.umask(before))
  await init(NEW)
  assert.deepEqual(['hosts.yaml', 'secrets', 'secrets/restic', 'secrets/sftp'].map(modeOf), [
    '644',
    '700',
    '600',
    '600',
  ])
  assert.notEqual(text('secrets/restic'), text('secrets/restic-pki'))
})

for (const [line, message] of [
  ['', /needs --members and --for/],
  ['--members 192.0.2.1 --for patrony', /`patrony` is unknown.*patroni/],
  ['--members db1 --for patroni', /--members: `db1` is a name/],
  ['--members 192.0.2.1:22 --for patroni', /includes a port/],
  ['--members 192.0.2.1,192.0.2.1 --for patroni', /^etcd2 has the address of etcd1/],
  [`${NEW} --nodes ,`, /--nodes: `,`/],
  [`${NEW} --cluster Main`, /capital letters/],
  [`${NEW} --user a;b`, /^--user: `a;b` is not a login name/],
  [`${NEW} --user admin@192.0.2.1`, /^--user: .* Write only admin$/],
  ['--members admin@192.0.2.1 --for patroni', /add --user admin$/],
  ['--members 192.0.2.1, 192.0.2.2 --for patroni', /is not part of --members/],
  [`${NEW} --nodes 198.51.100.0/24`, /Write the address of each machine$/],
  [`${NEW} --mail |sh`, /^--mail: .* is not a mail address/],
  [`${NEW} --backups s3://bucket/etcd`, /may lack its server/],
  [`${NEW} --backups s3:bucket/etcd`, /may lack its server/],
  [`${NEW} --mail a@corp.invalid,and,b@corp.invalid`, /`and` is not a mail address/],
  ['--members ssh://me@192.0.2.1 --for patroni', /is a URL/],
  [`${NEW} --backups nas:/srv/etcd`, /sftp:USER@HOST:\/PATH/],
  [`${NEW} --backups ssh://me@nas/etcd`, /sftp:USER@HOST:\/PATH/],
  [`${NEW} --backups gs://bucket/etcd`, /is not a restic repository/],
  [`${NEW} --backups store.invalid`, /is not a restic repository/],
  [`${NEW} --backups s3:store.invalid`, /does not end with a name/],
  [`${NEW} --backups rest:https://me:hunter2@store.invalid/etcd`, /^(?!.*hunter2).*has a password/],
  [`${NEW} --fingerprint MD5:00`, /is not a fingerprint/],
  [`${NEW} --yes`, /--yes does not apply/],
] as const)
  test(`“${line}” is exit 2, and writes nothing`, async () => {
    await assert.rejects(init(line), { exit: 2, message })
    assert.deepEqual(files(), [])
  })

test('a dry run lists the files, and writes none', async () => {
  assert.equal(await init(`${NEW} ${S3} --dry-run`), 10)
  assert.match(output(), /^Would create:.*secrets\/restic .*hosts\.yaml/s)
  assert.deepEqual(files(), [])
})

test('an existing inventory refuses each option that it would ignore', async () => {
  await init(`${NEW} ${S3}`)
  await assert.rejects(init('--cluster other'), { exit: 2, message: /is not in the inventory/ })
  assert.equal(await init('--cluster main'), 0)
  for (const option of ['members', 'for', 'nodes', 'user', 'backups', 'mail'])
    await assert.rejects(init(`--${option} a`), {
      exit: 2,
      message: `hosts.yaml exists, so --${option} would have no effect`,
    })
})

test(
  'on a terminal, the answers complete the inventory, and a bad answer is asked again',
  slowTest(needs('script', 'ssh')),
  async () => {
    const answers: [string, string][] = [
      ['User for ssh', 'ops'],
      ['IP addresses of', 'db1'],
      ['is a name', '192.0.2.7'],
      ['restic repository for', 's3:store.invalid/etcd'],
      ['a failed nightly job', 'ops@corp.invalid'],
    ]
    const child = spawn('script', ['-qec', `${ROOT}bin/zx runbooks/init.ts ${NEW}`, '/dev/null'], {
      timeout: 120_000,
    })
    let screen = ''
    child.stdout.on('data', chunk => {
      screen += chunk
      if (!answers[0] || !screen.includes(answers[0][0])) return
      screen = ''
      child.stdin.write(`${answers.shift()![1]}\n`)
    })
    assert.deepEqual(await once(child, 'close'), [0, null], screen)
    const { ssh, access, backup } = written()
    assert.deepEqual(
      [ssh.user, access!.pg!.nodes, backup.elsewhere!.repository, loadJobs('hosts.yaml').mail],
      ['ops', ['192.0.2.7'], 's3:store.invalid/etcd', ['ops@corp.invalid']],
    )
  },
)

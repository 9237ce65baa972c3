import assert from 'node:assert/strict'
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir, userInfo } from 'node:os'
import { dirname, join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { ROOT } from '../../../lab/paths.ts'

const NODES = ['a', 'b', 'c']
const FILES = ['ca.crt', 'pg.crt', 'pg.key']
const ACCESS = 'pki/demo/access'
const RELOAD = `'test $NODE != "$FAILS" || exit 255'`

/** The renewal job after a renewal of the client pg. The nodes a, b and c are local folders with the old files. */
const renewalJob = (t: TestContext) => {
  const folder = mkdtempSync(join(tmpdir(), 'renewal-'))
  t.after(() => rmSync(folder, { recursive: true }))
  const read = (path: string) => readFileSync(`${folder}/${path}`, 'utf8')
  const write = (path: string, text: string) => {
    mkdirSync(dirname(`${folder}/${path}`), { recursive: true })
    writeFileSync(`${folder}/${path}`, text, { mode: 0o700 })
  }
  for (const name of FILES) {
    write(`${ACCESS}/pg/${name}`, `new ${name}`)
    for (const place of [`${ACCESS}/pg.before-1`, ...NODES]) write(`${place}/${name}`, `old ${name}`)
  }
  // With --cluster all, the exit code can be that of another cluster.
  write(
    'bin/zx',
    '#!/bin/sh\necho "$1" >>ran\ncase $* in *"cluster all"*) exit $((ALL)) ;; esac\nexit $((DEMO))',
  )
  write('bin/ssh', '#!/bin/sh\n[ "$3" != "$OFF" ] || exit 255\nNODE=$3 exec sh -c "$4"')
  write('bin/chown', `#!/bin/sh\npwd >>${folder}/chowned`)

  /** `variables` choose the faults. Returns the exit code, the keys of the nodes, and whether a success is recorded. */
  const run = (variables = {}, { directory = '$NODE', owner = userInfo().username, nodes = NODES } = {}) => {
    const line = `hand_out demo pg '${folder}/${directory}' ${owner} ${RELOAD} ${nodes.join(' ')}`
    write(
      'examples/renew.sh',
      readFileSync(`${ROOT}examples/renew-certificates.sh`, 'utf8')
        .replaceAll('/srv/etcd', folder)
        .replace(/^# hand_out .*(?= \|\|)/m, () => line),
    )
    const { status } = spawnSync(`${folder}/examples/renew.sh`, {
      env: { PATH: `${folder}/bin:${process.env.PATH}`, ...variables },
    })
    const keys = NODES.map(node => read(`${node}/pg.key`).slice(0, 3)).join(' ')
    return [status, keys, existsSync(`${folder}/${ACCESS}/pg/handed-out`)]
  }
  return { folder, read, write, run }
}

const UNCHANGED = [1, 'old old old', false]

test('The renewal job skips a node that is off, and stops at a node that fails to reload', t => {
  assert.deepEqual(renewalJob(t).run(), [0, 'new new new', true])
  assert.deepEqual(renewalJob(t).run({ OFF: 'a' }), [1, 'old new new', false])
  const job = renewalJob(t)
  assert.deepEqual(job.run({ FAILS: 'a' }), [1, 'new old old', false])
  assert.deepEqual(job.run(), [0, 'new new new', true])
})

test('The renewal job hands out nothing from a refused pki/, also if another cluster has failed', t => {
  for (const ALL of [5, 1]) assert.deepEqual(renewalJob(t).run({ ALL, DEMO: 5 }), UNCHANGED)
})

test('The renewal job runs only 05-pki, also if a cluster is down', t => {
  for (const ALL of [3, 10]) {
    const { run, read } = renewalJob(t)
    run({ ALL })
    assert.match(read('ran'), /^(runbooks\/05-pki.ts\n)+$/)
  }
})

test('The renewal job changes no owner below the directory of the client, and certificates stay readable', t => {
  const { folder, run, read } = renewalJob(t)
  run()
  assert.ok(!read('chowned').includes(folder))
  assert.deepEqual(
    FILES.map(name => statSync(`${folder}/a/${name}`).mode & 0o044),
    [0o044, 0o044, 0],
  )
})

test('The renewal job replaces no file of another program, and no CA file with further CAs', t => {
  for (const [name, text] of [...FILES.map(name => [name, 'other']), ['ca.crt', 'old ca.crt\nother']]) {
    const { run, read, write } = renewalJob(t)
    write(`a/${name}`, text!)
    const [code, , isRecorded] = run()
    assert.deepEqual([code, isRecorded], [1, false])
    for (const file of FILES) assert.equal(read(`a/${file}`), file === name ? text : `old ${file}`)
  }
})

test('The renewal job records no success without a node, without files to replace, or for another owner', t => {
  for (const mistake of [{ nodes: [] }, { directory: 'bin' }, { owner: 'nobody' }])
    assert.deepEqual(renewalJob(t).run({}, mistake), UNCHANGED)
})

test('The renewal job keeps the CA of Kubernetes, and succeeds only if kube-apiserver uses the new file', async t => {
  const { folder, run, read, write } = renewalJob(t)
  const directory = 'kubernetes/pki/'
  const installed = ['etcd/ca.crt', 'apiserver-etcd-client.crt', 'apiserver-etcd-client.key']
  write(`${ACCESS}/pg/kube-apiserver.flags`, '')
  write(`${directory}ca.crt`, 'the CA of Kubernetes')
  for (const [at, name] of installed.entries()) write(directory + name, `old ${FILES[at]}`)

  assert.deepEqual(run({}, { directory }), UNCHANGED)
  const apiserver = spawn('sh', ['-c', 'read -r _', `--etcd-certfile=${folder}/${directory}${installed[1]}`])
  t.after(() => apiserver.kill())
  await once(apiserver, 'spawn')
  assert.deepEqual(
    run(),
    [1, 'new new new', false],
    'copies in a directory that kube-apiserver does not read',
  )
  assert.deepEqual(run({}, { directory }), [0, 'new new new', true])
  assert.deepEqual(
    ['ca.crt', ...installed].map(name => read(directory + name)),
    ['the CA of Kubernetes', ...FILES.map(name => `new ${name}`)],
  )
})

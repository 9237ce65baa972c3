import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { template } from '../../../../../../runbooks/etcd/config/template.ts'
import { sandbox } from '../../../../../simulation/sandbox.ts'
import { slowTest } from '../../../../../simulation/slow.ts'

// Rules one a line, as `ufw show added` shows them; the same words with another comment are the same rule.
const UFW = `
spec() { printf '%s\\n' "$1" | sed "s/ comment '.*'\\$//"; }
words() { first=$1; shift; printf %s "$first"; for w; do case $w in *' '*) printf " '%s'" "$w" ;; *) printf ' %s' "$w" ;; esac; done; }
echo "$*" >>"$HERE/ufw.calls"
case "$1 $2" in
  'show added') echo 'Added user rules:'; sed 's/^/ufw /' "$HERE/rules" ;;
  'status '*) if [ -e "$HERE/on" ]; then echo 'Status: active'; else echo 'Status: inactive'; fi ;;
  '--force enable') : >"$HERE/on" ;;
  '--force disable') rm -f "$HERE/on" ;;
  delete*) shift; grep -vxF -e "$(words "$@")" "$HERE/rules" | grep -vF -e "$(words "$@") comment" >"$HERE/new"; mv "$HERE/new" "$HERE/rules" ;;
  *) rule=$(words "$@"); grep -vxF -e "$(spec "$rule")" "$HERE/rules" | grep -vF -e "$(spec "$rule") comment" >"$HERE/new"
     printf '%s\\n' "$rule" >>"$HERE/new"; mv "$HERE/new" "$HERE/rules" ;;
esac`

// One table; listing it shows what was loaded.
const NFT = `
case "$*" in
  '-f '*) cp "$2" "$HERE/$NET-table" ;;
  '-s list'*) cat "$HERE/$NET-table" ;;
  'delete table'*) rm "$HERE/$NET-table" ;;
esac`

/** A host in a folder, with programs in the place of nft, ufw and unshare. */
const host = (t: TestContext) => {
  const { directory, at, stub, ...box } = sandbox(t)
  mkdirSync(at('etc'))
  stub('ufw', UFW)
  stub('nft', NFT)
  stub('unshare', 'shift\nNET=other exec "$@"')
  // The timer is active while the file `armed` exists.
  stub('systemctl', `[ "$*" != '-q is-active etcd-firewall-rollback.timer' ] || test -e "$HERE/armed"`)
  const read = (name: string) => box.read(name) ?? ''
  const write = (name: string, text: string) => {
    mkdirSync(join(at(name), '..'), { recursive: true })
    writeFileSync(at(name), text)
  }
  write('rules', '')
  write(
    'program',
    template('etcd-firewall.sh')
      .replaceAll('/run/etcd-runbooks', at('run'))
      .replaceAll('/var/lib/etcd-runbooks', at('var'))
      .replace('/etc/etcd-runbooks', at('etc')),
  )
  const run = (word: string): string => {
    const { status, stdout, stderr } = spawnSync('dash', [at('program'), word], {
      encoding: 'utf8',
      env: { ...process.env, PATH: `${at('stubs')}:${process.env.PATH}`, HERE: directory, NET: 'own' },
    })
    assert.equal(status, 0, stderr)
    return stdout
  }
  const remove = (name: string) => rmSync(at(name))
  /** As a run leaves it between switching and confirming. */
  const switched = (name: string, before: string, now: string) => {
    const kept = 'var/kept/etcd-firewall.service'
    write(`${kept}/.paths`, `${at(`etc/${name}`)}\n`)
    if (before) write(`${kept}${at(`etc/${name}`)}`, before)
    write(`etc/${name}`, now)
    write('armed', '')
  }
  return {
    run,
    read,
    write,
    remove,
    switched,
    rules: () => read('rules').trimEnd().split('\n'),
    files: () => readdirSync(at('etc')).sort(),
    kept: () => readdirSync(at('var/kept')),
  }
}

const SSH = "allow 22/tcp comment 'etcd-runbooks: ssh'"
const PEER = "allow from 10.0.0.12 to any port 2380 proto tcp comment 'etcd-runbooks: peers: etcd2'"

test('ufw gets each rule once, before it is enabled', slowTest(), t => {
  const { run, read, write, rules } = host(t)
  write('etc/firewall.ufw', `# ours\n${SSH}\n${PEER}\n`)
  assert.match(run('check'), /ufw is off\nufw has no rule: allow 22\/tcp\n/)
  run('load')
  assert.deepEqual(rules(), [SSH, PEER])
  const calls = read('ufw.calls').split('\n')
  assert.ok(calls.indexOf('--force enable') > calls.findIndex(call => call.includes('2380')))
  assert.equal(run('check'), '')
  run('load')
  assert.equal(read('ufw.calls').match(/^allow/gm)?.length, 2)
})

test('an equal unmanaged rule is neither changed nor removed', t => {
  const { run, write, remove, rules } = host(t)
  write('rules', "allow 22/tcp\nallow 8080/tcp comment 'mine'\n")
  write('on', '')
  write('etc/firewall.ufw', `${SSH}\n${PEER}\n`)
  run('load')
  assert.deepEqual(rules(), ['allow 22/tcp', "allow 8080/tcp comment 'mine'", PEER])
  assert.equal(run('check'), '')
  remove('etc/firewall.ufw')
  assert.equal(run('check'), 'ufw still has the rule: allow from 10.0.0.12 to any port 2380 proto tcp\n')
  run('load')
  assert.deepEqual(rules(), ['allow 22/tcp', "allow 8080/tcp comment 'mine'"])
})

test('a stricter rule for ssh stays, and is not a difference', slowTest(), t => {
  const listed = "allow from 10.0.9.1 to any port 22 proto tcp comment 'etcd-runbooks: ssh: listed'"
  for (const [managed, own] of [
    [SSH, 'limit 22/tcp'],
    [SSH, "limit log 22/tcp comment 'mine'"],
    [SSH, 'limit OpenSSH'],
    [SSH, 'allow from 10.0.9.0/24 to any port 22'],
    [SSH, 'limit in on eth1 to any app OpenSSH'],
    [listed, 'limit from 10.0.9.1 to any port 22 proto tcp'],
    [listed, 'deny from 10.0.9.1 to any port 22 proto tcp'],
  ]) {
    const { run, write, rules } = host(t)
    write('etc/firewall.ufw', `${managed}\n`)
    run('load')
    write('rules', `${own}\n`)
    assert.equal(run('check'), '', own)
    run('load')
    assert.deepEqual(rules(), [own])
  }
})

test('other rules of the operator replace neither the rule for ssh nor that for a peer', t => {
  const { run, write, rules } = host(t)
  write('etc/firewall.ufw', `${SSH}\n${PEER}\n`)
  // This rule alone could lock the operator out when ufw is enabled.
  write('rules', 'allow from 192.0.2.1 to any port 22\n')
  run('load')
  assert.ok(rules().includes(SSH))
  const others = [
    ...['limit 2222/tcp', 'allow from 10.0.0.22', 'allow out 22', 'allow from any port 22', 'allow 22/udp'],
    ...['deny from 203.0.113.9 to any port 22', 'limit from 10.0.0.12 to any port 2380 proto tcp'],
  ]
  write('rules', `${others.join('\n')}\n`)
  assert.match(run('check'), /no rule: allow 22\/tcp\n.*no rule: allow from 10.0.0.12 /)
})

test('removing the rules disables ufw first, but only if it was disabled before', t => {
  for (const wasOn of [true, false]) {
    const { run, read, write, remove, files } = host(t)
    if (wasOn) write('on', '')
    write('etc/firewall.ufw', `${SSH}\n`)
    run('load')
    remove('etc/firewall.ufw')
    run('load')
    const calls = read('ufw.calls').split('\n')
    assert.equal(calls.includes('--force disable'), !wasOn)
    if (!wasOn) assert.ok(calls.indexOf('--force disable') < calls.indexOf('delete allow 22/tcp'))
    assert.deepEqual(files(), [])
  }
})

test('nftables: check compares the loaded rules with the file', slowTest(), t => {
  const { run, read, write, remove } = host(t)
  write('etc/firewall.nft', 'one')
  assert.equal(run('check'), 'the rules in nftables differ from the file\n')
  run('load')
  assert.equal(run('check'), '')
  write('own-table', 'altered')
  assert.notEqual(run('check'), '')
  remove('etc/firewall.nft')
  run('load')
  assert.equal(read('own-table'), '')
  assert.equal(run('check'), '')
})

test('rollback restores the old rules, unless the change was verified', t => {
  for (const before of ['old', '']) {
    const { run, read, switched, files, kept } = host(t)
    switched('firewall.nft', before, 'new')
    run('load')
    assert.equal(read('own-table'), 'new')
    run('rollback')
    assert.equal(read('own-table'), before)
    assert.deepEqual(files(), before ? ['firewall.nft'] : [])
    assert.deepEqual(kept(), [])
  }
  const { run, read, write } = host(t)
  write('etc/firewall.nft', 'new')
  run('load')
  run('rollback')
  assert.equal(read('own-table'), 'new')
})

test('boot rolls back an unverified change, and loads the rules', t => {
  const { run, read, remove, switched, files } = host(t)
  switched('firewall.nft', 'old', 'new')
  remove('armed')
  run('boot')
  assert.equal(read('own-table'), 'old')
  assert.deepEqual(files(), ['firewall.nft'])
  remove('own-table')
  run('boot')
  assert.equal(read('own-table'), 'old')
})

test('boot does not roll back while the timer runs', t => {
  const { run, read, switched, kept } = host(t)
  switched('firewall.nft', 'old', 'new')
  run('boot')
  assert.equal(read('own-table'), 'new')
  assert.deepEqual(kept(), ['etcd-firewall.service'])
})

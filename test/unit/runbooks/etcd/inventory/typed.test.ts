import assert from 'node:assert/strict'
import { test } from 'node:test'
import { loaded, usageError, withLines } from '../../../../simulation/inventory.ts'
import { slowTest } from '../../../../simulation/slow.ts'

const withoutWarnings = (text: string) => loaded(text).map(cluster => ({ ...cluster, warnings: [] }))

for (const [typed, clean] of [
  ['hostsFile: yes', 'hostsFile: true'],
  ['hostsFile: On', 'hostsFile: true'],
  ['authentication: no', 'authentication: false'],
  ['authentication: "false"', 'authentication: false'],
  ['firewall: false', 'firewall: off'],
  ['firewall: UFW', 'firewall: ufw'],
  ['ssh: { port: "22", user: 1000 }', 'ssh: { port: 22, user: "1000" }'],
  ['etcd: { version: v3.6.17 }', 'etcd: { version: 3.6.17 }'],
  ['backup:\n      copy: >\n        cp a\n        b\n', 'backup: { copy: cp a b }'],
  [
    'etcd: { config: { pre-vote: no, snapshot-count: "9", auto-compaction-retention: 8, log-outputs: stderr } }',
    'etcd: { config: { pre-vote: false, snapshot-count: 9, auto-compaction-retention: "8", log-outputs: [stderr] } }',
  ],
])
  test(`${JSON.stringify(typed)} is the same as ${clean}`, () =>
    assert.deepEqual(withoutWarnings(withLines(typed!)), withoutWarnings(withLines(clean!))))

for (const [text, message] of [
  [withLines('domain: a.test\u00a0'), /7:19: this is a special space, U\+00A0/],
  [withLines('ssh:', '\u00a0\u00a0user: root'), /8:5: this is a special space, U\+00A0/],
  [withLines('access: { a: "/a\u200b/" }'), /7:21: this is an invisible character, U\+200B/],
  [withLines('domain\uff1a a.test'), /7:11: this is a full-width character, U\+FF1A/],
  [withLines().replaceAll('\n', '\r'), /1:10: this line ends with only a carriage return/],
] as const)
  test(`the message names the character: ${message.source}`, () =>
    assert.match(
      usageError(() => loaded(text)),
      message,
    ))

for (const lines of [
  ['backup: { elsewhere: { repository: "rest:https://me:hunter2@store/", passwordFile: a } }'],
  ['install: { from: mirror, url: "https://me:a@hunter2@mirror" }', 'domain: “a”'],
  ['ssh: { sudoPassword: a hunter2 }'],
  ['ssh: { sudoPassword:hunter2 }'],
  ['ssh: { become_pass: "a, hunter2" }'],
])
  test(`an error hides the password in ${lines[0]}`, () => {
    const message = usageError(() => loaded(withLines(...lines)))
    assert.match(message, /\*{7}/)
    assert.doesNotMatch(message, /hunter/)
  })

test('anchors, aliases and merge keys give the same clusters as repeated blocks', () => {
  const short = `
x-anchors:
  - &ssh { user: admin, port: 2222 }
  - &mirror { from: mirror, url: https://mirror.example }
defaults: &defaults { ssh: *ssh, install: *mirror, firewall: { tool: ufw, ssh: [&office 10.9.0.0/16] } }
clusters:
  a: { <<: *defaults, members: { m: 10.0.0.1 }, access: &clients { app: ["/a, b/"] } }
  b:
    ssh: { <<: *ssh, port: 22 }
    <<: [{ domain: b.test, firewall: { tool: nftables, clients: [*office] } }, *defaults]
    members: { m: 10.0.0.2 }
    access: *clients`
  const common = 'install: { from: mirror, url: https://mirror.example }, access: { app: ["/a, b/"] }'
  const long = `
clusters:
  a: { ${common}, members: { m: 10.0.0.1 }, ssh: { user: admin, port: 2222 }, firewall: { tool: ufw, ssh: [10.9.0.0/16] } }
  b: { ${common}, members: { m: 10.0.0.2 }, ssh: { user: admin, port: 22 }, firewall: { tool: nftables, clients: [10.9.0.0/16] }, domain: b.test }`
  assert.deepEqual(withoutWarnings(short), withoutWarnings(long))
})

test('a replaced block of a merge lends no key to the cluster', () => {
  const text = `x: &x { firewall: { tool: ufw } }\n${withLines('<<: *x', 'firewall: { clients: [] }')}`
  assert.match(
    usageError(() => loaded(text)),
    /firewall.clients has no effect without `tool`/,
  )
})

const lines = (count: number, line: (n: number) => string) =>
  Array.from({ length: count }, (_, n) => line(n)).join('\n')

test('input beyond a limit is refused', slowTest(), () => {
  const nested = (count: number, list: (alias: string) => string) =>
    `x-0: &a0 [x]\n${lines(count, n => `x-${n + 1}: &a${n + 1} [${list(`*a${n}`)}]`)}\nclusters: *a${count}`
  for (const [text, message] of [
    [nested(30, alias => Array(9).fill(alias).join()), /more than 500000 values/],
    [nested(5000, alias => alias), /more than 50 levels/],
    [
      withLines(
        'access:',
        lines(1001, n => `      c${n}: /a/`)
          .trim()
          .replace(/^/, '  '),
      ),
      /has 1001 clients. The limit is 1000/,
    ],
    [`clusters:\n${lines(5001, n => `  c${n}:`)}`, /has 5001 clusters. The limit is 5000/],
  ] as const)
    assert.match(
      usageError(() => loaded(text)),
      message,
    )
})

test('2,000 clusters can share one anchor', slowTest(), () => {
  const cluster = (n: number) => `  c${n}: { <<: *all, members: { m: 10.${n >> 8}.${n & 255}.1 } }`
  const all = loaded(`x-all: &all { ssh: { user: admin } }\nclusters:\n${lines(2000, cluster)}`)
  assert.deepEqual([all.length, all.at(-1)!.members[0]!.ssh.user], [2000, 'admin'])
})

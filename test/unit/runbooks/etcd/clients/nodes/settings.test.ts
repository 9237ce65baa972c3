import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import type { Problem } from '../../../../../../lib/errors/problem.ts'
import { sha256 } from '../../../../../../lib/resources/files.ts'
import {
  type Edits,
  editEnvironment,
  editYaml,
  readSettings,
  settingsFile,
} from '../../../../../../runbooks/etcd/clients/nodes/settings.ts'
import { parseEnvironment, parseYaml } from '../../../../../../runbooks/etcd/config/formats.ts'
import { FILE } from '../../../../../simulation/fake-hosts.ts'
import { answering } from '../../../../../simulation/load-balancers.ts'

const EDITS = { host: undefined, hosts: ['a:2379', 'b:2379'], protocol: 'https', password: '0e12' }
const HOSTS = 'hosts: ["a:2379", "b:2379"]'
const added = (indent = '  ') => `${indent}protocol: https\n${indent}password: "0e12"\n`

/** The new text. A second edit must change nothing. */
const edit = (text: string, edits: Edits = EDITS, section: string | null = 'etcd3') => {
  const once = (text: string) =>
    editYaml({ path: '/patroni.yml', text, values: parseYaml(text)! }, edits, section ?? undefined)
  const edited = once(text).text
  assert.deepEqual(once(edited), { text: edited, keys: [] })
  return edited
}

const DEBIAN = `# /etc/patroni/config.yml, from dcs.yml and config.yml.in
scope: "17-main"
namespace: "/postgresql-common/"
name: pg1

`
const AUTOBASE = `---

scope: postgres-cluster
name: pgnode01
namespace: /service

restapi:
  listen: 0.0.0.0:8008
#  certfile: /etc/ssl/certs/ssl-cert-snakeoil.pem

`
const PIGSTY = `#!/usr/bin/env patroni
---
#==============================================================#
# File      :   oltp.yml
#==============================================================#
namespace: /pg                       # namespace
scope: pg-meta                       # cluster name

`
const REST = `
#--------------------------------------------------------------#
bootstrap:
    dcs: {ttl: 30,   loop_wait: 10}
    initdb:
    -   encoding: UTF8
    -   data-checksums
postgresql:
  parameters: &parameters
    hot_standby: on
    unix_socket_permissions: 0600
    archive_command: 'test ! -f /archive/%f && ${'cp %p /archive/%f && '.repeat(9)}true'
    ssl_ciphers: >-
      HIGH
      !aNULL
  recovery_conf: { <<: *parameters }
  authentication: { superuser: { password: "s3cret #1" } }
`

/** The section before and after the edit. */
const SECTIONS: Record<string, [string, string]> = {
  'one host': ['etcd3:\n  host: 127.0.0.1:2379\n', `etcd3:\n  ${HOSTS}\n${added()}`],
  'a list with commas': [
    'etcd3:\n  hosts: a:2379,c:2379\n  protocol: http\n',
    `etcd3:\n  ${HOSTS}\n${added()}`,
  ],
  'an indent of 4': [
    'etcd3:\n    hosts:\n    - c:2379\n    - d:2379\n    retry:   [ 1,2 ]\n',
    `etcd3:\n    ${HOSTS}\n    retry:   [ 1,2 ]\n${added('    ')}`,
  ],
  'aligned comments': [
    "etcd3:\n  hosts: 'c:2379'   # endpoints\n  protocol: https   # always\n  password: 'old'   # login\n",
    `etcd3:\n  ${HOSTS}   # endpoints\n  protocol: https   # always\n  password: "0e12"   # login\n`,
  ],
  'comments everywhere': [
    '# 1\netcd3: # 2\n  # 3\n  host: c # 4\n  hosts: # 5\n    # 6\n    - c:2379 # 7\n    - "#no" # 8\n  # 9\n  ttl: 1 # 10\n  # 11\n# 12\n',
    `# 1\netcd3: # 2\n  # 3\n  # 4\n  # 5\n  # 6\n  # 7\n  # 8\n  ${HOSTS}\n  # 9\n  ttl: 1 # 10\n${added()}  # 11\n# 12\n`,
  ],
  'a list at the end': [
    'etcd3:\n  protocol: http\n  hosts:\n    - c:2379\n',
    `etcd3:\n  protocol: https\n  ${HOSTS}\n  password: "0e12"\n`,
  ],
  'keys without a value': [
    'etcd3:\n  host:\n  hosts:\n  protocol:\n  password: # none\n',
    `etcd3:\n  ${HOSTS}\n  protocol: https\n  password: "0e12" # none\n`,
  ],
  'flow style': [
    'etcd3: {host: "c:2379", ttl: 1} # 1\n',
    'etcd3: {"ttl": 1, "hosts": ["a:2379", "b:2379"], "protocol": "https", "password": "0e12"} # 1\n',
  ],
  'an alias': [
    'user: &user pg\netcd3:\n  username: *user\n  hosts: *user\n',
    `user: &user pg\netcd3:\n  username: *user\n  ${HOSTS}\n${added()}`,
  ],
  'a merged map': [
    'base: &base { protocol: http }\netcd3:\n  <<: *base\n',
    `base: &base { protocol: http }\netcd3:\n  <<: *base\n  ${HOSTS}\n${added()}`,
  ],
  'a second section': [
    'etcd3:\n  host: c\netcd3:\n  host: d\n',
    `etcd3:\n  host: c\netcd3:\n  ${HOSTS}\n${added()}`,
  ],
}

const FILES: Record<string, (section: string) => string> = {
  Debian: section => DEBIAN + section + REST,
  autobase: section => `${AUTOBASE}${section}${REST}...\n`,
  Pigsty: section => PIGSTY + section + REST,
  CRLF: section => (DEBIAN + section + REST).replaceAll('\n', '\r\n'),
  'a byte order mark': section => `\uFEFF${section}${REST}`,
  'no last newline': section => (REST + section).trimEnd(),
}

describe('An edit of patroni.yml changes only the lines of its keys', () => {
  for (const [title, [before, after]] of Object.entries(SECTIONS))
    test(title, () => {
      for (const [name, file] of Object.entries(FILES)) assert.equal(edit(file(before)), file(after), name)
    })
})

test('A password keeps its value, whatever it looks like', () => {
  for (const password of [
    'on',
    'y',
    'null',
    '0600',
    '1e3',
    '1:20',
    '2027-01-05',
    'a:',
    '*a',
    '#',
    `"'\\$&`,
    'é',
  ])
    assert.deepEqual(parseYaml(edit('etcd3:\n  password: a\n', { password })), { etcd3: { password } })
})

test('Settings that have their value keep their spelling', () => {
  const text = "etcd3:\n  hosts: [ 'a:2379',\n    'b:2379' ]\n  protocol: \"https\"\n  password: '0e12'"
  assert.equal(edit(text), text)
})

test('An edit that would reach other settings is refused, and the refusal has no password', () => {
  for (const text of [
    'etcd3:\n  password: &both s3cret\nrestapi: { password: *both }\n',
    'etcd3: &both\n  password: s3cret\nother: *both\n',
    'base: &base { host: c, password: s3cret }\netcd3:\n  <<: *base\n',
  ])
    assert.throws(
      () => edit(text),
      ({ message, details }: Problem) => {
        assert.equal(details.because, 'an edit of etcd3 in /patroni.yml would change other settings')
        return !/s3cret|0e12/.test(message + JSON.stringify(details))
      },
    )
})

test("vip-manager's YAML file keeps its comments", () => {
  const file = (endpoints: string, login: string, rest = '') => `# config for vip-manager
interval: 1000
dcs-type: etcd # etcd or consul
# a list that contains all DCS endpoints
${endpoints}
  # A single list-item is also fine.

etcd-user: ${login}
# when etcd-ca-file is specified, TLS connections will be used.
verbose: false
${rest}`
  const edits = { 'dcs-endpoints': ['https://a:2379'], 'etcd-user': 'pg', 'etcd-ca-file': '/ca.crt' }
  const edited = edit(file('dcs-endpoints:\n  - http://c:2379', '"patroni"'), edits, null)
  const comment = '  # A single list-item is also fine.\n'
  assert.equal(
    edited.replace(/ *# A single.*\n/, ''),
    file('dcs-endpoints: ["https://a:2379"]', 'pg', 'etcd-ca-file: /ca.crt\n').replace(comment, ''),
  )
  assert.match(edited, /# A single/)
})

describe('An edit of an environment file changes only the lines of its variables', () => {
  const edits = { VIP_ENDPOINT: 'https://a:2379', VIP_ETCD_PASSWORD: 'a"$&\\b' }
  const [endpoint, password] = ['VIP_ENDPOINT="https://a:2379"', 'VIP_ETCD_PASSWORD="a\\"\\$&\\\\b"']
  const once = (text: string) =>
    editEnvironment({ path: '/vip', text, values: parseEnvironment(text) }, edits)
  const CASES: Record<string, [string, string]> = {
    Debian: [
      '# VIP_ENDPOINT=a\nVIP_IP="10.0.0.9"\n\nVIP_ENDPOINT="http://c:2379"\n;VIP_ETCD_PASSWORD=\n',
      `# VIP_ENDPOINT=a\nVIP_IP="10.0.0.9"\n\n${endpoint}\n;VIP_ETCD_PASSWORD=\n${password}\n`,
    ],
    CRLF: ['VIP_ENDPOINT=c\r\nVIP_IP=1\r\n', `${endpoint}\r\nVIP_IP=1\r\n${password}\r\n`],
    'no last newline': ['VIP_IP=1\nVIP_ENDPOINT=c', `VIP_IP=1\n${endpoint}\n${password}\n`],
    'spaces around =': ['  VIP_ENDPOINT = c\n', `${endpoint}\n${password}\n`],
    'a variable that was appended again': [
      'VIP_ENDPOINT=c\nVIP_ETCD_PASSWORD=a\nVIP_ETCD_PASSWORD=b\n',
      `${endpoint}\n${password}\n${password}\n`,
    ],
    'other quotes': ["VIP_ENDPOINT='https://a:2379'\n", `VIP_ENDPOINT='https://a:2379'\n${password}\n`],
  }
  for (const [title, [before, after]] of Object.entries(CASES))
    test(title, () => {
      assert.equal(once(before).text, after)
      assert.deepEqual(once(after), { text: after, keys: [] })
    })

  test('A value with several lines is refused', () =>
    assert.throws(
      () => once('VIP_ENDPOINT=c,\\\n  d\n'),
      ({ details }: Problem) => details.because === '/vip has a value with several lines',
    ))
})

const nodeWith = async (text: string, file: object) =>
  (
    await answering({
      'etcd1 output readlink -m -- /a.yml': '/a.yml',
      'etcd1 text /a.yml': text,
      'etcd1 file /a.yml': { ...FILE, sha256: sha256(text), ...file },
    })
  ).members[0]!

test('A file that is not valid, or not in UTF-8, is refused without its text', async () => {
  for (const [text, file] of [
    ['password: s3cret: a', {}],
    ['- s3cret', {}],
    ['password: s3cret # \uFFFD', { sha256: 'of the bytes in Latin-1' }],
  ] as const)
    await assert.rejects(
      readSettings(await nodeWith(text, file), '/a.yml', parseYaml),
      (problem: Problem) => {
        assert.equal(problem.details.because, '/a.yml is not valid, or is not in UTF-8')
        return !JSON.stringify([problem.message, problem.details]).includes('s3cret')
      },
    )
})

test('A file keeps its owner and mode, unless all users could read a password', async () => {
  const attributes = async (mode: string, hasPassword: boolean) => {
    const node = await nodeWith('', { mode, owner: 'admin', group: 'staff' })
    const file = await settingsFile(
      node,
      { path: '/a.yml', text: '', values: {} },
      { text: '', keys: [] },
      { group: 'postgres', hasPassword },
    )
    return `${file.mode} ${file.owner}:${file.group}`
  }
  assert.equal(await attributes('0644', false), '0644 admin:staff')
  assert.equal(await attributes('0660', true), '0660 admin:staff')
  assert.equal(await attributes('0644', true), '0640 admin:postgres')
})

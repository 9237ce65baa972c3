import assert from 'node:assert/strict'
import { readdirSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { test } from 'node:test'
import { shellFunctions } from '../../../lib/ssh/connection.ts'
import { ROOT } from '../../lab/paths.ts'

const sources = new Map(
  ['lib', 'runbooks']
    .flatMap(folder => readdirSync(ROOT + folder, { recursive: true }).map(path => `${folder}/${path}`))
    .filter(path => path.endsWith('.ts'))
    .map(path => [path, readFileSync(ROOT + path, 'utf8')]),
)
const importsOf = (path: string) =>
  [...sources.get(path)!.matchAll(/(?:from |import\()'(\.[^']+)'/g)].map(([, to]) => join(dirname(path), to!))

test('no files import each other in a circle, not even for types', () => {
  const done = new Set<string>()
  const visit = (path: string, trail: string[]) => {
    assert.ok(!trail.includes(path), [...trail, path].join(' → '))
    if (!done.has(path)) for (const next of importsOf(path)) visit(next, [...trail, path])
    done.add(path)
  }
  for (const path of sources.keys()) visit(path, [])
})

test('lib imports no runbook, and the core imports no etcd subject', () => {
  for (const path of sources.keys())
    for (const imported of importsOf(path)) {
      if (path.startsWith('lib/')) assert.match(imported, /^lib\//, path)
      if (/^lib\/(core|ssh|system|output|errors|util)\//.test(path))
        assert.match(imported, /^lib\/(core|ssh|system|output|errors|util|cli|inventory)\//, path)
    }
})

/** Programs and shell functions that only read. Add one only if it cannot change anything. */
const READERS =
  /^(base64|cat|df|find|grep|head|login_error|ls|pending_upgrades|stat|tail|test|etcdctl (alarm list|endpoint|get|member list))\b/

const changesIn = (script: string) =>
  script
    .replace(/\d?>(&\d|\/dev\/null)|\$\{[^}]*\}/g, '')
    .split(/\n|\|\|?|&&|;/)
    .map(command => command.trim())
    .filter(command => command && (command.includes('>') || !READERS.test(command)))

test('host.$ only reads, because it also runs in a dry run', () => {
  assert.deepEqual(changesIn('grep -q x /a || rm /a\n cat a >b 2>/dev/null'), ['rm /a', 'cat a >b'])
  const scripts = [...sources.values()].flatMap(text => [...text.matchAll(/\.\$(?:\([^`]*\))?`([^`]*)`/g)])
  assert.ok(scripts.length)
  assert.deepEqual(
    scripts.flatMap(([, script]) => changesIn(script!)),
    [],
  )
})

test('no two files define the same shell function: the later would silently take its place', () => {
  const names = [...shellFunctions().matchAll(/^(\w+)\(\)/gm)].map(([, name]) => name)
  assert.ok(names.length > 50)
  assert.deepEqual(
    names.filter((name, at) => names.indexOf(name) !== at),
    [],
  )
})

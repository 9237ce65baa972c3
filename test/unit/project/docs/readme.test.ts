import assert from 'node:assert/strict'
import { readdirSync, readFileSync } from 'node:fs'
import { test } from 'node:test'
import { EVENT_SCHEMA } from '../../../../lib/output/events.ts'
import { read } from '../../../../runbooks/etcd/inventory/load.ts'
import { PICTURE, picture, readEvents } from '../../../docs/readme-picture.ts'
import { ROOT } from '../../../lab/paths.ts'

const readme = readFileSync(`${ROOT}README.md`, 'utf8')

test('the picture is up to date', () => {
  assert.equal(readFileSync(PICTURE, 'utf8'), picture(), 'run: npm run docs')
  const start = readEvents().find(one => one.event === 'start')
  assert.equal(start?.schema, EVENT_SCHEMA, 'record a new run: see CONTRIBUTING.md')
})

test('every runbook is linked, and 01 to 08 come first', () => {
  const linked = [...readme.matchAll(/\(docs\/runbooks\/([\w-]+)\.md\)/g)].map(([, name]) => `${name}.ts`)
  const scripts = readdirSync(`${ROOT}runbooks`).filter(file => file.endsWith('.ts'))
  assert.deepEqual(new Set(linked), new Set(scripts))
  assert.deepEqual(linked.slice(0, 8), scripts.filter(file => /^0[1-8]/.test(file)).sort())
})

test('the figures are those of docs/reliability.md', () => {
  const page = readFileSync(`${ROOT}docs/reliability.md`, 'utf8')
  const totals = /acknowledged (\d+), lost (\d+), boundaries (\d+ of \d+) converged.*, nemeses (\d+ of \d+)/
  const [, writes, lost, kills, faults] = totals.exec(page)!
  for (const claim of [
    `Of ${Number(writes).toLocaleString('en-US')} acknowledged writes, ${lost} were lost`,
    `After ${kills} kills`,
    `${faults} fault scenarios`,
    /^.* cases were run, and \S+ passed/m.exec(page)![0],
  ])
    assert.ok(readme.includes(claim), `README.md needs: ${claim}`)
})

test('the times are those of the last benchmark', () => {
  const { ratios } = JSON.parse(readFileSync(`${ROOT}test/bench/results.json`, 'utf8'))
  const shown = (name: string) => ratios[name].toPrecision(2)
  for (const claim of [
    `${shown('fresh_vs_ansible')} times as fast as with Ansible, and ${shown('fresh_vs_mitogen')} times`,
    `the factors were ${shown('noop_vs_ansible')} and ${shown('noop_vs_mitogen')}.`,
    `adds ${shown('roll_added_s')} s`,
  ])
    assert.ok(readme.includes(claim), `README.md needs: ${claim}`)
})

test('the inventory is valid, and installs the version that the README names', () => {
  const [cluster] = read(/```yaml\n(.*?)```/s.exec(readme)![1]!, 'hosts.yaml')
  assert.deepEqual(cluster!.warnings, [])
  assert.ok(readme.includes(`This installs etcd ${cluster!.etcd.version}.`))
})

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { groupCommands } from '../../../../lib/output/command-list.ts'
import type { Of } from '../../../../lib/output/events.ts'

type Command = Of<'command'>
const on = (host: string, command: string, more: Partial<Command> = {}): Command => ({
  event: 'command',
  at: '',
  host,
  step: 'Start',
  command,
  ...more,
})
const listed = (hosts: string[], ...commands: Command[]) =>
  groupCommands({ title: 'Start', hosts }, commands).map(({ heading, lines }) => [
    heading,
    ...lines.map(({ host, text }) => host + text),
  ])

test('hosts with the same commands are shown once, in the order of the step', () => {
  assert.deepEqual(listed(['a1', 'a2', 'a3', 'a4'], on('a3', 'sync'), on('a2', 'date'), on('a1', 'sync')), [
    ['on a1, a3', '$ sync'],
    ['on a2', '$ date'],
  ])
})

test('commands that differ only in the name of their host are shown once', () => {
  assert.deepEqual(listed(['a1', 'a2', 'a3'], ...['a1', 'a2', 'a3'].map(host => on(host, `ls /${host}`))), [
    ['on a1; the same for a2, a3, with their own names', '$ ls /a1'],
  ])
})

test('the turns of a rolling change keep their order, and name each host that takes part', () => {
  const turn = (host: string, ...more: string[]) =>
    [on('lb', `drain ${host}`), ...[...more, 'restart'].map(text => on(host, text))].map(one => ({
      ...one,
      step: `Restart ${host}`,
    }))
  assert.deepEqual(
    listed(['etcd1', 'etcd2', 'etcd3'], ...turn('etcd3'), ...turn('etcd2'), ...turn('etcd1', 'move-leader')),
    [
      [
        'Restart etcd3; then the same for etcd2, with its own name',
        'lb     $ drain etcd3',
        'etcd3  $ restart',
      ],
      ['Restart etcd1', 'lb     $ drain etcd1', 'etcd1  $ move-leader', 'etcd1  $ restart'],
    ],
  )
})

test('a step for one host keeps the order of its commands on all hosts', () => {
  assert.deepEqual(listed(['a1'], on('lb', 'drain'), on('a1', 'stop'), on('lb', 'ready')), [
    ['in this order', 'lb  $ drain', 'a1  $ stop', 'lb  $ ready'],
  ])
})

test('a failed or unknown result is never merged with a success', () => {
  const results = [0, 1, null].map((exit, at) => on(`a${at}`, 'wait', { exit, isSummary: true }))
  assert.deepEqual(listed(['a0', 'a1', 'a2'], ...results), [
    ['on a0', 'wait'],
    ['on a1', 'wait   # exit 1'],
    ['on a2', 'wait   # result unknown'],
  ])
})

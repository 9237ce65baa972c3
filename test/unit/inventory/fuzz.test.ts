import { test } from 'node:test'
import { BASE, loadsOrIsRefused } from './any-inventory.ts'

// The random inventories are in test/reliability/inputs/fuzz.ts. These are inputs that once failed there.

test('A tab inside a host name that lacks its address reaches no terminal', () => {
  loadsOrIsRefused(BASE.replace(/^( +)lb1: .*$/m, '$1l\tb1: #'))
})

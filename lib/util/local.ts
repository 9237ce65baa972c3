import { type SpawnSyncOptions, spawnSync } from 'node:child_process'
import { $ } from 'zx'
import { quote } from './quote.ts'

/** zx ignores the timeout of a synchronous command. */
const withTimeout = (command: string, words: string[], options: SpawnSyncOptions) =>
  spawnSync(command, words, { ...options, timeout: 10_000 })

/** zx's `$` for a short read on the operator's machine, also in a dry run. It is synchronous, needs no bash, and does not throw. */
export const local$ = $({
  sync: true,
  nothrow: true,
  quiet: true,
  stdio: 'pipe',
  shell: '/bin/sh',
  prefix: 'exec ',
  quote,
  spawnSync: withTimeout as typeof spawnSync,
})

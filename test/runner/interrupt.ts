import { spawnSync } from 'node:child_process'
import { readdirSync } from 'node:fs'
import { constants, homedir } from 'node:os'
import { attempt } from '../../lib/util/functions.ts'
import { ROOT } from '../lab/paths.ts'
import { read } from '../lab/state.ts'
import { textOf } from './bats.ts'

// A signal to the process group misses `timeout`, `setsid`, the background jobs of bats, and the labs.
// So each child inherits the variable TEST_RUN. It names a file, to which `lab up` adds the name of its lab.

const processesOf = (run: string): number[] =>
  readdirSync('/proc')
    .map(Number)
    .filter(pid => pid && textOf(`/proc/${pid}/environ`).split('\0').includes(`TEST_RUN=${run}`))

/** Sends a signal to all processes of a run, and waits up to five seconds for their exit. */
const stop = (run: string, signal: NodeJS.Signals): void => {
  const until = Date.now() + 5000
  const signalled = new Set<number>()
  for (let pids = processesOf(run); pids.length && Date.now() < until; pids = processesOf(run)) {
    for (const pid of pids.filter(pid => !signalled.has(pid))) {
      signalled.add(pid)
      attempt(() => process.kill(pid, signal))
    }
    spawnSync('sleep', ['0.1'])
  }
}

/** After Ctrl-C, SIGTERM or SIGHUP, stops all tests and removes their labs. Call it after `useCleanEnvironment`. */
export const cleanUpOnSignal = (): void => {
  const run = `${homedir()}/labs`
  process.env['TEST_RUN'] = run
  // The handler is synchronous, so that no further test starts.
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const)
    process.on(signal, () => {
      console.error('\nStopping the tests')
      stop(run, 'SIGTERM')
      stop(run, 'SIGKILL')
      // In its own session, the removal survives a second Ctrl-C.
      const down = ['--wait', 'bin/zx', 'test/lab/lab.ts', 'down', '--name']
      for (const lab of new Set(textOf(run).match(/.+/g)))
        if (!process.env['KEEP_LAB'] && read(lab))
          spawnSync('setsid', [...down, lab], { cwd: ROOT, stdio: ['ignore', 'ignore', 'inherit'] })
      process.exit(128 + constants.signals[signal])
    })
}

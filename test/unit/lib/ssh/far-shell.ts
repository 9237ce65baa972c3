import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import type { TestContext } from 'node:test'
import { type Incoming, type Result, resultReader } from '../../../../lib/ssh/protocol.ts'

const NONCE = 'c0ffee'
const program = readFileSync(new URL('../../../../lib/ssh/session.sh', import.meta.url), 'utf8')

/** The session program with its head, as the controller sends it. */
const sessionProgram = (folder: string, beat: number, stall: number): string =>
  `NONCE=${NONCE}\nBEAT=${beat / 5}\nSTALL=${stall}\n${program.replaceAll('/run/etcd-runbooks', folder)}`

/** The far side's shell for real, in a dash on this machine, with frames written by hand. */
export const farShell = (
  t: TestContext,
  folder: string,
  { beat = 20, stall = 20, command = ['dash'] } = {},
) => {
  const [shell = '', ...words] = command
  const child = spawn(shell, words, { detached: true })
  child.stdin.write(sessionProgram(folder, beat, stall))
  const heard: Incoming[] = []
  const read = resultReader(NONCE)
  child.stdout.on('data', (chunk: Buffer) => heard.push(...read(chunk)))
  child.stdin.on('error', () => {})
  const exited = once(child, 'close').then(([code]): number | null => code)
  t.after(() => child.kill('SIGKILL'))
  const until = async <T>(find: () => T | undefined): Promise<T> => {
    for (;;) {
      const found = find()
      if (found !== undefined) return found
      if (child.stdout.closed) throw new Error('the shell has ended')
      await Promise.race([once(child.stdout, 'data'), exited])
    }
  }
  let asked = 0
  /** The reply to the next frame. */
  const next = (): Promise<Result> => {
    const at = asked++
    return until(() => heard.filter(item => 'code' in item)[at])
  }
  const ready = until(() => heard.find(item => 'signal' in item && item.signal === 'ready'))
  ready.catch(() => {})
  // As the controller does: a shell that still reads its program may read ahead.
  const send = (...parts: (string | Buffer)[]): Promise<void> =>
    ready
      .then(() => {
        for (const part of parts) child.stdin.write(part)
      })
      .catch(() => {})
  return {
    child,
    exited,
    send,
    ready: () => ready,
    put: (name: string, bytes: Buffer) => send(`put ${name} ${bytes.length}\n`, bytes, '.\n'),
    run: (script: string, deadline = 20): Promise<Result> => {
      void send(`run ${deadline} ${Buffer.byteLength(script)}\n${script}.\n`)
      return next()
    },
    lock: (record: string): Promise<Result> => {
      void send(`lock ${record}\n`)
      return next()
    },
  }
}

import { spawnSync } from 'node:child_process'
import { chmodSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir, userInfo } from 'node:os'
import { join } from 'node:path'
import type { TestContext } from 'node:test'
import { render, type Script, sh, upload } from '../../lib/steps/script.ts'
import { bytesOf } from '../../lib/util/secret.ts'
import { SHELL_FILES } from '../../runbooks/etcd/launcher/shell-files.ts'

const me = userInfo().username
const group = spawnSync('id', ['-gn'], { encoding: 'utf8' }).stdout.trim()

/** The arguments `MODE OWNER GROUP` for the current user. */
export const mine = (mode: string): string[] => [mode, me, group]

/** The output is in `printed`. */
type Ran = { code: number | null; stderr: string }

/** A command with its inputs. */
export const call = (words: string[], ...inputs: string[]): Script => sh`${words} ${inputs.map(upload)}`

/** The first script with this text that a simulated run has sent. */
export const sent = ({ scripts }: { scripts: string[] }, part: string): Script => {
  const text = scripts.find(script => script.includes(part))
  if (text === undefined) throw new Error(`no script has ${part}`)
  return { parts: [text] }
}

const COUNTED = [
  'cat',
  'chmod',
  'chown',
  'cp',
  'install',
  'ln',
  'mkdir',
  'mv',
  'rm',
  'sha256sum',
  'sync',
  'touch',
  'grep',
]

/** A directory in which the real verbs run, in a real dash, with `/run/etcd-runbooks` and more of the machine moved into it. */
export const sandbox = (t: TestContext, moved: Record<string, string> = {}) => {
  const directory = mkdtempSync(join(tmpdir(), 'far-'))
  t.after(() => rmSync(directory, { recursive: true, force: true }))
  const at = (name: string) => join(directory, name)
  for (const name of ['session', 'run', 'stubs', 'counted', 'work']) mkdirSync(at(name))

  const run = async (calls: Script[], env: Record<string, string> = {}, path = 'stubs'): Promise<Ran> => {
    const { text, uploads } = render(
      sh`. "$SESSION/functions"\nCLIENT_PORT=2379 PROBE_TIMEOUT=1\nset -eu\n${calls}`,
    )
    for (const [name, { read }] of uploads) writeFileSync(join(at('session'), name), bytesOf(await read()))
    const places = Object.entries({ '/run/etcd-runbooks': 'run', ...moved })
    const inside = (script: string) =>
      places.reduce((text, [place, name]) => text.replaceAll(place, at(name)), script)
    writeFileSync(at('session/functions'), inside(shellFunctions()))
    writeFileSync(at('script'), inside(text))
    // In a process group of its own, so that a stub may kill all of it.
    const { status, stdout, stderr } = spawnSync('setsid', ['-w', 'dash', at('script')], {
      encoding: 'utf8',
      timeout: 60_000, // a process that keeps its output open must not keep all tests waiting
      env: {
        ...process.env,
        PATH: `${at(path)}:${process.env.PATH}`,
        SESSION: at('session'),
        LC_ALL: 'C',
        ...env,
      },
    })
    writeFileSync(at('printed'), stdout)
    return { code: status, stderr }
  }
  /** Puts a stub before the real program on PATH. */
  const stub = (name: string, body: string, folder = 'stubs') => {
    writeFileSync(join(at(folder), name), `#!/bin/dash\n${body}\n`)
    chmodSync(join(at(folder), name), 0o755)
  }
  /**
   * Repeats the calls, with a SIGKILL before each command in turn. `check` tests the result, and `reset` restores the
   * initial state.
   */
  const killedAnywhere = async (
    reset: () => void,
    calls: Script[],
    check: (at: number) => void | Promise<void>,
  ): Promise<number> => {
    for (const name of COUNTED)
      stub(
        name,
        `read -r n <"$COUNT"; n=$((n + 1)); echo $n >"$COUNT"\n[ $n != "$KILL_AT" ] || kill -KILL 0\nexec /usr/bin/${name} "$@"`,
        'counted',
      )
    let killed = 0
    for (let index = 1; index < 200; index++) {
      reset()
      writeFileSync(at('count'), '0\n')
      const { code } = await run(calls, { COUNT: at('count'), KILL_AT: String(index) }, 'counted')
      await check(index)
      if (code === 0) return killed
      killed++
    }
    throw new Error('the script never finished')
  }
  return {
    directory,
    at,
    run,
    stub,
    killedAnywhere,
    read: (name: string) => (existsSync(at(name)) ? readFileSync(at(name), 'utf8') : undefined),
    write: (name: string, text: string) => writeFileSync(at(name), text),
  }
}

/** All shell functions as one text. */
export const shellFunctions = (): string => [...SHELL_FILES.values()].join('\n')

import { AsyncLocalStorage } from 'node:async_hooks'
import type { Problem } from '../errors/problem.ts'
import type { ChangeNote, Command, Emit } from '../output/events.ts'
import { splitCommands } from '../ssh/commands.ts'
import type { Connection, Request } from '../ssh/connection.ts'
import type { Result } from '../ssh/protocol.ts'
import type { ClusterSpec, HostSpec } from './spec.ts'
import { skipLocalCommands } from './zx-hooks.ts'

/** zx has joined the values and the text of a local command, so any word after the program can be a secret. */
const programOf = (line: string): string =>
  `${/^\s*([\w./-]+)(?:\s|$)/.exec(line)?.[1] ?? 'a local command'} …`

/** Returns why a script must not be sent. `restartedUnit` is set during this host's turn in a rolling restart. */
export type ScriptCheck = (
  host: HostSpec & { cluster: ClusterSpec },
  script: string,
  restartedUnit?: string,
) => Problem | undefined

/** The only way to change a host. It records each command. In a plan, it records the commands and sends none. */
export const commandLog = (emit: Emit) => {
  type Change = { step: string; isPlan: boolean }
  const running = new Set<Change>()
  const ofCaller = new AsyncLocalStorage<Change>()
  /** Only the turns of a shared step run at the same time. */
  const currentChange = () => [ofCaller.getStore(), ...running].find(one => one && running.has(one))
  return {
    /** What the steps of a dry run would have changed so far. */
    planned: [] as ChangeNote[],

    /** The hosts of each step that is changing hosts now. */
    changing: new Set<HostSpec[]>(),

    /** The unit that a rolling restart is restarting now, by machine. */
    restarting: new Map<string, string>(),

    /** The step whose turns run at the same time now, and the machine of each turn: see together.ts. */
    shared: undefined as { title: string; machines: string[] } | undefined,

    /** The `checkScript` of the running runbook. */
    checkScript: undefined as ScriptCheck | undefined,

    /** The first refusal of `checkScript`. The run ends with it, even if the runbook catches it. */
    refusal: undefined as Problem | undefined,

    /** Whether the running step only lists its commands, in a dry run. */
    isPlan: () => currentChange()?.isPlan === true,

    /** Allows changes while `work` runs. */
    during: <T>(step: string, isPlan: boolean, work: () => Promise<T>): Promise<T> => {
      const change = { step, isPlan }
      running.add(change)
      const list = (line: string) => emit({ event: 'command', host: 'here', step, command: programOf(line) })
      return ofCaller
        .run(change, () => (isPlan ? skipLocalCommands(list, work) : work()))
        .finally(() => running.delete(change))
    },

    /** Returns the result with the last command that ran. `request` is called only if the script is sent. @throws Error outside of `during` */
    send: async (
      host: string,
      connection: Connection,
      text: string,
      request: () => Promise<Request>,
    ): Promise<Result & { last?: Command }> => {
      const current = currentChange()
      if (!current) throw new Error('host.change works only in a step that changes hosts')
      const about = { host, step: current.step }
      const commands = splitCommands(text)
      const pending = commands.map((command): Command => {
        const summary = connection.describe?.(command)
        if (summary) return { command: summary, isSummary: true }
        return { command: command.replace(/"\$SESSION"\/upload\d+/g, 'UPLOADED_FILE') }
      })
      if (current.isPlan || !commands.length) {
        for (const command of pending) emit({ event: 'command', ...about, ...command })
        return { code: 0, stdout: '', stderr: '' }
      }

      const prepared = await request()
      let startedAt = Date.now()
      let last: Command | undefined
      const onExit = (exit: number | null) => {
        const ms = Date.now() - startedAt
        startedAt += ms
        last = pending.shift()
        if (last) emit({ event: 'command', ...about, ...last, exit, ms })
      }
      emit({ event: 'script', ...about, commands: [...pending] })
      const result = await connection.run({ ...prepared, changes: { commands, onExit } }).catch(error => {
        onExit(null)
        throw error
      })
      return { ...result, last }
    },
  }
}
export type CommandLog = ReturnType<typeof commandLog>

import { unsupportedOptions } from '../cli/options.ts'
import type { Prompter } from '../cli/prompts.ts'
import {
  type Advice,
  PERMANENT,
  Problem,
  refused,
  resumingWith,
  toProblem,
  warning,
} from '../errors/problem.ts'
import { disk } from '../store/disk.ts'
import { overlay } from '../store/overlay.ts'
import { createStore } from '../store/store.ts'
import { forgetUnused } from '../util/functions.ts'
import { logInAfterBoot } from './boot.ts'
import { type Connector, connectCluster, requireReachable } from './connect.ts'
import { withDamage } from './damage.ts'
import { ensure } from './ensure.ts'
import { factCache } from './facts.ts'
import { type Host, reachable } from './host.ts'
import { clusterLock } from './lock.ts'
import type { Progress } from './progress.ts'
import { rolling } from './rolling-restart.ts'
import type { LastStep, Run, Runbook } from './run.ts'
import { type HostSpec, hostsOf, limitHosts, type RunSpec } from './spec.ts'
import { createSteps, type Terminal } from './steps.ts'
import { together } from './together.ts'
import { routeQuestions } from './zx-hooks.ts'

/** Connects to the hosts of a cluster. `start` locks them, runs the runbook and returns its `next`, `close` ends the connections. */
export const openRun = async (
  runbook: Runbook,
  spec: RunSpec,
  connector: Connector,
  terminal: Terminal,
  progress: Progress,
  orphanTimeout = 0,
) => {
  const { options, emit } = terminal
  const facts = factCache()
  const timeouts = { run: options.wait, orphan: orphanTimeout }
  const lock = clusterLock(`${runbook.name} on ${spec.name}`, timeouts, message =>
    emit({ event: 'note', message }),
  )
  let needsLock = true
  const requireLock = (step: string) => {
    if (runbook.readOnly)
      throw refused(`“${step}” needs the lock and the guards, but the runbook is readOnly`, {
        next: 'remove readOnly: true from your runbook',
      })
    if (needsLock) lock.require(step)
  }
  // A dry run takes no lock. A readOnly run takes none either, and so cannot write.
  const store = createStore(
    options.dryRun ? overlay(disk) : disk,
    () => (needsLock && !options.dryRun ? lock.obstacle() : undefined),
    () => facts.derive('store', () => new Map()),
  )
  const steps = createSteps(terminal, progress, facts, requireLock, runbook.ownFile)
  const chosen = options.limit.length ? limitHosts(spec, options.limit) : hostsOf(spec)
  const { cluster, connect, connections, allConnections } = await connectCluster(
    spec,
    connector,
    facts,
    steps.log,
    line => emit({ event: 'output', host: spec.name, line }),
    steps.checkpoint,
    store,
  )
  /** Returns false if another run was in the way. */
  const takeLock = async () =>
    Boolean(options.dryRun || unsupportedOptions(runbook).wait) || lock.take(connections)

  const limitedTo = (limit: HostSpec[]) => {
    const only = (hosts: Host[]) => hosts.filter(host => limit.some(({ name }) => name === host.name))
    return {
      hosts: only(hostsOf(cluster)),
      members: only(cluster.members),
      loadBalancers: only(cluster.loadBalancers),
    }
  }

  const [lastSteps, finalSteps] = [new Set<LastStep>(), new Set<LastStep>()]
  /** A step may add more steps, even a step that has already run. */
  const runAll = async (due: Set<LastStep>) => {
    for (const step of due) {
      due.delete(step)
      if (!runbook.skipsAtEnd?.includes(step)) await step(run)
    }
  }
  /** These steps undo work of the run, so the first Ctrl-C does not stop them. */
  const runFinalSteps = () => steps.withoutCheckpoints(() => runAll(finalSteps))
  const asWarning = (error: unknown) => {
    const { message, details } = toProblem(error)
    return run.report(warning(message, details))
  }

  let howToResume: Advice
  let damage: Problem | undefined
  const include = <Variables>(
    parent: Run<string>,
    included: Runbook<Variables>,
    variables?: Variables,
    limit?: Host[],
  ) =>
    progress.inRunbook(included, async () => {
      const part: Run<string> = {
        ...parent,
        ...(limit && limitedTo(limit)),
        ...(included !== runbook && { isIncluded: true, suggest: () => {} }),
        include: (...words) => include(part, ...words),
      }
      // This ends the progress line of the login, also if the script has no step.
      if (included.ownFile) progress.startSection()
      const { checkScript } = steps.log
      steps.log.checkScript = included.checkScript
      try {
        await included.script(part, variables)
        if (steps.log.refusal) throw steps.log.refusal
        if (!part.isIncluded) await runAll(lastSteps).then(runFinalSteps)
        if (!part.isIncluded && damage) throw damage
      } catch (error) {
        if (!part.isIncluded) await runFinalSteps().catch(asWarning)
        if (options.dryRun) progress.startSection()
        if (!steps.excuse(error)) {
          await steps.showOtherRefusals(error)
          if (part.isIncluded) throw error
          const last = damage ? withDamage(damage, toProblem(error)) : error
          if (howToResume && last instanceof Problem)
            last.details.next = resumingWith(howToResume, last.details.next)
          throw last
        }
      } finally {
        steps.log.checkScript = checkScript
      }
      if (!part.isIncluded) await steps.endPreview()
    })

  let isRolling = false
  /** The checks before a restart hold only while no other step or run changes the hosts. */
  const alone = async <T>(title: string, roll: () => Promise<T>): Promise<T> => {
    if (isRolling || steps.log.changing.size)
      throw refused(`“${title}” cannot run during another step`, {
        kind: PERMANENT,
        next: 'call it once, with await, outside of change, forEach and Promise.all. It restarts one host at a time',
      })
    isRolling = true
    return roll().finally(() => {
      isRolling = false
    })
  }

  const ask: Prompter['text'] = (...words) =>
    progress.waitForAnswer(() => terminal.prompts.text(...words)).finally(facts.clear)

  let next = runbook.next instanceof Function ? runbook.next(options) : runbook.next
  const run: Run<string> = {
    ...steps.forRunbooks,
    name: runbook.name,
    traits: runbook.traits ?? {},
    isIncluded: false,
    options,
    cluster,
    ...limitedTo(chosen),
    ensure: (...words) => ensure(steps, ...words),
    rolling: (title, ...rest) => alone(title, () => rolling(steps, title, ...rest)),
    together: (title, turns) => alone(title, () => together(steps, title, turns)),
    include: (...words) => include(run, ...words),
    atEnd: step => void lastSteps.add(step),
    finally: step => void finalSteps.add(step),
    prepare: async other => other.prepare?.(spec, options, terminal.prompts),
    connect: async hostSpec => {
      const host = await connect(hostSpec)
      await takeLock()
      return host
    },
    withoutLock: work => {
      needsLock = Boolean(runbook.readOnly)
      return work().finally(() => {
        needsLock = true
      })
    },
    reconnect: async () => {
      await Promise.all((await allConnections()).map(connection => connection.reconnect?.()))
      facts.clear()
      forgetUnused()
    },
    waitForBoot: async (host, oldBoot, seconds) => {
      if (cluster.isPlan()) return
      const connection = connections.get(host.machine)!
      lock.forget(connection)
      await logInAfterBoot(host, connection, oldBoot, seconds)
      await takeLock()
    },
    ctrlC: terminal.ctrlC,
    table: table => {
      if (!table?.columns || !table.rows) throw new TypeError('table takes one object: { columns, rows }')
      progress.startSection()
      emit({ event: 'table', ...table, rows: table.rows.map(row => row.map(String)) })
    },
    summary: async table => {
      progress.endSection()
      if (!options.dryRun || !progress.totals.changed) emit({ event: 'table', ...(await table()) })
    },
    hasChanged: progress.hasChanged,
    hasIncluded: progress.hasStarted,
    suggest: advice => (next = advice),
    resumeWith: advice => (howToResume = advice),
    setDamage: problem => (damage = problem),
    emit,
  }

  return {
    cluster,
    connections,
    start: async (): Promise<Advice> => {
      if (!runbook.readOnly) await requireHosts(runbook, run)
      // Each host gets the lock before the first read, so no other run changes what this run has read.
      const [wasFree, reads] = [takeLock(), runbook.readAhead?.(run)]
      if (!(await wasFree)) {
        await reads
        facts.clear()
      }
      await (runbook.ownFile ? routeQuestions(ask, () => run.include(runbook)) : run.include(runbook))
      return cluster.reminders.size ? [...cluster.reminders.values(), next] : next
    },
    close: async () => Promise.all((await allConnections()).map(connection => connection.close())),
  }
}

const requireHosts = async (
  {
    requiredHosts,
    needsEveryHost,
    worksWithout = () => !needsEveryHost,
    ifUnreachable,
    options = {},
  }: Runbook,
  run: Run,
): Promise<void> => {
  const needed = requiredHosts?.(run) ?? run.hosts
  for (const host of hostsOf(run.cluster))
    if (host.unreachable && !needed.includes(host))
      run.emit({ event: 'warning', message: `${host.name} can't be reached, so this run skips it` })
  const up = reachable(needed).map(({ name }) => name)
  const down = needed.filter(host => host.unreachable).map(({ name }) => name)
  const canLimit = up.length && needed.every(host => !host.unreachable || worksWithout(host))
  const caution =
    up.length && !needsEveryHost ? 'With --limit, the run would skip its work for that host.' : undefined
  const limit = canLimit ? `or leave it out: --limit ${up}` : caution
  const first = needed.find(host => host.unreachable)
  requireReachable(
    needed,
    'without NAME' in options ? `or, if it is gone, continue without it: --without ${down}` : limit,
    first && (await ifUnreachable?.(first).catch(() => undefined)),
  )
}

import { setTimeout as sleep } from 'node:timers/promises'
import { allProblems, type Problem, type Problems } from '../errors/problem.ts'
import type { Cluster } from './host.ts'

/** Repeats a check with new facts until it passes or `seconds` are over. Returns the remaining problems and warnings. */
export const waitFor = async (cluster: Cluster, check: () => Problems, seconds = 30): Promise<Problem[]> => {
  const deadline = Date.now() + seconds * 1000
  for (;;) {
    const problems = await allProblems(check())
    if (problems.every(({ level }) => level !== 'fail') || Date.now() >= deadline) return problems
    await sleep(100)
    cluster.facts.clear()
  }
}

import type { PartResult } from './results.ts'

/** The context of a part. A quick run has fewer rounds. */
export type Bench = {
  quick: boolean
  /** Database sizes in GB, ascending. */
  sizes: number[]
  /** Saves what a long part has measured so far. */
  save: (result: PartResult) => void
  /** Prints a measurement. */
  tell: (name: string, ms: number, details?: string) => void
  say: (line: string) => void
}

/** Measures one thing on labs of its own. */
export type Part = (bench: Bench) => Promise<PartResult>

/** A measured tool. By default it runs in all rounds. */
export type Contestant<T> = {
  name: string
  rounds?: number
  /** One measurement, beginning where the one before left things. */
  measure: (round: number) => Promise<T>
}

/** Interleaves the tools as A B C A B C, so background load affects them equally. */
export const order = <T>(contestants: readonly Contestant<T>[], rounds: number) =>
  Array.from({ length: rounds }, (_, round) =>
    contestants
      .filter(contestant => round < (contestant.rounds ?? rounds))
      .map(contestant => ({ contestant, round })),
  ).flat()

/** Measures the tools in turn, and returns their samples by name. */
export const interleaved = async <T>(
  contestants: readonly Contestant<T>[],
  rounds: number,
  tell: (name: string, sample: T) => void,
): Promise<Map<string, T[]>> => {
  const samples = new Map<string, T[]>(contestants.map(({ name }) => [name, []]))
  for (const { contestant, round } of order(contestants, rounds)) {
    const sample = await contestant.measure(round)
    samples.get(contestant.name)!.push(sample)
    tell(contestant.name, sample)
  }
  return samples
}

/** The clients' totals during a case. A gap is a time without an acknowledged write. */
export type Seen = { acknowledged: number; unknown: number; lost: number; longestGapMs: number }

/** What a real client noticed. A pause is a time without a successful write, and an error is a failed request. */
export type Impact = { demotions: number; longestPauseMs: number; errors: number }

/** An operation with real clients. `clients` has the programs that ran, by name. */
export type Measured = {
  etcd: string
  databaseBytes: number
  clients: Record<string, Impact & { version: string; wasPaused?: boolean }>
}

/** The result of a case. */
export type Outcome = {
  ok: boolean
  /** The reason for a failure, or a remark. */
  note?: string
  /** The runbook's exit code, if a runbook ran. */
  exit?: number
  /** The runbook's message. */
  said?: string
  seen?: Seen
  measured?: Measured
  /** The boundaries of a reference run, or the kills of a unit test file. */
  count?: number
}

/** What a case returns when it passes. */
export type Passed = Omit<Outcome, 'ok'>

export const PARTS = {
  clients: 'Patroni and Kubernetes',
  checker: 'The checker finds planted faults',
  references: 'Runs without a kill',
  boundaries: 'Kills at boundaries',
  inside: 'Kills inside remote commands',
  'simulated kills': 'Unit tests with all kills and rows',
  'power cuts': 'Power cuts',
  nemeses: 'Nemeses',
  disasters: 'Disasters on lab hosts',
  operators: 'Two operators',
  'simulated disasters': 'Disasters on simulated hosts',
  inputs: 'Bad input',
  security: 'Security',
} as const

export type PartName = keyof typeof PARTS

/** A test case. Its id is stable, so that a run can be resumed. */
export type Case<Context = void> = {
  part: PartName
  /** `N2`; `chain · 17`. */
  id: string
  /** A sentence without a full stop. */
  title: string
  /** @throws Error if the case fails, unless it has measurements to return */
  run: (context: Context) => Promise<Passed | Outcome | undefined>
}

/** What was asked for on the command line. */
export type Options = {
  quick: boolean
  /** Run only cases that have not passed yet. */
  resume: boolean
  /** Kill at every boundary on lab hosts, instead of a fixed share. */
  allBoundaries: boolean
  /** The seed for all random choices. */
  seed: number
  /** Only lanes, or ids of cases, that have one of these words in them. */
  only: string[]
}

/** Registers and runs cases. */
export type Suite = Options & {
  /** Registers all cases, and runs the selected cases in order. */
  run: (cases: Case[]) => Promise<void>
  /** Whether any of these would be run here: a lane without work needs no lab. */
  mine: (keys: string[]) => boolean
  /** The last outcome of a case. */
  outcomeOf: (key: string) => Outcome | undefined
}

/** Cases that share a lab and run in order. Lanes run in parallel. */
export type Lane = {
  name: string
  /** Part of the quick run. The lane must not need a lab. */
  quick: boolean
  /** Must register all its cases, also if none is selected. */
  run: (suite: Suite) => Promise<void>
}

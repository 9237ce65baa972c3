/** The exit codes of all runbooks. Scripts depend on them. */
export const EXIT = {
  done: 0,
  failed: 1,
  usage: 2,
  unreachable: 3,
  locked: 4,
  refused: 5,
  changesFound: 10,
  interrupted: 130,
} as const
export type ExitCode = (typeof EXIT)[keyof typeof EXIT]

/** The most serious of several exit codes. */
export const worst = (exits: ExitCode[]): ExitCode => {
  const order = [130, 5, 1, 3, 4, 2, 10, 0] as const
  return order.find(code => exits.includes(code)) ?? EXIT.done
}

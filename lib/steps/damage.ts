import { EXIT } from '../errors/exit-codes.ts'
import { distinct, NO_CHANGE, Problem } from '../errors/problem.ts'

/** The last error of a run, below what that run has broken. Such a run was not refused. */
export const withDamage = (damage: Problem, error: Problem): Problem => {
  if (error === damage) return damage
  const { exit, message, details } = error
  return new Problem(exit === EXIT.refused ? damage.exit : exit, `${damage.message}\n${message}`, {
    ...details,
    state: [damage.details.state, details.state !== NO_CHANGE && details.state].filter(Boolean).join('; '),
    next: distinct([details.next, damage.details.next]),
  })
}

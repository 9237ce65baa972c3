import type { Advice } from '../../lib/errors/advice.ts'
import { nextLines } from '../../lib/output/lines.ts'

/** Advice as a log shows it, with one sentence or command on each line. */
export const adviceText = (next: Advice): string => nextLines(next).join('\n')

/** A warning, a note or a finding, with its advice below it. */
export const remarkText = ({ message, next }: { message: string; next?: Advice }): string =>
  adviceText([message, next])

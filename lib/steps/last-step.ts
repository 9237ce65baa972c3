import type { Run } from './run.ts'

/** Like `atEnd`, but behind the steps that the rest of the script adds. A failure in `step` then skips none of them. */
export const atVeryEnd = ({ atEnd }: Pick<Run, 'atEnd'>, step: (run: Run) => unknown): void =>
  atEnd(() => atEnd(step))

import { displayWidth, wrap } from '../util/text.ts'

/** A runbook command with its options and their values. */
const RUNBOOK_COMMAND = /zx runbooks\/\S+(?: --[\w-]+(?: [^\s-]\S*)?)*/g
/** Any other command: its second or third word is an option, a path or a pipe. */
const OTHER_COMMAND = /^[a-z][\w./-]*(?: \S+)? [-/|]/
const NO_BREAK = '\u00a0'
const whole = (text: string) => text.replaceAll(' ', NO_BREAK)

/** Wraps text, but never inside a command, so that commands can be copied. */
export const wrapKeepingCommands = (text: string, width: number): string[] =>
  text.split('\n').flatMap(line => {
    if (displayWidth(line) <= width) return [line]
    const clauses = line
      .split(/(?<=[;:,.]) +| +(?=# )/)
      .map(clause =>
        OTHER_COMMAND.test(clause.replace(RUNBOOK_COMMAND, 'zx'))
          ? whole(clause)
          : clause.replace(RUNBOOK_COMMAND, whole),
      )
    return wrap(clauses.join(' '), width).map(folded => folded.replaceAll(NO_BREAK, ' '))
  })

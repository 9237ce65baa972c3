// Finds the commands in POSIX sh. It knows only the syntax that this project uses, so it has no here-documents.

/** A simple command without its assignments and quotes. `writes` has the targets of its output redirections. */
export type Command = { words: string[]; writes: string[] }

const KEYWORD = /^(!|\{|\}|if|then|elif|else|fi|while|until|do|done|esac|\w+=.*)$/s

/** All simple commands of a script, also those in substitutions. */
export const commandsOf = (script: string): Command[] => {
  const commands: Command[] = []
  let at = 0
  const take = (pattern: RegExp): string | undefined => {
    const [text] = new RegExp(`^(?:${pattern.source})`, 's').exec(script.slice(at)) ?? []
    at += text?.length ?? 0
    return text
  }

  /** A substitution, an escape or one character. */
  const piece = (): string => {
    if (take(/\$\(\((?:[^()]|\([^()]*\))*\)\)/)) return '$NUMBER'
    if (take(/`/)) throw new Error('use $(…) instead of backticks')
    if (!take(/\$\(/)) return take(/\$\{[^{}(]*\}|\\.|./)!
    list()
    return '$OUTPUT'
  }

  const word = (): string => {
    let text = ''
    while (/[^\s;&|()<>]/.test(script[at] ?? ' '))
      if (take(/"/)) while (!take(/"|$/) && at < script.length) text += piece()
      else text += take(/'[^']*'/)?.slice(1, -1) ?? piece()
    return text
  }

  /** Reads up to a closing parenthesis, or to the end. */
  const list = (): void => {
    let current: Command = { words: [], writes: [] }
    let isPattern = false
    const end = () => {
      if (current.words[0] === 'for') current.words = []
      if (current.words.length || current.writes.length) commands.push(current)
      current = { words: [], writes: [] }
    }
    while (at < script.length) {
      if (take(/[ \t]+|\\\n|#[^\n]*|\d?[<>]&[\d-]/)) continue
      if (isPattern) {
        if (take(/\)|esac\b/)) isPattern = false
        else if (!take(/[\n|]/)) word()
      } else if (take(/\d?(<>|>>?) */)) current.writes.push(word())
      else if (take(/\d?< */)) word()
      else if (take(/\)/)) break
      else if (take(/\(/)) list()
      else if (take(/;;/)) {
        end()
        isPattern = true
      } else if (take(/[\n;&|]/)) end()
      else {
        const text = word()
        if (current.words[0] === 'case' && text === 'in') {
          current.words = []
          isPattern = true
        } else if (current.words[0] === 'for' && text === 'do') end()
        else if (current.words.length || !KEYWORD.test(text)) current.words.push(text)
      }
    }
    end()
  }

  while (at < script.length) list()
  return commands
}

/** The body of each function in these files, by name. */
export const functionsOf = (files: string[]): Map<string, string> =>
  new Map(
    files.flatMap(text =>
      [...text.matchAll(/^(\w+)\(\) (\{ [^#\n].*\}(?: #.*)?$|[{(].*\n[\s\S]*?^[})].*)/gm)].map(
        ([, name, body]): [string, string] => [name!, body!],
      ),
    ),
  )

import { usage } from '../errors/problem.ts'

// Text that a person has typed, pasted or saved with an editor.

/** Without a byte order mark, and with Unix line endings. @throws Problem exit 2, which shows none of the text */
export const decodeText = (bytes: Uint8Array, source: string): string => {
  const text = new TextDecoder().decode(bytes)
  if (/[\0\uFFFD]/.test(text)) throw notUtf8(source)
  return text.replace(/\r\n?/g, '\n')
}

export const notUtf8 = (source: string) =>
  usage(`${source} is not UTF-8 text`, {
    because: 'it has another encoding, such as the UTF-16 of Windows PowerShell, or it is binary',
    next: 'save it as UTF-8',
  })

/** `U+00A0` */
export const codePoint = (character: string): string =>
  `U+${character.codePointAt(0)!.toString(16).toUpperCase().padStart(4, '0')}`

type Stray = { pattern: RegExp; name: string; advice: string; isVisible?: true }
const STRAY: Stray[] = [
  { pattern: /[^\S\t\n\r \uFEFF]/u, name: 'a special space', advice: 'Replace it with a plain space' },
  { pattern: /[\p{Cf}\p{DI}\x80-\x9f]/u, name: 'an invisible character', advice: 'Remove it' },
  // An apostrophe inside of a word quotes nothing.
  {
    pattern: /[‘‚“”„«»]|(?<!\p{L})’|’(?!\p{L})/u,
    name: 'a curly quote',
    advice: `Write " or '`,
    isVisible: true,
  },
  { pattern: /[\u2010-\u2015\u2212]/u, name: 'a typographic dash', advice: 'Write -', isVisible: true },
  {
    pattern: /[\uFF01-\uFF5E\u3001]/u,
    name: 'a full-width character',
    advice: 'Write it in ASCII',
    isVisible: true,
  },
]

/** Finds a character that only looks like ASCII. In plain quotes, a visible character is meant as it is. */
export const strayCharacter = (word: string): { at: number; what: string } | undefined => {
  const isQuoted = /^(["']).*\1$/s.test(word)
  for (const { pattern, name, advice, isVisible } of STRAY) {
    const found = !(isQuoted && isVisible) && pattern.exec(word)
    if (found) return { at: found.index, what: `${name}, ${codePoint(found[0])}. ${advice}` }
  }
}

/** Splits `"a b" # comment`. Undefined if a quote is not closed, or if a shell would read the value in another way. */
const variableValue = (text: string): { word: string; value: string } | undefined => {
  const [, word] = /^["']/.test(text)
    ? (/^('[^']*'|"[^"]*")(?:$|[ \t]+#)/.exec(text) ?? [])
    : [text, text.split(/[ \t]#/)[0]!.trimEnd()]
  if (word === undefined || (!word.startsWith("'") && /\$[{(]/.test(word))) return
  return { word, value: /^["']/.test(word) ? word.slice(1, -1) : word.trimStart() }
}

/** Reads lines of NAME=value, as for a shell or systemd. @throws Problem exit 2, which shows no value */
export const parseVariables = (text: string, file: string): [name: string, value: string][] =>
  text.split('\n').flatMap((untrimmed, at): [string, string][] => {
    const line = untrimmed.trim()
    if (!line || line.startsWith('#')) return []
    const invalid = (what: string, next: string) => usage(`${file}:${at + 1}: ${what}`, { next })
    const [, name, rest = ''] =
      /^(?:export[ \t]+)?([A-Za-z_]\w*)[ \t]*=(?:[ \t]+(?![ \t#]))?(.*)$/.exec(line) ?? []
    const found = name ? variableValue(rest) : undefined
    const stray = strayCharacter(found?.word ?? line)
    if (stray) throw invalid(`this line has ${stray.what}`, 'correct that line')
    if (!name) throw invalid('this line is not NAME=value', 'correct or remove that line')
    if (!found)
      throw invalid(
        `the value of ${name} is unclear`,
        'put the whole value in single quotes. Variables are not expanded',
      )
    return [[name, found.value]]
  })

import { quote } from '../util/quote.ts'
import type { Secret } from '../util/secret.ts'

/** A `Secret` is never sent through a stream that sudo logs. */
export type Content = string | Buffer | Secret
type Upload = { read: () => Content | Promise<Content> }

/** Shell text with the files that travel with it. */
export type Script = { parts: (string | Upload)[] }

/** What `${…}` takes. Text is quoted. A list of texts becomes words, and a list of scripts becomes lines. */
export type Word = string | number | Script | readonly Word[]

const isScript = (word: Word): word is Script => typeof word === 'object' && 'parts' in word

const partsOf = (word: Word): Script['parts'] => {
  if (word === undefined) throw new TypeError('a word of a shell command is undefined')
  if (typeof word !== 'object') return [quote(String(word))]
  if (isScript(word)) return word.parts
  return word.flatMap((one, at) => {
    const isLine = isScript(one) && typeof one.parts[0] === 'string'
    return [...(at ? [isLine ? '\n' : ' '] : []), ...partsOf(one)]
  })
}

/** A script to run later, or a part of another script: sh`systemctl restart ${unit}` */
export const sh = (pieces: TemplateStringsArray, ...words: Word[]): Script => ({
  parts: pieces.flatMap((piece, at) => [...(at ? partsOf(words[at - 1]!) : []), piece]),
})

/**
 * A file that travels with a script. In the script it is the name of a file in $SESSION, so secrets stay off the command line.
 * A function is called only when the script is sent. So a dry run generates no keys.
 */
export const upload = (content: Content | Upload['read']): Script => ({
  parts: [{ read: typeof content === 'function' ? content : () => content }],
})

/** The text of a script, and its uploads by file name. */
export const render = ({ parts }: Script): { text: string; uploads: Map<string, Upload> } => {
  const uploads = new Map<string, Upload>()
  const texts = parts.map(part => {
    if (typeof part === 'string') return part
    const name = `upload${uploads.size}`
    uploads.set(name, part)
    return name
  })
  return { text: texts.join('').trim(), uploads }
}

/** Runs `cleanup` after `script`, also if that fails or times out. `cleanup` has only simple commands, and may run twice. */
export const withCleanup = (script: Script, cleanup: Script): Script => sh`
  trap 'exit 143' TERM
  trap ${render(cleanup).text.replace(/\n\s*/g, '; ')} EXIT
  ${script}
  ${cleanup}
  trap - EXIT TERM`

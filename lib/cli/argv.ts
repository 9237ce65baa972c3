import { realpathSync } from 'node:fs'
import { attempt } from '../util/functions.ts'

const fileOf = (word = '') => attempt(() => realpathSync(word.startsWith('file:') ? new URL(word) : word))

/** zx sets `__filename` to its script. The arguments cannot show that, because a value can also be a script. */
const mainScript = () => fileOf((globalThis as { __filename?: string }).__filename ?? process.argv[1])

const indexOf = (file?: string) => process.argv.findIndex((word, at) => at > 0 && fileOf(word) === file)

/** Whether zx or node was started with this script. `url` is its `import.meta.url`. */
export const isMain = (url: string): boolean => fileOf(url) === mainScript()

/** The position of the started script among the arguments of zx. It is above 0 if zx has taken options. */
export const scriptPosition = (): number => indexOf(mainScript()) - 2

/** The command-line arguments after the name of this script. */
export const wordsAfter = (url: string): string[] => process.argv.slice(indexOf(fileOf(url)) + 1)

/** Whether npx or `npm exec` has started this process, as `zx` or as `etcd-runbooks`. */
export const isNpx = (env = process.env): boolean =>
  env.npm_command === 'exec' && /^\W?(zx|etcd-runbooks)\b/.test(env.npm_lifecycle_script ?? '')

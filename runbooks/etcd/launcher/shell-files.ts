import { fileURLToPath } from 'node:url'
import { readShellFiles } from '../../../lib/ssh/shell-functions.ts'

const all = readShellFiles(fileURLToPath(new URL('../../..', import.meta.url)), ['lib', 'runbooks'])

/** The shell functions that the scripts of all runbooks can call, by file. */
export const SHELL_FILES = new Map([...all].filter(([path]) => !path.startsWith('runbooks/templates/')))

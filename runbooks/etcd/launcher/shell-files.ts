import { readShellFiles } from '../../../lib/ssh/shell-functions.ts'
import { CHECKOUT } from './checkout.ts'

const all = readShellFiles(CHECKOUT, ['lib', 'runbooks'])

/** The shell functions that the scripts of all runbooks can call, by file. */
export const SHELL_FILES = new Map([...all].filter(([path]) => !path.startsWith('runbooks/templates/')))

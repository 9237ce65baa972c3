import { readdirSync, readFileSync } from 'node:fs'
import { ROOT } from '../../../lab/paths.ts'

/** The matching paths below a folder, relative to the repository. */
export const filesIn = (folder: string, pattern: RegExp): string[] =>
  readdirSync(`${ROOT}${folder}`, { recursive: true, encoding: 'utf8' })
    .filter(file => pattern.test(file))
    .map(file => `${folder}/${file}`)

/** `file` is relative to the repository. */
export const textOf = (file: string): string => readFileSync(`${ROOT}${file}`, 'utf8')

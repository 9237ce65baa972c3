import { createRequire } from 'node:module'

const require = createRequire(import.meta.url)

/** The package yaml. It is loaded on first use, to keep --help fast. */
export const yaml = (): typeof import('yaml') => require('yaml')

import { fileURLToPath } from 'node:url'

/** The directory of the runbooks, with a slash at its end: a clone, or the installed package. */
export const CHECKOUT = fileURLToPath(new URL('../../..', import.meta.url))

export const IS_PACKAGE = CHECKOUT.includes('/node_modules/')

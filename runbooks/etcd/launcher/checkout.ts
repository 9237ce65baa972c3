import { fileURLToPath } from 'node:url'

/** The directory of this repository, with a slash at its end. */
export const CHECKOUT = fileURLToPath(new URL('../../..', import.meta.url))

import type { Program } from './client.ts'
import { kubernetes } from './kubernetes.ts'
import { patroni } from './patroni.ts'

/** This version does not log in again when a restarted member rejects its token in a lease renewal. */
export const oldPatroni = patroni('Patroni of Debian 12', 'pg-old', 'bookworm')

/** The columns of the table. */
export const PROGRAMS: Program[] = [patroni('Patroni', 'pg-new', 'sid'), oldPatroni, kubernetes]

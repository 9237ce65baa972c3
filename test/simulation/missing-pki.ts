import { temporaryFolder } from './temporary-folder.ts'

/** The default PKI directory of a test. A run can create it, so the test runner deletes it after each file. */
export const MISSING_PKI = `${temporaryFolder()}/pki`

import { createHash } from 'node:crypto'
import { mkdir, readFile, rename, rm } from 'node:fs/promises'
import { basename } from 'node:path'
import { $ } from 'zx'
import { failed } from '../../lib/errors/problem.ts'

const NOT_TESTED = 'nothing was tested, and the download was not kept'

/** curl's exit code for an HTTP status of 400 or more: see curl(1). */
const HTTP_ERROR = 22

/** The options of the download in 01-install. */
const CURL = ['-fsSL', '--connect-timeout', '10', '--speed-limit', '1000', '--speed-time', '30']

/**
 * Downloads an archive into `directory`. The file gets its name only after its sha256 is verified.
 * @throws Problem exit 1
 */
export const download = async (url: string, sha256: string, directory: string): Promise<void> => {
  const file = `${directory}/${basename(url)}`
  const partial = `${file}.part`
  await mkdir(directory, { recursive: true })
  try {
    const { exitCode, stderr } = await $({ nothrow: true, quiet: true })`curl ${CURL} -o ${partial} ${url}`
    if (exitCode === HTTP_ERROR)
      throw failed(`The server did not send ${url}`, {
        output: stderr.trim(),
        state: NOT_TESTED,
        next: 'check that the release exists at this URL, then run the same command again',
      })
    if (exitCode !== 0)
      throw failed(`Cannot download ${url}`, {
        output: stderr.trim(),
        because: 'this test needs a network connection to that site',
        state: NOT_TESTED,
        next: 'connect this machine to the network, or set https_proxy. Then run the same command again',
      })
    const actual = createHash('sha256')
      .update(await readFile(partial))
      .digest('hex')
    if (actual !== sha256)
      throw failed(`Wrong checksum of ${url}`, {
        because: `its sha256 is ${actual}, but ${sha256} is expected`,
        state: NOT_TESTED,
        next: 'compare both sums with the file SHA256SUMS of the etcd release, to see whether the archive or the expected sum is wrong',
      })
    await rename(partial, file)
  } finally {
    await rm(partial, { force: true })
  }
}

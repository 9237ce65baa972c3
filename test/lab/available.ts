import { rmSync } from 'node:fs'
import { $, tmpdir } from 'zx'
import { privateApt } from './archive.ts'
import { newestPatch } from './releases.ts'

// For thorough tests that need more than Debian's stable suites have. The last line is the version, or the reason to skip.
//   available.ts etcd OLDEST_PATCH_RELEASE
//   available.ts SUITE PACKAGE VERSION_PREFIX

$.quiet = true
const [source = '', wanted = '', prefix = ''] = process.argv.slice(2)

const packagedVersion = async () => {
  const lists = tmpdir()
  const found = await privateApt(source, lists)
    .then(options => $`apt-cache ${options} madison ${wanted}`.text())
    .catch(() => '')
  rmSync(lists, { recursive: true })
  const version = found.split('|')[1]?.trim()
  if (version?.startsWith(prefix)) return version
  throw new Error(`needs ${wanted} ${prefix && `${prefix}x `}from Debian ${source}`)
}

try {
  console.log(await (source === 'etcd' ? newestPatch(wanted) : packagedVersion()))
} catch (error) {
  console.log((error as Error).message)
  process.exitCode = 1
}

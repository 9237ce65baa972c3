import { rm } from 'node:fs/promises'
import { $ } from 'zx'
import { privateApt } from './archive.ts'
import { cached } from './cache.ts'

// Prints the path of a Go program from another Debian suite, without installing it: programs.ts restic trixie

const [name, suite = ''] = process.argv.slice(2)
const unpacked = await cached(
  `programs/${name}-${suite}`,
  `Unpack ${name} of Debian ${suite}`,
  async directory => {
    const cwd = `${directory}/work`
    const options = await privateApt(suite, cwd)
    await $({ cwd })`apt-get ${options} -qq download ${name}/${suite} && dpkg -x *.deb ${directory}`
    await rm(cwd, { recursive: true })
  },
)
console.log(`${unpacked}/usr/bin/${name}`)

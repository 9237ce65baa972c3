import { rm, symlink } from 'node:fs/promises'
import { $ } from 'zx'
import { privateApt } from './archive.ts'
import { cached } from './cache.ts'
import { labPaths } from './paths.ts'

// `offer.ts LAB SUITE PACKAGE…`: the lab's mirror serves these packages of a Debian suite as apt/from-SUITE.

const [lab = '', suite = '', ...names] = process.argv.slice(2)
const what = `Download ${names.join(', ')} of Debian ${suite}`
const repository = await cached(`packages/${[suite, ...names].join('_')}`, what, async cwd => {
  const lists = `${cwd}/lists`
  await $({
    cwd,
  })`apt-get ${await privateApt(suite, lists)} -qq download ${names.map(name => `${name}/${suite}`)}`
  await rm(lists, { recursive: true })
  await $({ cwd })`apt-ftparchive packages . >Packages`
})
await symlink(repository, `${labPaths(lab).mirror}/apt/from-${suite}`)

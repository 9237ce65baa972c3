import { mkdir, readdir, rm, symlink } from 'node:fs/promises'
import { $ } from 'zx'
import { privateApt } from '../../lab/archive.ts'
import { cached } from '../../lab/cache.ts'
import { image } from '../../lab/image.ts'

/** The Debian suite that Patroni comes from. Patroni is pure Python, so each version runs on Debian 12. */
export type PatroniSuite = 'bookworm' | 'sid'

const PACKAGES = ['patroni', 'postgresql-15', 'python3-etcd', 'python3-idna']

/** Large dependencies that are never loaded: the JIT compiler, locales, and Perl for Debian's wrappers. */
const UNUSED = /^(libllvm|libz3|locales|libc-l10n|(lib)?perl)/

/** The disk of a Patroni host: Debian's packages, unpacked on top of the lab's image. Nothing is installed here. */
export const patroniDisk = async (suite: PatroniSuite) => ({
  image: 'bookworm' as const,
  layer: await cached(`layers/patroni-${suite}`, 'Unpack Patroni and PostgreSQL', async layer => {
    const { root } = await image('bookworm')
    const work = `${layer}/work`
    const stable = await privateApt('bookworm', `${work}/bookworm`)
    stable.push('-o', `Dir::State::status=${root}/var/lib/dpkg/status`)
    const plan = await $`apt-get ${stable} --simulate --no-install-recommends install ${PACKAGES}`
    const needed = plan.stdout
      .match(/(?<=^Inst )\S+/gm)!
      .filter(name => name !== 'patroni' && !UNUSED.test(name))

    const unpack = async (apt: string[], packages: string[], to: string) => {
      await mkdir(to, { recursive: true })
      await $({ cwd: work })`apt-get ${apt} -qq download ${packages}`
      for (const deb of (await readdir(work)).filter(name => name.endsWith('.deb')))
        await $({
          cwd: work,
        })`dpkg-deb --fsys-tarfile ${deb} | tar -x --keep-directory-symlink -C ${to} && rm ${deb}`
    }
    // A directory in the layer would hide the image's link of that name.
    for (const name of ['bin', 'lib', 'sbin']) {
      await mkdir(`${layer}/usr/${name}`, { recursive: true })
      await symlink(`usr/${name}`, `${layer}/${name}`)
    }
    await unpack(stable, needed, layer)
    await unpack(
      await privateApt(suite, `${work}/${suite}`),
      [`patroni/${suite}`],
      `${layer}/opt/patroni/${suite}`,
    )
    await rm(work, { recursive: true })
  }),
})

/** A directory with the packages of Patroni, PostgreSQL 17 and vip-manager, and all that a Debian 13 host of the lab lacks for them. */
export const debianPackages = (): Promise<string> =>
  cached('packages/patroni-trixie', 'Download Patroni and vip-manager', async directory => {
    const { root } = await image('trixie')
    const apt = await privateApt('trixie', `${directory}/work`)
    apt.push('-o', `Dir::State::status=${root}/var/lib/dpkg/status`, '--no-install-recommends')
    await $`apt-get ${apt} -qq --download-only install patroni postgresql-17 python3-etcd python3-idna vip-manager2`
    await $({ cwd: directory })`mv work/cache/archives/*.deb . && rm -r work`
  })

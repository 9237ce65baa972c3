import { createHash } from 'node:crypto'
import { mkdir, rm } from 'node:fs/promises'
import { $ } from 'zx'
import { linesOf } from '../../lib/util/text.ts'
import { privateApt, sourceOf } from './archive.ts'
import { cached } from './cache.ts'
import type { Image } from './settings.ts'

/** The packages of a minimal server. Python is left out on purpose. */
const INCLUDED = [
  'ca-certificates',
  'curl',
  'dbus',
  'iproute2',
  'kmod',
  'openssh-server',
  'procps',
  'sudo',
  'systemd',
  'systemd-sysv',
]

/** The packages that hosts can install, with their dependencies. */
const OFFERED = [
  'bsd-mailx',
  'etcd-client',
  'etcd-discovery',
  'etcd-server',
  'exim4',
  'haproxy',
  'keepalived',
  'knot',
  'libatomic1',
  'nftables',
  'prometheus',
  'prometheus-node-exporter',
  'restic',
  'ufw',
]

/** Debian 11 has etcd 3.3, which the runbooks refuse, and no discovery service. */
const offeredBy = (suite: Image) => OFFERED.filter(name => suite !== 'bullseye' || !name.startsWith('etcd-'))

/** In a container, these units would fail, use the network or hold dpkg's lock. */
const MASKED = [
  'apt-daily.timer',
  'apt-daily-upgrade.timer',
  'console-getty.service',
  'dpkg-db-backup.timer',
  'e2scrub_all.timer',
  'fstrim.timer',
  'systemd-remount-fs.service',
]

/**
 * Saves CPU time. systemd runs its generators at each daemon-reload, and a post-quantum key exchange costs 0.1 s per
 * login.
 */
const CHEAPER = `
mkdir -p "$1/etc/systemd/system-generators"
for generator in "$1"/lib/systemd/system-generators/*; do
  ln -s /dev/null "$1/etc/systemd/system-generators/\${generator##*/}"
done
echo 'KexAlgorithms curve25519-sha256' >"$1/etc/ssh/sshd_config.d/lab.conf"`

/** Documentation and translations are most of the files. */
const LEFT_OUT = ['doc', 'info', 'locale', 'man'].map(name => `--dpkgopt=path-exclude=/usr/share/${name}/*`)

/** mmdebstrap options that replace GNU's coreutils and sudo with the Rust versions, the defaults since Ubuntu 25.10. */
const RUST_TOOLS = [
  '--include=rust-coreutils,sudo-rs',
  `--customize-hook=set -e
for path in $(chroot "$1" dpkg -L coreutils | grep bin/); do
  rust=/usr/lib/cargo/bin/coreutils/\${path##*/}
  [ ! -e "$1$rust" ] || ln -sf "$rust" "$1$path"
done
chmod u+s "$1/usr/lib/cargo/bin/sudo"
ln -sf /usr/lib/cargo/bin/sudo "$1/usr/bin/sudo"`,
]

/** A changed recipe builds a new image. Running labs keep their image. */
const recipe = (extras: string[]) =>
  createHash('sha256')
    .update(JSON.stringify([INCLUDED, OFFERED, MASKED, CHEAPER, LEFT_OUT, ...extras]))
    .digest('hex')
    .slice(0, 8)

/**
 * A minimal Debian: the file tree `root`, and the flat repository `apt`. They are built together, so their versions
 * match.
 */
export const image = async (suite: Image): Promise<{ root: string; apt: string }> => {
  const extras = suite === 'testing' ? RUST_TOOLS : []
  const path = `images/${suite}-${recipe(extras)}`
  const directory = await cached(path, `Build the ${suite} image`, async directory => {
    const root = `${directory}/root`
    const options = ['--mode=root', '--variant=minbase', `--include=${INCLUDED.join(',')}`, ...LEFT_OUT]
    // mmdebstrap ignores this machine's apt settings. In a snapshot of the archive, the index of testing has expired.
    const expiry = await $`apt-config dump --format='--aptopt=%f "%v"%n' Acquire::Check-Valid-Until`
    options.push(...linesOf(expiry.stdout))
    await $`mmdebstrap --quiet ${options} ${extras} ${suite} ${root} ${sourceOf(suite)}`
    await $`systemctl --root=${root} --quiet mask ${MASKED}`
    await $`sh -c ${CHEAPER} sh ${root}`
    // Each host needs its own keys and machine ID.
    await $`sh -c ${'rm -f "$1"/etc/ssh/ssh_host_* "$1"/etc/machine-id "$1"/etc/apt/sources.list.d/*'} sh ${root}`
    await collect(suite, root, directory)
  })
  return { root: `${directory}/root`, apt: `${directory}/apt` }
}

/** Downloads the offered packages, and writes their apt index. */
const collect = async (suite: Image, root: string, directory: string): Promise<void> => {
  const apt = `${directory}/apt`
  const scratch = `${directory}/apt.tmp`
  await mkdir(`${apt}/partial`, { recursive: true })
  const options = [
    ...(await privateApt(suite, scratch)),
    ...['-o', `Dir::State::status=${root}/var/lib/dpkg/status`, '-o', `Dir::Cache::archives=${apt}`],
  ]
  await $`apt-get ${options} -qq -y --no-install-recommends --download-only install ${offeredBy(suite)}`
  await $({ cwd: apt })`rm -rf partial lock && apt-ftparchive packages . > Packages`
  await rm(scratch, { recursive: true })
}

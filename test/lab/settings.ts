import { usage } from '../../lib/errors/problem.ts'

/** Debian releases that hosts can run, with a cached image for each. */
export const IMAGES = ['bullseye', 'bookworm', 'trixie', 'testing'] as const
export type Image = (typeof IMAGES)[number]

/** A lab's settings. They are saved, so a later `up` needs no flags. */
export type Settings = {
  members: number
  lbs: number
  /** The image for new hosts. A lab can mix images. */
  image: Image
  /** The version in the inventory. The default is Debian 13's. */
  etcd?: string
  /** The login user. A user other than root gets sudo. */
  user: string
  /** Without it, sudo needs no password. */
  sudoPassword?: string
  port: number
  /** `other`: host names such as vm-11 differ from the inventory. */
  hostnames: 'same' | 'other'
  /** `file`: each host has its own file system, so a power cut loses unsynced data. */
  disks: 'shared' | 'file'
  /** A second network, eth1, that the inventory does not mention. */
  secondNic: boolean
  /** Milliseconds added to a round trip between two hosts. A round trip from this machine gets half of them. */
  roundTrip: number
  /** The hosts imitate a hardened RHEL: see rhel-like.sh. */
  rhelLike?: boolean
}

export const DEFAULTS: Settings = {
  members: 3,
  lbs: 1,
  image: 'bookworm',
  user: 'root',
  port: 22,
  hostnames: 'same',
  disks: 'shared',
  secondNic: false,
  roundTrip: 0,
}

/** Settings that are built into each host when it is made. */
const LASTING = [
  'user',
  'sudoPassword',
  'port',
  'hostnames',
  'disks',
  'secondNic',
  'roundTrip',
  'rhelLike',
] as const

/**
 * Merges the flags of `up` into a lab's settings. A lab only grows. @throws Problem exit 2 if a built-in setting changes
 */
export const settle = (given: Partial<Settings>, before: Settings | undefined): Settings => {
  const after = { ...(before ?? DEFAULTS), ...given }
  if (!before) return after
  const other = LASTING.find(key => after[key] !== before[key])
  if (other)
    throw usage(`This lab exists already, and its hosts were made with another ${FLAGS[other]}.`, {
      state: 'nothing was changed',
      next: 'npm run lab -- down, then up again; or give the new lab another --name',
    })
  return {
    ...after,
    members: Math.max(after.members, before.members),
    lbs: Math.max(after.lbs, before.lbs),
  }
}

const FLAGS: Record<(typeof LASTING)[number], string> = {
  user: '--user',
  sudoPassword: '--sudo-password',
  port: '--port',
  hostnames: '--hostnames',
  disks: '--disks',
  secondNic: '--second-nic',
  roundTrip: '--round-trip',
  rhelLike: '--rhel-like',
}

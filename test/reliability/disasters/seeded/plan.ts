import { hashOf, randomFrom } from '../../../simulation/random.ts'

/** What an operator deletes. `$data` is the data directory. */
export const FILES = {
  'data directory': '"$data"',
  'write-ahead log': '"$data"/member/wal',
  database: '"$data"/member/snap/db',
  settings: '/etc/etcd/etcd.yaml',
  certificates: '/etc/etcd/ssl/server /etc/etcd/ssl/peer',
}

/** The cluster that `etcdutl snapshot restore` is given: none, only this member, or all members. */
const RESTORE_FLAGS = ['default flags', 'itself only', 'all members'] as const

/** One action of an operator or a client. Clients try to write `count` keys through each of the `hosts`. */
export type Step =
  | { action: 'copy the data' | 'put the copy back' | 'stop' | 'start'; hosts: string[] }
  | { action: 'make leader' | 'back up'; hosts: [string] }
  | { action: 'write'; hosts: string[]; count: number }
  | { action: 'take the files of'; hosts: string[]; source: string }
  | { action: 'restore by hand'; hosts: string[]; flags: (typeof RESTORE_FLAGS)[number] }
  | { action: 'delete'; hosts: string[]; files: keyof typeof FILES }

/** What has changed since the operator's inventory. */
export type InventoryChange = 'backup directory' | 'two new members'

export type Plan = { accidents: string[]; steps: Step[]; oldInventory?: InventoryChange }

/** The number of members. Every fifth seed has five. */
export const sizeOf = (seed: number): number => (seed % 5 ? 3 : 5)

/** Two or three accidents, with client writes in between. Pure. */
export const planOf = (seed: number): Plan => {
  const random = randomFrom(hashOf(`accidents ${seed}`))
  const pick = <T>(items: readonly T[]): T => items[Math.floor(random() * items.length)]!
  const shuffled = <T>(items: readonly T[]): T[] =>
    items
      .map(item => ({ item, key: random() }))
      .sort((a, b) => a.key - b.key)
      .map(({ item }) => item)
  const sometimes = (...steps: Step[]) => pick([steps, []])

  const size = sizeOf(seed)
  const members = Array.from({ length: size }, (_, at) => `etcd${at + 1}`)
  const majority = (size + 1) / 2
  const some = () =>
    shuffled(members)
      .slice(0, pick([1, 1, majority - 1, majority, majority, size]))
      .sort()
  const write = (hosts = members): Step => ({ action: 'write', hosts, count: pick([1, 2, 5, 15]) })
  const newLeader = (): Step => ({ action: 'make leader', hosts: [pick(members)] })

  /** Clients may write before the last members start. */
  const startInAnyOrder = (hosts: string[]): Step[] => {
    const order = shuffled(hosts)
    const [first, last] = [order.slice(0, majority), order.slice(majority)]
    const start = (hosts: string[]): Step => ({ action: 'start', hosts })
    return last.length ? [start(first), ...sometimes(write(first)), start(last)] : [start(first)]
  }
  const whileStopped = (step: Step): Step[] => {
    const hosts = pick([step.hosts, step.hosts, members])
    return [{ action: 'stop', hosts }, step, ...startInAnyOrder(hosts)]
  }
  const stepsOf = {
    'old copy': () => whileStopped({ action: 'put the copy back', hosts: some() }),
    'files of another member': () => {
      const [source, ...others] = shuffled(members)
      const hosts = others.slice(0, pick([1, 1, 1, 2]))
      return whileStopped({ action: 'take the files of', hosts, source: source! })
    },
    'restore by hand': () =>
      whileStopped({ action: 'restore by hand', hosts: some(), flags: pick(RESTORE_FLAGS) }),
    'deleted files': () => {
      const files = pick(['data directory', ...Object.keys(FILES)]) as keyof typeof FILES
      const step: Step = { action: 'delete', hosts: some(), files }
      return pick([[step], whileStopped(step), whileStopped(step)])
    },
    'partial start': (): Step[] => [
      { action: 'stop', hosts: members },
      ...startInAnyOrder(shuffled(members).slice(pick([1, majority - 1, majority]))),
    ],
    'old inventory': () => [],
  }

  // These two accidents can happen twice.
  const kinds = [...Object.keys(stepsOf), 'old copy', 'deleted files'] as (keyof typeof stepsOf)[]
  const accidents = shuffled(kinds).slice(0, pick([2, 3]))
  const steps: Step[] = [
    newLeader(),
    write(),
    { action: 'copy the data', hosts: members },
    write(),
    { action: 'back up', hosts: [pick(members)] },
    // Each new leader raises the term above that of the copies.
    ...sometimes(newLeader(), newLeader()),
    write(),
    ...accidents.flatMap(kind => [...stepsOf[kind](), ...pick([[write()], [write(some())], []])]),
  ]
  if (!accidents.includes('old inventory')) return { accidents, steps }
  return { accidents, steps, oldInventory: size === 5 ? 'two new members' : 'backup directory' }
}

/** `etcd1,etcd2: delete (database)` */
export const describeStep = ({ action, hosts, ...details }: Step): string =>
  `${hosts}: ${action}${Object.values(details).map(detail => ` (${detail})`)}`

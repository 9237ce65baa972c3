import type { MemberList } from './etcdctl-json.ts'
import type { MemberStatus } from './member-status.ts'

// Which members form one cluster. Equal cluster IDs do not prove it: etcd's defaults give every
// cluster the same ID, and --force-new-cluster keeps the ID.

const has = (list: MemberList | undefined, { id }: MemberStatus): boolean =>
  list?.members.some(entry => entry.id === id) === true

const shareList = (a: MemberStatus, b: MemberStatus): boolean =>
  a.id !== b.id && a.list?.id === b.list?.id && has(a.list, b) && has(b.list, a)

/** Followers of an unreachable leader may have only that leader in common. */
const areLinked = (a: MemberStatus, b: MemberStatus): boolean =>
  [a.id, ...a.links].some(id => b.links.includes(id))

/** The members with a status, by cluster. The largest group comes first. */
export function groupByCluster<One extends { status?: MemberStatus }>(members: One[]): One[][] {
  const all = members.flatMap(({ status }) => status ?? [])
  const groups: MemberStatus[][] = []
  const find = (test: (other: MemberStatus) => boolean) => groups.find(group => group.some(test))
  const groupOf = (one: MemberStatus) =>
    one.list
      ? find(other => shareList(other, one))
      : (find(other => has(other.list, one) && areLinked(other, one)) ??
        find(other => has(other.list, one)) ??
        // A member without any link is about to lose its leader. It is not a cluster.
        find(other => areLinked(other, one) || !one.links.length || !(other.list || other.links.length)))
  for (const one of [...all.filter(({ list }) => list), ...all.filter(({ list }) => !list)]) {
    const group = groupOf(one)
    if (group) group.push(one)
    else groups.push([one])
  }
  return groups
    .map(group => members.filter(({ status }) => status && group.includes(status)))
    .sort((a, b) => b.length - a.length)
}

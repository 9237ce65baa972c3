/**
 * A lab's network is 10.213.SLOT.0/24, with a slot from 1 to 250. Interface names use the slot, because they have at
 * most 15 characters (IFNAMSIZ).
 */
export const network = (slot: number) => ({
  bridge: `erlab${slot}`,
  gateway: `10.213.${slot}.1`,
  subnet: `10.213.${slot}.0/24`,
  secondBridge: `erlab${slot}b`,
  secondGateway: `10.212.${slot}.1`,
})

/** A host's network names and addresses. `number` is the last byte of its addresses. */
export const ends = (slot: number, number: number) => ({
  address: `10.213.${slot}.${number}`,
  secondAddress: `10.212.${slot}.${number}`,
  /** Network namespace. */
  namespace: `erlab${slot}-${number}`,
  /** The end of its link on the bridge. */
  port: `erl${slot}p${number}`,
  secondPort: `erl${slot}q${number}`,
})

/** Members are .11, .12 …; load balancers .101, .102 …; clients .221, .222 … */
export const memberNumber = (n: number): number => 10 + n
export const balancerNumber = (n: number): number => 100 + n
export const clientNumber = (n: number): number => 220 + n

/** The maximum number of hosts of each kind. */
export const MOST_HOSTS = 89

import { authorities } from './authorities.ts'
import { clusters } from './clusters.ts'
import type { Entry } from './entry.ts'
import { inventory } from './inventory.ts'
import { logins } from './logins.ts'
import { machines } from './machines.ts'
import { operations } from './operations.ts'
import { requests } from './requests.ts'
import { unmanaged } from './unmanaged.ts'
import { users } from './users.ts'

const numberOf = ({ id }: Entry): number => Number(/^\d+/.exec(id)?.[0])

/** All bad inputs, by number. */
export const entries: Entry[] = [
  ...inventory,
  ...logins,
  ...users,
  ...machines,
  ...unmanaged,
  ...clusters,
  ...requests,
  ...authorities,
  ...operations,
].sort((a, b) => numberOf(a) - numberOf(b) || a.id.localeCompare(b.id))

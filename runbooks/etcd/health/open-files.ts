import type { Advice } from '../../../lib/errors/problem.ts'
import { onHost } from '../../../lib/ssh/arguments.ts'
import { validAddresses } from '../../../lib/steps/answers.ts'
import { sh } from '../../../lib/steps/script.ts'
import type { Member } from '../cluster/state.ts'
import { UNIT } from '../inventory/paths.ts'

/** etcd keeps this many file descriptors from its clients (`reservedInternalFDNum` in embed/etcd.go). */
const RESERVED = 150
/** As in the alert EtcdOpenFiles. */
const HIGH_SHARE = 0.75

/** `why` follows “etcd1 runs, but”. At the limit, new clients time out, and connected clients still work. */
export type FileShortage = { isAtLimit: boolean; why: string; next: Advice }

/** etcd is near its limit of open files, usually because a client leaks connections. */
export const fileShortage = async (member: Member): Promise<FileShortage | undefined> => {
  const { clientPort } = member.cluster.etcd
  const [open, limit] = (await member.output(sh`open_files ${UNIT}`)).split(/\s+/).map(Number)
  if (!open || !limit) return
  const isAtLimit = open >= limit - RESERVED
  if (!isAtLimit && open <= limit * HIGH_SHARE) return
  const [client] = validAddresses((await member.output(sh`busiest_client ${clientPort}`)).split('\n'))
  return {
    isAtLimit,
    why: `${isAtLimit ? 'accepts' : 'may soon accept'} no new clients: etcd has ${open} open files, and its limit is ${limit}`,
    next: [
      `if a client leaks connections, restart it.${client ? ` Most come from ${client}.` : ''} To list them:`,
      onHost(member, `ss -tn sport = :${clientPort}`),
    ],
  }
}

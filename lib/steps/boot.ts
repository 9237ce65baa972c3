import { setTimeout as sleep } from 'node:timers/promises'
import { EXIT } from '../errors/exit-codes.ts'
import { failed, Problem, runbookCommand, unreachable } from '../errors/problem.ts'
import { onHost } from '../ssh/arguments.ts'
import type { Connection } from '../ssh/connection.ts'
import type { Host } from './host.ts'

/** The kernel generates this UUID at each boot (random(4)). */
export const BOOT_ID = '/proc/sys/kernel/random/boot_id'

/** Milliseconds between logins. `ufw limit` blocks an address at its sixth connection in 30 s. */
const LOGIN_INTERVAL = 7000

/**
 * Logs in until the host has another boot ID than `oldBoot`. The new session has no lock.
 * @throws Problem after `seconds`: exit 3 if the login fails, exit 1 if the host has not rebooted or cannot be read
 */
export const logInAfterBoot = async (
  host: Host,
  connection: Connection,
  oldBoot: string,
  seconds: number,
) => {
  const deadline = Date.now() + seconds * 1000
  host.cluster.showProgress(`waiting up to ${seconds} s for ${host.name} to boot`)
  for (;;) {
    await connection.logInAgain()
    host.cluster.facts.clear()
    // A host that is shutting down can accept a login, and then end the session.
    const boot = await host.text(BOOT_ID).catch(error => {
      if (error instanceof Problem) return error
      throw error
    })
    if (typeof boot === 'string' && boot !== oldBoot) return
    if (Date.now() >= deadline) {
      if (!(boot instanceof Problem)) throw notRebooted(host, seconds)
      throw boot.exit === EXIT.unreachable ? notBack(host, seconds, boot) : boot
    }
    await sleep(Math.min(LOGIN_INTERVAL, deadline - Date.now()))
  }
}

const notBack = ({ name }: Host, seconds: number, login: Problem) =>
  unreachable(`${name} is not back ${seconds} s after its reboot`, {
    ...login.details,
    state: `${name} may still be booting. No later machine was rebooted`,
    next: [
      `check the console of ${name}. When ssh works, run the same command again to resume. To check the cluster:`,
      runbookCommand('status'),
    ],
  })

const notRebooted = (host: Host, seconds: number) =>
  failed(`${host.name} did not reboot within ${seconds} s`, {
    host: host.name,
    because: 'its boot ID is unchanged',
    state: `${host.name} may still be shutting down. No later machine was rebooted`,
    next: [
      'find the job that delays the shutdown, then run the same command again:',
      onHost(host, 'systemctl list-jobs'),
    ],
  })

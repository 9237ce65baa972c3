import type { Impact } from '../case.ts'

/** A real program that keeps its state in etcd, and a workload that uses the program. */
export type Client = {
  /** `Patroni 3.0.2, PostgreSQL 15.18`. */
  version: string
  /** Copies its folder, and restarts if docs/clients.md requires it. Waits until it serves. */
  update: (folder: string) => Promise<unknown>
  /** Starts a measurement. The returned function waits until the program works with etcd, then ends it. */
  measure: () => Promise<(after: { restored: boolean }) => Promise<Impact>>
  /** Patroni's maintenance mode: PostgreSQL stays writable, and there is no failover. */
  maintenance?: {
    pause: () => Promise<unknown>
    restart: () => Promise<unknown>
    /** Follows the advice of 09-restore. Returns the steps for after the restore. */
    stopReplica: () => Promise<() => Promise<unknown>>
    resume: () => Promise<unknown>
  }
  /** Stops the processes that do not run on hosts of the lab. */
  stop?: () => Promise<void>
}

export type Program = {
  /** The title of its column. */
  name: string
  /** Its entry under `access`: `pg-main` and `{ patroni: /service/ }`. */
  user: string
  access: string
  /** How to get the program, if this machine does not have it. */
  missing?: () => string | undefined
  /** Starts it with a copy of the folder, and waits until it serves. */
  start: (lab: string, folder: string) => Promise<Client>
}

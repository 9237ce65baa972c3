/** The ssh options of a host. Undefined options come from the operator's ssh configuration. */
export type SshTarget = {
  host: string
  user?: string
  port?: number
  identityFile?: string
  knownHostsFile?: string
  proxyJump?: string
  persist?: number
  /** Seconds. */
  connectTimeout?: number
}

/** Hosts with the same `machine` share one ssh session and one lock. */
export type Machine = { name: string; role: string; address: string; machine: string; ssh: SshTarget }

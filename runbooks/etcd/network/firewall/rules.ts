import { HEADER } from '../../../../lib/resources/files.ts'
import type { OpenPort } from './open-ports.ts'

const nftablesRules = ({ purpose, port, from }: OpenPort): string[] => {
  const match = port ? `tcp dport ${port}` : 'meta l4proto vrrp'
  if (!from) return [`${match} accept comment "${purpose}"`]
  const allowed = from.map(({ address, label }) => {
    const family = address.includes(':') ? 'ip6' : 'ip'
    return `${family} saddr ${address} ${match} accept comment "${purpose}: ${label}"`
  })
  return [...allowed, `${match} counter drop`]
}

/** A table that replaces itself in one transaction (nft(8), "Atomic ruleset replacement"). It never restricts ssh. */
export const renderNftables = (ssh: OpenPort[], ports: OpenPort[]): string => `#!/usr/sbin/nft -f
${HEADER}
# Filters only the ports of etcd and HAProxy. Other traffic and other tables are not affected.
table inet etcd_runbooks
delete table inet etcd_runbooks
table inet etcd_runbooks {
  chain input {
    type filter hook input priority filter; policy accept;
    ${ssh.map(({ port }) => `tcp dport ${port} accept comment "ssh"`).join('\n    ')}
    iifname "lo" accept
    ct state established,related accept
    ${ports.flatMap(nftablesRules).join('\n    ')}
  }
}
`

const ufwRules = ({ purpose, port, from }: OpenPort): string[] => {
  if (!from) return [`allow ${port}/tcp comment 'etcd-runbooks: ${purpose}'`]
  const match = port ? `to any port ${port} proto tcp` : 'proto vrrp'
  return from.map(
    ({ address, label }) => `allow from ${address} ${match} comment 'etcd-runbooks: ${purpose}: ${label}'`,
  )
}

/** Rules in the form of `ufw show added`, so the host can compare them as text. The ssh rules are added first. */
export const renderUfw = (ssh: OpenPort[], ports: OpenPort[]): string => `${HEADER}
# Each line has the arguments of one ufw command. Unmanaged rules stay.
${[...ssh, ...ports].flatMap(ufwRules).join('\n')}
`

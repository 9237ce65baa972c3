import type { OpenPort } from './open-ports.ts'

const ruleFor = ({ purpose, port = 0, from }: OpenPort) => ({
  purpose,
  port,
  allowsAll: !from,
  sources: (from ?? []).map(source => ({ ...source, family: source.address.includes(':') ? 'ip6' : 'ip' })),
})

/** The values of firewall.nft and firewall.ufw. */
export const ruleValues = (ssh: OpenPort[], ports: OpenPort[]) => ({
  sshRules: ssh.map(ruleFor),
  rules: ports.map(ruleFor),
})

import type { Options } from '../../../lib/cli/options.ts'
import { usage } from '../../../lib/errors/problem.ts'
import { names } from '../../../lib/util/text.ts'

/** The hosts that --without does not name. @throws Problem exit 2 for a name that none of the hosts has */
export const includedHosts = <T extends { name: string }>(hosts: T[], { own }: Options<'without'>): T[] => {
  const unknown = own.list('without').find(name => !hosts.some(host => host.name === name))
  if (unknown)
    throw usage(`--without ${unknown}: there is no such host`, { next: `use one of ${names(hosts)}` })
  return hosts.filter(({ name }) => !own.list('without').includes(name))
}

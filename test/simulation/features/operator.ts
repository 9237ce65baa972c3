import assert from 'node:assert/strict'
import { execSync } from 'node:child_process'
import { adviceLines, Problem } from '../../../lib/errors/problem.ts'
import { certificateFolder } from '../pki/openssl.ts'
import { type Site, settingsOf } from './features.ts'
import type { World } from './world.ts'

/** The commands after `Next:` that complete an operation. */
const FOLLOWED = ['07-haproxy', '13-client-access', 'all']

/** An operator who types only the printed commands. With pki.from, the operator issues the certificate of each new machine. */
export const operator = (world: World, site: Site) => {
  const certificates = certificateFolder(world.folder)
  const issue = (name: string) => {
    const sans = [0, 1].map(network => `10.${network}.0.${site.members[name]}`)
    const balancers = [13, 14, 16, 22, 23].map(last => `10.0.0.${last}`)
    if (site.settings['pki.from']) certificates.member(name, { sans: [...sans, ...balancers], days: 365 })
  }
  const once = (name: string, ...words: string[]) => {
    self.last = [name, ...words].join(' ')
    return world.run(settingsOf(site), name, ...words)
  }
  /** The only refusal that may stop a dry run: it names local files to rename. */
  const renameFiles = (error: unknown) => {
    const advice = error instanceof Problem ? adviceLines(error.details.next) : []
    const commands = advice.flatMap(line =>
      'command' in line && line.command?.startsWith('mv ') ? line.command : [],
    )
    if (!commands.length) throw error
    execSync(commands.join(' && '))
  }
  const stopFormerLoadBalancers = () => {
    const current = Object.values(site.balancers).map(last => `10.0.0.${last}:22`)
    for (const [machine, { files }] of world.w.machines)
      if (!current.includes(machine)) files.delete('active keepalived.service')
  }
  const run = async (name: string, ...words: string[]): Promise<void> => {
    await once(name, ...words, '--dry-run').catch(renameFiles)
    await once(name, ...words)
    if (JSON.stringify(world.w.events).includes('former load balancer still runs')) stopFormerLoadBalancers()
    for (const line of adviceLines(world.w.next()))
      if ('runbook' in line && FOLLOWED.includes(line.runbook)) {
        assert.notEqual(line.runbook, name, 'the run advises itself')
        await run(line.runbook, ...line.args)
      }
  }
  const self = {
    ...{ site, world, issue, certificates, once, run, last: '' },
    drop: (name: string) => void delete site.members[name],
    restore: (...words: string[]) => run('09-restore', ...words, '--confirm-cluster', 'demo'),
    /** A load balancer on the machine of this member moves with it. */
    give: (name: string, last: number, from = name) => {
      for (const [balancer, at] of Object.entries(site.balancers))
        if (at === site.members[from]) site.balancers[balancer] = last
      if (from !== name) self.drop(from)
      site.members[name] = last
      issue(name)
    },
  }
  return self
}
export type Operator = ReturnType<typeof operator>

/** Sets up the site, with its clients. */
export const setUp = async (o: Operator) => {
  const { settings, members } = o.site
  if (settings['pki.from']) {
    o.certificates.ca('ca', { days: 3650 })
    for (const name of ['haproxy-check', 'billing']) o.certificates.client(name, { days: 365 })
    o.certificates.client('admin', { days: 365, subject: '/CN=root' })
    o.certificates.client('pg', { days: 365, subject: '/O=pg' })
    Object.keys(members).forEach(o.issue)
  }
  o.world.startClients(settingsOf(o.site))
  if (!JSON.stringify(settings['access'] ?? '').includes('"nodes"')) return void (await o.once('all'))
  // The simulated Patroni has keys before its first connection, like the client of an existing cluster.
  await o.world.run({ ...settingsOf(o.site), access: undefined, authentication: false }, 'all')
  await o.once('13-client-access')
  // The firewall gets its rules for the nodes.
  await o.once('all')
}

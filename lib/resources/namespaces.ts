import type { Host } from '../steps/host.ts'
import { linesOf } from '../util/text.ts'
import { file } from './files.ts'

// systemd skips most sandbox settings that the kernel lacks. But a service fails if it cannot create its namespaces.

/** Whether the kernel refuses this type of namespace now, or from the next boot on. Undefined if it allows them. */
export const namespacesDisabled = async (host: Host, type: 'user' | 'mnt' | 'uts') => {
  const lines = linesOf(await host.output('disabled_namespaces'))
  return (['now', 'boot'] as const).find(when => lines.includes(`${type} ${when}`))
}

/** The line of a unit that needs user namespaces. Hardening guides such as the DISA STIGs disable them. */
export const PRIVATE_USERS = 'PrivateUsers=yes'

/** Like `file`, for a unit with a sandbox. It leaves out PrivateUsers on a host without user namespaces. */
export const serviceFile: typeof file = (path, content, options) => async host => {
  const [disabled] = await Promise.all([namespacesDisabled(host, 'user'), host.file(path)])
  const text = disabled
    ? String(content).replace(PRIVATE_USERS, '# No PrivateUsers: this host disables user namespaces.')
    : content
  return file(path, text, options)(host)
}

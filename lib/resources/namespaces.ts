import type { Resource } from '../steps/ensure.ts'
import type { Host } from '../steps/host.ts'
import { linesOf } from '../util/text.ts'
import { file } from './files.ts'

// systemd skips most sandbox settings that the kernel lacks. But a service fails if it cannot create its namespaces.

/** Whether the kernel refuses this type of namespace now, or from the next boot on. Undefined if it allows them. */
export const namespacesDisabled = async (host: Host, type: 'user' | 'mnt' | 'uts') => {
  const lines = linesOf(await host.output('disabled_namespaces'))
  return (['now', 'boot'] as const).find(when => lines.includes(`${type} ${when}`))
}

/** What the kernel of a host allows a sandbox to use. */
export type KernelFeatures = { hasUserNamespaces: boolean }

/**
 * Like `file`, for a unit whose sandbox depends on the kernel. It reads the kernel's limits in the same round trip as the
 * file, and passes them to `textFor`.
 */
export const serviceFile =
  (
    path: string,
    textFor: (kernel: KernelFeatures) => string,
    options?: Parameters<typeof file>[2],
  ): Resource =>
  async host => {
    const [disabled] = await Promise.all([namespacesDisabled(host, 'user'), host.file(path)])
    return file(path, textFor({ hasUserNamespaces: !disabled }), options)(host)
  }

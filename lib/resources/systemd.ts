import type { Resource } from '../steps/ensure.ts'
import { sh } from '../steps/script.ts'

/** A unit that is loaded as it is on disk and, with `atBoot`, enabled. It is not started. */
export const unit =
  (name: string, { atBoot = true } = {}): Resource =>
  async host => {
    const { RefuseManualStart, NeedDaemonReload, LoadState, UnitFileState } = await host.unit(name)
    // A package installation that was killed still holds the unit.
    const release = RefuseManualStart === 'yes'
    const load = NeedDaemonReload === 'yes' || LoadState === 'not-found'
    const enable = atBoot && UnitFileState !== 'enabled'
    if (!release && !load && !enable) return
    return {
      resource: `unit ${name}`,
      how: [release && 'release', load && 'load', enable && 'enable'].filter(Boolean).join(', '),
      script: sh`
        ${release ? sh`release_unit ${name}` : []}
        ${enable ? sh`enable_unit ${name}` : []}`,
      daemonReload: true,
    }
  }

/** A unit that is started. Use `unit` to enable it. */
export const running =
  (name: string): Resource =>
  async host => {
    const { ActiveState = '' } = await host.unit(name)
    if (['active', 'activating', 'reloading'].includes(ActiveState)) return
    return { resource: `unit ${name}`, how: 'start', script: sh`start_unit ${name}` }
  }

import type { Unit } from '../ssh/batch.ts'
import type { Resource } from '../steps/ensure.ts'
import { type Script, sh, withCleanup } from '../steps/script.ts'

/** The process has exited, and systemd will start it again. Since version 254, that also has the state `auto-restart-queued`. */
export const waitsForRestart = ({ SubState = '' }: Unit): boolean => SubState.startsWith('auto-restart')

/** The process has exited since the unit was started. systemd counts that only when it restarts the unit. */
export const hasExitedSinceStart = (state: Unit): boolean =>
  state.ActiveState === 'failed' || waitsForRestart(state) || Number(state.NRestarts) > 0

/** A unit that is loaded as it is on disk. The command `enable` runs unless the unit is enabled. */
export const unit =
  (name: string, enable?: Script): Resource =>
  async host => {
    const { RefuseManualStart, NeedDaemonReload, LoadState, UnitFileState } = await host.unit(name)
    // A package installation that was killed still holds the unit.
    const release = RefuseManualStart === 'yes'
    const load = NeedDaemonReload === 'yes' || LoadState === 'not-found'
    const mustEnable = enable && UnitFileState !== 'enabled'
    if (!release && !load && !mustEnable) return
    return {
      resource: `unit ${name}`,
      how: [release && 'release', load && 'load', mustEnable && 'enable'].filter(Boolean).join(', '),
      script: sh`
        ${release ? sh`remove_hold ${name}` : []}
        ${mustEnable ? [enable, sh`flush_links`] : []}`,
      daemonReload: true,
    }
  }

/** A unit that runs, and starts at boot. Otherwise `enableNow` runs: `systemctl enable --now …`, which also reloads the units. */
export const running =
  (name: string, enableNow: Script): Resource =>
  async host => {
    const { ActiveState = '', UnitFileState, RefuseManualStart } = await host.unit(name)
    const isActive = ['active', 'activating', 'reloading'].includes(ActiveState)
    if (isActive && UnitFileState === 'enabled') return unit(name)(host)
    const script = sh`
      ${RefuseManualStart === 'yes' ? sh`remove_hold ${name}` : []}
      ${ActiveState === 'failed' ? sh`systemctl reset-failed ${name}` : []}
      ${enableNow}
      flush_links`
    return {
      resource: `unit ${name}`,
      how: isActive ? 'enable' : 'enable, start',
      script,
      daemonReload: 'included',
    }
  }

/**
 * Commands before `systemctl start`, which would wait for an automatic restart that is due.
 * They also end a start that still uses older versions of `files`.
 */
export const clearFailedStart = (name: string, files: readonly string[] = []): Script => sh`
  if is_retrying ${[name, ...files]}; then systemctl stop ${name}; fi
  systemctl reset-failed ${name} 2>/dev/null || :`

/** Runs `script` while no package can start or stop the unit. systemd reads the drop-in of a new unit with that unit. */
export const whileHeld = (name: string, script: Script): Script => {
  const held = sh`
    write_hold ${name}
    if is_loaded ${name}; then systemctl daemon-reload; fi
    ${script}`
  return withCleanup(held, sh`remove_hold ${name}\nsystemctl daemon-reload`)
}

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

/**
 * Sandbox settings for all services (systemd.exec(5), "Sandboxing"). Each unit adds its own paths and address
 * families.
 */
export const HARDENING = `PrivateDevices=yes
PrivateMounts=yes
ProtectClock=yes
ProtectControlGroups=yes
ProtectHostname=yes
ProtectKernelLogs=yes
ProtectKernelModules=yes
ProtectKernelTunables=yes
ProtectProc=invisible
CapabilityBoundingSet=
AmbientCapabilities=
NoNewPrivileges=yes
DevicePolicy=closed
KeyringMode=private
LockPersonality=yes
RestrictNamespaces=yes
RestrictRealtime=yes
RestrictSUIDSGID=yes
SystemCallArchitectures=native
SystemCallFilter=@system-service
SystemCallFilter=~@privileged @resources
SystemCallErrorNumber=EPERM`

/** Overrides the defaults in systemd-system.conf(5) that would hide a service's log, or kill it as it grows. */
export const SERVICE_DEFAULTS = `StandardOutput=journal
StandardError=inherit
LimitAS=infinity
LimitCPU=infinity
LimitDATA=infinity
LimitFSIZE=infinity`

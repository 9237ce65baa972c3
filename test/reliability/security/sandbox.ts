import type { Case } from '../case.ts'
import { asRoot, type Fixture } from './fixture.ts'

/** The highest allowed ratings of `systemd-analyze security`. See docs/decisions/021-service-sandboxes.md. */
const MOST: [host: string, unit: string, most: number][] = [
  ['etcd1', 'etcd.service', 1.2],
  ['etcd1', 'etcd-backup.service', 1.2],
  ['lb1', 'haproxy.service', 2.3],
]

/** The number in the last line of `systemd-analyze security`. Pure. @throws Error where there is none */
export const exposureIn = (text: string): number => {
  const [, number] = /Overall exposure level.*: (\d+\.\d+) /.exec(text) ?? []
  if (!number) throw new Error(`no exposure level in: ${text.slice(-200)}`)
  return Number(number)
}

/** Checks the sandbox ratings. */
export const exposureCases = (fixture: Fixture): Case[] => [
  {
    part: 'security',
    id: 'S12',
    title: 'Services meet their sandbox ratings',
    run: async () => {
      const rated: string[] = []
      for (const [host, unit, most] of MOST) {
        const state = await asRoot(fixture.lab, host, 'systemctl', 'show', '-p', 'Result', '--value', unit)
        if (state.trim() !== 'success') throw new Error(`${unit} does not work: ${state}`)
        const said = await asRoot(fixture.lab, host, 'systemd-analyze', 'security', '--no-pager', unit)
        const level = exposureIn(said)
        if (level > most) throw new Error(`${unit} is rated ${level}, and ${most} was possible`)
        rated.push(`${unit} ${level}`)
      }
      return { note: rated.join(', ') }
    },
  },
]

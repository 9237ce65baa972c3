import { TARGET_GB } from './large/figures.ts'
import type { Results } from './results.ts'
import { aimOf, isMet, TARGETS } from './targets.ts'

const measuredWith = ({ measured }: Results): string =>
  `Measured with version ${[...new Set(Object.values(measured).map(({ version }) => version))].join(', ')}.`

/** The benchmark's part of docs/results.md. It names every missed target. Pure. */
export const summaryOf = (results: Results): string => {
  const { ratios } = results
  const shown = (name: string) => ratios[name] ?? '(not measured)'
  const speed = (part: string) =>
    `${shown(`${part}_vs_ansible`)} times as fast as Ansible, and ${shown(`${part}_vs_mitogen`)} times as fast as Ansible with Mitogen.`
  const missed = TARGETS.filter(target => target.ratio in ratios && !isMet(target, ratios[target.ratio]!))
  return [
    measuredWith(results),
    `- **A new cluster:** ${speed('fresh')}`,
    `- **Nothing to change:** ${speed('noop')}`,
    `- **A rolling restart** adds ${shown('roll_added_s')} s to each member's own restart. Writes paused for at most ${shown('roll_gap_worst_ms')} ms.`,
    `  With ${TARGET_GB} GB, the longest pause was ${shown('large_roll_gap_ms')} ms.`,
    `- **The scheduled backup** of ${TARGET_GB} GB paused writes for ${shown('scheduled_gap_ms')} ms in the median run, and \`08-backup --now\` for ${shown('now_gap_ms')} ms.`,
    ...('size_time' in ratios
      ? [
          `- **Ten times the clients, certificates, backups and clusters:** no runbook took more than ${shown('size_time')} times as long.`,
        ]
      : []),
    ...missed.map(
      target =>
        `- **Missed target:** ${shown(target.ratio)} instead of ${aimOf(target)} for “${target.means}” (${target.database ?? 'almost empty'}).`,
    ),
  ].join('\n')
}

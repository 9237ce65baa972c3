import { execFile } from 'node:child_process'
import { ROOT } from '../../lab/paths.ts'
import type { Case } from '../case.ts'

/** Summarizes `npm audit --json`. An unavailable registry is not a finding. */
export const auditNote = (output: string): string => {
  try {
    const { metadata } = JSON.parse(output) as { metadata?: { vulnerabilities?: Record<string, number> } }
    const { total, ...levels } = metadata!.vulnerabilities!
    const known = Object.entries(levels).flatMap(([level, count]) => (count ? `${count} ${level}` : []))
    return total ? `known weaknesses: ${known.join(', ')}` : 'no known weakness'
  } catch {
    return 'the registry did not say what is known of them'
  }
}

/** Reports known vulnerabilities, but never fails. */
export const auditCase: Case = {
  part: 'security',
  id: 'S13',
  title: 'npm audit checks the runtime dependencies',
  run: async () => ({
    note: await new Promise<string>(resolve =>
      execFile('npm', ['audit', '--omit=dev', '--json'], { cwd: ROOT, timeout: 30_000 }, (_, stdout) =>
        resolve(auditNote(stdout)),
      ),
    ),
  }),
}

import { readFileSync } from 'node:fs'
import type { Exception } from '../../runbooks/etcd/launcher/exceptions.ts'
import { GUARDS } from '../../runbooks/etcd/launcher/guards.ts'
import { ROOT } from '../lab/paths.ts'
import { withMade } from './generated-section.ts'
import { markdownTable } from './markdown.ts'
import { runbooks } from './runbook-pages.ts'

export const GUARDS_PAGE = `${ROOT}docs/guards.md`
const BEGIN = '<!-- `npm run docs` generates these tables. -->'

const scopeOf = (name: string, { options, when }: Exception): string =>
  [name, options && `with ${options.map(option => `\`--${option}\``).join(' or ')}`, when?.text]
    .filter(Boolean)
    .join(' ')

/** docs/guards.md with the current guards and exceptions. */
export const guardsPage = async (): Promise<string> => {
  const guards = Object.entries(GUARDS).map(([name, { refuses }]) => [`\`${name}\``, refuses])
  const exceptions = (await runbooks()).flatMap(({ name, exceptions = [] }) =>
    exceptions.map(exception => {
      const { guards, reason } = exception
      return [
        scopeOf(name, exception),
        guards === 'all' ? 'all' : guards.map(one => `\`${one}\``).join(', '),
        reason,
      ]
    }),
  )
  const tables = [
    markdownTable(['guard', 'refuses this state'], guards),
    'These are all exceptions:',
    markdownTable(['runbook', 'leaves out', 'reason'], exceptions),
  ]
  return withMade(
    readFileSync(GUARDS_PAGE, 'utf8'),
    BEGIN,
    tables.join('\n\n'),
    'docs/guards.md has lost its tables of guards',
  )
}

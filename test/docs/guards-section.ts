import { readFileSync } from 'node:fs'
import { GUARDS } from '../../runbooks/etcd/launcher/guards.ts'
import { ROOT } from '../lab/paths.ts'
import { withMade } from './generated-section.ts'
import { markdownTable } from './markdown.ts'

export const GUARDS_PAGE = `${ROOT}docs/guards.md`
const BEGIN = '<!-- `npm run docs` generates this table. -->'

/** docs/guards.md with the current guards. */
export const guardsPage = (): string => {
  const guards = Object.entries(GUARDS).map(([name, { refuses }]) => [`\`${name}\``, refuses])
  return withMade(
    readFileSync(GUARDS_PAGE, 'utf8'),
    BEGIN,
    markdownTable(['guard', 'refuses this state'], guards),
    'docs/guards.md has lost its table of guards',
  )
}

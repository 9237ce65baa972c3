import { existsSync, readdirSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { refused } from '../../../lib/errors/problem.ts'
import { textOf } from '../../../lib/resources/local-files.ts'
import { attempt } from '../../../lib/util/functions.ts'
import { command } from '../../../lib/util/quote.ts'
import { isMissing, type NewFile, shown } from '../../etcd/backup/restic/new-files.ts'
import { isExposed } from '../../etcd/launcher/secrets-in-git.ts'

/** A pattern of gitignore(5) for exactly this file. */
const patternFor = (path: string) => `/${basename(path).replace(/[\\*?[ ]/g, '\\$&')}`

const allowList = (
  inventory: string,
) => `# git takes only the files below, so no key and no snapshot gets in. Add your own files here.
/*
!/.git*
!/.npmrc
!${patternFor(inventory)}
!/package*.json
!/etcd-runbooks-*.tgz
!/tsconfig.json
!/runbooks
!/jobs
`

/** The directories that the runs create next to the inventory. */
const PRIVATE = ['.runs', 'archives', 'backups', 'monitoring', 'node_modules', 'pki', 'secrets']

const DENY_LIST = `# These directories have keys, passwords or snapshots, or are made again by a run.
${PRIVATE.map(name => `/${name}\n`).join('')}`

/** Whether the list of allowed files would hide the work of others from git. */
const hasOtherFiles = (inventory: string) =>
  (attempt(() => readdirSync(dirname(inventory))) ?? []).some(
    name =>
      ![basename(inventory), '.npmrc', 'tsconfig.json', 'runbooks', 'jobs', ...PRIVATE].includes(name) &&
      !/^(\.git.*|package.*\.json|etcd-runbooks-.*\.tgz)$/.test(name),
  )

/** The .gitignore next to the inventory, and one in each directory that is only for secrets. That one wins over all others. */
export const missingGitignores = (inventory: string, secrets: NewFile[]): NewFile[] => {
  const root = dirname(inventory)
  const own = [...new Set(secrets.map(({ path }) => dirname(path)))].filter(
    directory => directory === join(root, 'secrets') || (directory !== root && !existsSync(directory)),
  )
  return [
    {
      path: join(root, '.gitignore'),
      text: hasOtherFiles(inventory) ? DENY_LIST : allowList(inventory),
      mode: 0o644,
      about: 'keeps secrets and data out of git',
    },
    ...own.map(directory => ({
      path: join(directory, '.gitignore'),
      text: '*\n',
      mode: 0o600,
      about: 'keeps this directory out of git',
    })),
  ].filter(({ path }) => isMissing(path))
}

/** Without this setting, `npm ci` of npm 12 refuses the runbooks' git URL in a second clone. */
export const missingNpmrc = (inventory: string): NewFile[] => {
  const [path, manifest] = [join(dirname(inventory), '.npmrc'), join(dirname(inventory), 'package.json')]
  const source = attempt(() => JSON.parse(textOf(manifest)!).dependencies['etcd-runbooks'])
  if (!/^(git[+:@]|github:|gitlab:|bitbucket:)/.test(source) || !isMissing(path)) return []
  return [{ path, text: 'allow-git=root\n', mode: 0o644, about: 'lets npm install the runbooks from git' }]
}

/** Asks git itself, so the files must exist. @throws Problem exit 5 */
export const requireIgnored = (secrets: NewFile[]): void => {
  const exposed = secrets.find(({ path, mode }) => mode === 0o600 && isExposed(path))
  if (!exposed) return
  const { path } = exposed
  throw refused(`git would not ignore the secret ${shown(path)}`, {
    next: [
      'keep it out of git, then run this again:',
      command`printf '\\n%s\\n' ${patternFor(path)} >>${shown(join(dirname(path), '.gitignore'))}`,
      command`git rm --cached --ignore-unmatch ${shown(path)}`,
    ],
  })
}

import { basename, dirname } from 'node:path'
import { type Problem, warning } from '../../../lib/errors/problem.ts'
import { textOf } from '../../../lib/resources/local-files.ts'
import { attempt, memoize } from '../../../lib/util/functions.ts'
import { runLocally } from '../../../lib/util/local.ts'
import { command } from '../../../lib/util/quote.ts'
import { type ClusterSpec, hostsOf } from '../inventory/cluster.ts'
import { CA_KINDS, caPaths } from '../pki/ca.ts'
import { readProvidedCertificates } from '../pki/provided.ts'

/** Whether `git add -A` takes the file, or has taken it. A file with a filter, such as git-crypt, does not count. */
export const isExposed = memoize(path => {
  const text = attempt(() => textOf(path))
  if (!text || /^(-----BEGIN |Proc-Type: 4,)ENCRYPTED/m.test(text)) return false
  const pattern = `:(literal,attr:!filter)${basename(path)}`
  const list = ['ls-files', '--cached', '--others', '--exclude-standard', pattern]
  return !!runLocally('git', '-C', dirname(path), list).stdout
})

/** A warning for each password or unencrypted key that the inventory names, and that git does not ignore. */
export const secretsInGit = (cluster: ClusterSpec): Problem[] => {
  const { elsewhere } = cluster.backup
  const named = [cluster.pki, elsewhere, elsewhere?.pki, ...hostsOf(cluster).map(({ ssh }) => ssh)]
    .flatMap(section => Object.entries(section ?? {}))
    .flatMap(([key, path]) =>
      /^(password|passphrase|environment|identity)File$/.test(key) ? String(path) : [],
    )
  const provided = attempt(() => readProvidedCertificates(cluster))?.files.filter(({ text }) =>
    text.reveal().includes('PRIVATE KEY'),
  )
  const all = [
    ...named,
    ...CA_KINDS.map(kind => caPaths(cluster, kind).key),
    ...(provided ?? []).map(({ path }) => path),
  ]
  return [...new Set(all)].filter(isExposed).map(path =>
    warning(`git does not ignore the secret ${path}`, {
      next: [
        'keep it out of git. If it was pushed, replace the secret too.',
        command`echo ${`/${basename(path)}`} >>${`${dirname(path)}/.gitignore`}`,
        command`git -C ${dirname(path)} rm --cached --ignore-unmatch ${basename(path)}`,
      ],
    }),
  )
}

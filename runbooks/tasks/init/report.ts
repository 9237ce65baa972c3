import { existsSync } from 'node:fs'
import type { Options } from '../../../lib/cli/options.ts'
import { type Advice, adviceLines, distinct, paste, runbookCommand } from '../../../lib/errors/problem.ts'
import { typed } from '../../../lib/output/events.ts'
import { nextLines } from '../../../lib/output/lines.ts'
import { textOf } from '../../../lib/resources/local-files.ts'
import { attempt } from '../../../lib/util/functions.ts'
import { hangingIndent, plain } from '../../../lib/util/text.ts'
import { repositoriesOf, UNKNOWN_VALUE } from '../../etcd/backup/restic/credentials.ts'
import { type NewFile, shown } from '../../etcd/backup/restic/new-files.ts'
import type { ClusterSpec } from '../../etcd/inventory/cluster.ts'
import { sftpServer, UNKNOWN_SERVER } from '../../etcd/inventory/schema/elsewhere.ts'
import { launcher, locatePages } from '../../etcd/launcher/command-name.ts'
import { serverName } from './inventory.ts'

export const printFiles = (files: NewFile[], { dryRun }: Options): void => {
  const width = Math.max(...files.map(({ path }) => shown(path).length))
  console.log(files.length ? `${dryRun ? 'Would create' : 'Created'}:` : 'No file is missing.')
  for (const { path, about } of files)
    console.log(hangingIndent(`  ${plain(shown(path)).padEnd(width)}  `, about.split('\n')).join('\n'))
}

/** What is left to do for the operator, each task once. */
const tasksOf = (cluster: ClusterSpec): Advice[] =>
  repositoriesOf(cluster).flatMap(({ repository, identityFile, environmentFile }) => {
    const server = sftpServer(repository)
    const tasks: Advice[] = []
    if (server && existsSync(`${identityFile}.pub`))
      tasks.push([
        `On ${serverName(server.host)}, add this line to ~/.ssh/authorized_keys of the user ${server.user}:`,
        paste(textOf(`${identityFile}.pub`)!.trim()),
      ])
    if (environmentFile && attempt(() => textOf(environmentFile))?.includes(`=${UNKNOWN_VALUE}`))
      tasks.push(
        `In ${shown(environmentFile)}, replace each ${UNKNOWN_VALUE} with the credentials for ${repository}.`,
      )
    return tasks
  })

export const printNextSteps = (
  clusters: ClusterSpec[],
  { hasServer, isNew, lacksMail }: { hasServer: boolean; isNew: boolean; lacksMail: boolean },
  { hosts, cluster }: Options,
): void => {
  if (isNew)
    console.log(
      'The secrets are for new repositories. If yours already have backups, copy their secrets/ here.',
    )
  for (const { message, brief } of clusters.flatMap(({ warnings }) => warnings))
    console.log(`! ${plain(locatePages(brief ?? message))}`)
  const hasRestic = clusters.some(({ backup }) => backup.elsewhere)
  const all = typed(runbookCommand('all'), { hosts, launcher, cluster: cluster ?? (clusters[1] && 'all') })
  const steps = [
    !hasServer &&
      `In ${hosts}, replace ${UNKNOWN_SERVER} with the address of your SFTP server, in both lines.`,
    ...distinct(clusters.flatMap(tasksOf)),
    isNew &&
      clusters.some(({ access, firewall }) => !access && !firewall.clients?.length) &&
      `In ${hosts}, list your applications under access, and their networks under firewall.clients.`,
    lacksMail &&
      `In ${hosts}, set jobs.mail or jobs.command. Otherwise a failed nightly job mails only root on its machine.`,
    ['Apply the inventory:', paste(all)],
    hasRestic
      ? `Store ${hosts} and its secrets in a second place. A lost password cannot be recovered.`
      : locatePages('To copy the backups to another place, see docs/restic.md.'),
  ].filter(step => adviceLines(step).length)
  console.log('\nNext:')
  for (const [at, step] of steps.entries())
    console.log(
      hangingIndent(
        `  ${at + 1}. `,
        nextLines(step, (process.stdout.columns || Number.POSITIVE_INFINITY) - 6),
      ).join('\n'),
    )
}

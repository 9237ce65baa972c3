// Writes the files that a team needs before the first run. It changes no host, and replaces no file.
//
// By hand:
//   1. Copy an example to hosts.yaml, and enter your addresses.
//   2. Create a password for each restic repository: `openssl rand -hex 32`. For SFTP, also run `ssh-keygen`.
//   3. Run `ssh-keyscan` on the SFTP server, and compare the fingerprint.
//   4. Keep all secrets out of git.

import { resolve } from 'node:path'
import { isMain, wordsAfter } from '../lib/cli/argv.ts'
import type { Options } from '../lib/cli/options.ts'
import { EXIT, type ExitCode } from '../lib/errors/exit-codes.ts'
import { Problem, runbookCommand, usage } from '../lib/errors/problem.ts'
import { FINGERPRINT } from '../lib/ssh/known-hosts.ts'
import { repositoriesOf } from './etcd/backup/restic/credentials.ts'
import { missingKnownHosts } from './etcd/backup/restic/host-keys.ts'
import { createFiles, isMissing, NOTHING_WRITTEN } from './etcd/backup/restic/new-files.ts'
import { selectClusters } from './etcd/inventory/cluster.ts'
import { quoted } from './etcd/inventory/errors.ts'
import { load } from './etcd/inventory/load.ts'
import { type LocalRunbook, main } from './etcd/launcher/main.ts'
import { missingGitignores, missingNpmrc, requireIgnored } from './tasks/init/git.ts'
import { INVENTORY_OPTIONS, newInventory } from './tasks/init/inventory.ts'
import { printFiles, printNextSteps } from './tasks/init/report.ts'
import { confirmNewRepositories, missingSecrets, refuseExistingRepositories } from './tasks/init/secrets.ts'

const init: LocalRunbook = {
  name: 'init',
  number: '',
  title: 'Init',
  summary: 'Write hosts.yaml and create its secrets',
  examples: [
    'zx runbooks/init.ts --members 10.0.0.11,10.0.0.12,10.0.0.13 --for patroni',
    'zx runbooks/init.ts --members IP,IP,IP --for kubernetes --cluster NAME',
    'zx runbooks/init.ts  # create the missing secrets of an existing hosts.yaml',
  ],
  options: {
    'members IP,…': 'write a new inventory with these members',
    'for CLIENT': 'choose patroni, kubernetes or applications',
    'nodes IP,…': 'name the clients’ machines; default: the members',
    'user NAME': 'log in to the hosts as this user',
    'backups REPOSITORY': 'copy the backups to this restic repository',
    'mail ADDRESS,…': 'send the log of a failed nightly job to these addresses',
    'fingerprint SHA256:…': 'trust this host key of the SFTP server',
    'new-repository': 'confirm that the restic repositories are new',
  },
  repeatable: ['fingerprint'],
  onlyCommonOptions: ['dry-run', 'hosts', 'cluster'],
  exitCodes: '0 done, 1 failed, 2 usage, 3 unreachable, 5 refused, 10 changes',
  script: async () => {
    throw usage('init.ts cannot be included in another runbook')
  },
  runLocally: (options, words) => createMissingFiles(options, words).catch(withState),
}
export default init

if (isMain(import.meta.url))
  void main(init, wordsAfter(import.meta.url)).then(exit => {
    process.exitCode = exit
  })

async function createMissingFiles(options: Options<string>, words: string[]): Promise<ExitCode> {
  const path = resolve(options.hosts)
  const fingerprints = fingerprintsIn(options)

  // 1. Take the inventory, or make one from an example.
  const isNew = isMissing(path)
  const { text, clusters, hasServer, hasMail } = isNew
    ? await newInventory(options)
    : existingInventory(options)
  const inventory = isNew ? [...missingNpmrc(path), { path, text, mode: 0o644, about: 'the inventory' }] : []
  const repositories = clusters.flatMap(repositoriesOf)

  // 2. Only a new repository gets a password and an ssh key.
  if (hasServer) await refuseExistingRepositories(repositories)
  if (!isNew) await confirmNewRepositories(repositories, options.own.has('new-repository'), words)
  const secrets = missingSecrets(repositories)

  // 3. Trust the SFTP server. While its address is unknown, that is left to all.ts.
  const knownHosts = await missingKnownHosts(hasServer ? repositories : [], {
    fingerprints,
    initWords: words,
  })

  // 4. git's rules come before the secrets. The inventory comes last, so the same command resumes a killed run.
  const files = [...missingGitignores(path, secrets), ...secrets, ...knownHosts, ...inventory]
  if (!options.dryRun) createFiles(files, () => requireIgnored(secrets))

  printFiles(files, options)
  if (options.dryRun) return files.length ? EXIT.changesFound : EXIT.done
  printNextSteps(clusters, { hasServer, isNew, lacksMail: isNew && !hasMail }, options)
  return EXIT.done
}

function existingInventory({ hosts, cluster = 'all', own }: Options<string>) {
  const ignored = INVENTORY_OPTIONS.find(own.has)
  if (ignored)
    throw usage(`${hosts} exists, so --${ignored} would have no effect`, {
      because: 'init.ts never replaces a file',
      next: [`edit ${hosts}. Then create the secrets that it lacks:`, runbookCommand('init')],
    })
  return { text: '', clusters: selectClusters(load(hosts), cluster), hasServer: true, hasMail: undefined }
}

function fingerprintsIn({ own }: Options<string>): string[] {
  const fingerprints = own.all('fingerprint').map(one => one.trim())
  const invalid = fingerprints.find(one => one.match(FINGERPRINT)?.[0] !== one)
  if (invalid === undefined) return fingerprints
  throw usage(`--fingerprint ${quoted(invalid)} is not a fingerprint`, {
    next: 'write SHA256: and the 43 characters after it, as ssh-keygen -l prints them',
  })
}

function withState(error: unknown): never {
  if (!(error instanceof Problem)) throw error
  throw new Problem(error.exit, error.message, { ...error.details, state: NOTHING_WRITTEN })
}

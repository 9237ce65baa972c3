import { existsSync, globSync, readFileSync } from 'node:fs'
import { isIP, isIPv4 } from 'node:net'
import { join } from 'node:path'
import type { Options } from '../../../lib/cli/options.ts'
import { prompter } from '../../../lib/cli/prompts.ts'
import { didYouMean } from '../../../lib/errors/did-you-mean.ts'
import { Problem, refused, runbookCommand, usage } from '../../../lib/errors/problem.ts'
import { textOf } from '../../../lib/resources/local-files.ts'
import { attempt } from '../../../lib/util/functions.ts'
import { quote } from '../../../lib/util/quote.ts'
import { shown } from '../../etcd/backup/restic/new-files.ts'
import type { ClusterSpec } from '../../etcd/inventory/cluster.ts'
import { quoted } from '../../etcd/inventory/errors.ts'
import { addressRule, networkRule } from '../../etcd/inventory/formats.ts'
import { read } from '../../etcd/inventory/load.ts'
import { sftpServer, UNKNOWN_SERVER } from '../../etcd/inventory/schema/elsewhere.ts'
import type { Validator } from '../../etcd/inventory/value-types.ts'
import { CHECKOUT } from '../../etcd/launcher/checkout.ts'

// Turns an example into the operator's inventory. It edits lines, because the comments must keep their places.

/** The example for each value of --for, and the machines of its clients. */
const PURPOSES = new Map([
  ['patroni', { example: 'patroni.yaml', machines: 'IP addresses of the machines with Patroni' }],
  [
    'kubernetes',
    { example: 'kubernetes.yaml', machines: 'IP addresses of the machines with kube-apiserver' },
  ],
  ['applications', { example: 'production.yaml', machines: 'IP addresses or networks of your applications' }],
])

/** The options that only a new inventory can use. */
export const INVENTORY_OPTIONS = ['members', 'for', 'nodes', 'user', 'backups', 'mail'] as const
type InitOptions = Options<(typeof INVENTORY_OPTIONS)[number]>

type Answers = {
  purpose: string
  members: string
  cluster?: string
  nodes?: string
  user?: string
  backups?: string
  mail?: string
}

/** A host name that never resolves (RFC 2606). It stands for the placeholder while the inventory is checked. */
const STAND_IN = 'backup.invalid'

const scalar = (value: string): string =>
  isIPv4(value) || /^(?!(true|false|null)$)[a-z/]([\w.@/:-]*\w)?$/i.test(value)
    ? value
    : JSON.stringify(value)

/** The inventory's advice for a user and a port names keys of a file that does not exist yet. */
const machineRule: Validator = address => {
  const [, user] = /^([\w.-]+)@/.exec(address) ?? []
  if (user) return `includes a user. Write only the address, and add --user ${quote(user)}`
  if (/^[\d.]+:\d+$/.test(address))
    return 'includes a port. Write only the address. If that is the port of sshd, set ssh.port in the new inventory'
  return (
    addressRule(address) ?? (isIP(address) ? undefined : 'is a name, but firewall rules need its IP address')
  )
}

const machineOrNetworkRule: Validator = address =>
  (address.includes('/') ? networkRule : machineRule)(address)

/** The inventory also accepts a local account. Here, such a word is more likely a part of a name or a sentence. */
const mailRule: Validator = address =>
  /^[^@]+@[^@]+$/.test(address) ? undefined : 'is not a mail address. Write NAME@DOMAIN, or leave it out'

const addressesIn = (option: string, list: string, rule = machineRule): string[] => {
  const addresses = list.match(/[^\s,]+/g) ?? [list]
  for (const address of addresses) {
    const fault = rule(address)
    if (fault) throw usage(`--${option}: ${quoted(address)} ${fault}`)
  }
  return addresses
}

/** A key with the lines below it. */
const blockOf = (key: string) => new RegExp(`^( +)${key}:.*\\n(?:\\1 .*\\n)*`, 'm')

const commentOut = (text: string, key: string): string =>
  text.replace(blockOf(key), (block, indent: string) =>
    block
      .replace(/\b10\.0\.\d+\.\d+(\/\d+)?/g, '<address>')
      .replaceAll(new RegExp(`^${indent}`, 'gm'), `${indent}# `)
      .replace(/(?<=\S )( *) {2}(?= #)/g, '$1'),
  )

/** Replaces the value of a key. Its comment keeps its column. */
const setValue = (text: string, key: string, value: string): string =>
  text.replace(new RegExp(`^( +${key}: ).*?( +#.*)?$`, 'm'), (line, start: string, comment = '') =>
    comment ? `${start}${value}  `.padEnd(line.indexOf('#')) + comment.trim() : start + value,
  )

/** The CAs get their own account on an SFTP server, and otherwise their own name. */
const repositoryOfCas = (repository: string): string => {
  const name = repository.replace(/\/$/, '')
  const server = sftpServer(repository)
  const second = server ? name.replace(/@/, '-pki@') : name
  const isInHome = server && !/^sftp:(\/\/[^/]+\/|[^/:]+:)\//.test(repository)
  return isInHome ? second : `${second}-pki`
}

const backupSection = (text: string, repository: string): string => {
  const repositories = [repository, repositoryOfCas(repository)]
  const edited = text.replace(/(?<=^ +repository: ).*/gm, () => scalar(repositories.shift()!))
  if (repository.startsWith('sftp:')) return edited
  const [backend] = /^[a-z\d]+(?=:)/.exec(repository) ?? []
  return edited
    .replace(blockOf('knownHostsFile'), '')
    .replace(
      /^( +)identityFile: secrets\/sftp(.*)\n/gm,
      backend ? `$1environmentFile: secrets/${backend}$2.env\n` : '',
    )
}

const inventoryText = ({ purpose, cluster, user, backups, mail, ...lists }: Answers): string => {
  const members = addressesIn('members', lists.members)
  // For applications, the addresses go only into the firewall.
  const rule = purpose === 'applications' ? machineOrNetworkRule : machineRule
  const nodes = lists.nodes === undefined ? undefined : addressesIn('nodes', lists.nodes, rule)
  const list = (addresses: string[]) => `[${addresses.map(scalar).join(', ')}]`

  let text = readFileSync(`${CHECKOUT}examples/${PURPOSES.get(purpose)!.example}`, 'utf8')
  for (const key of ['loadBalancers', 'virtualAddress', 'monitoring']) text = commentOut(text, key)
  text = text.replace(blockOf('members'), (_, indent: string) =>
    [`${indent}members:\n`, ...members.map((one, at) => `${indent}  etcd${at + 1}: ${scalar(one)}\n`)].join(
      '',
    ),
  )
  text = user === undefined ? commentOut(text, 'ssh') : setValue(text, 'user', scalar(user))
  text =
    purpose === 'applications'
      ? setValue(commentOut(text, 'access'), 'clients', list(nodes ?? []))
      : setValue(text, 'nodes', list(nodes ?? members))
  text = backupSection(text, backups ?? `sftp:restic@${UNKNOWN_SERVER}:etcd`)
  if (mail !== undefined)
    text = text.replace(/^# jobs: .*}/m, () => `jobs: { mail: ${list(addressesIn('mail', mail, mailRule))} }`)
  return text.replace(/^ {2}main: +/m, old => (cluster ? `  ${scalar(cluster)}:  `.padEnd(old.length) : old))
}

const OPTION_OF = new Map([
  ['ssh.user', 'user'],
  ['backup.elsewhere.repository', 'backups'],
  ['jobs.mail', 'mail'],
])

/** The text of the inventory, checked as a run would check it. @throws Problem exit 2 */
const checked = (answers: Answers, file: string): { text: string; clusters: ClusterSpec[] } => {
  const { backups } = answers
  if (backups && /^(s3|rest):(https?:\/\/)?[^/]+\/*$|[:.]\/*$|^\/+$/.test(backups))
    throw usage(
      `--backups: ${quoted(backups)} does not end with a name. Add a bucket or a directory, such as etcd`,
    )
  // The inventory cannot tell the name of a server from that of a bucket.
  if (backups && /^s3:(\/\/|[\w-]+\/)/.test(backups))
    throw usage(
      `--backups: ${quoted(backups)} may lack its server. Write s3:https://SERVER/BUCKET, such as s3:https://s3.amazonaws.com/BUCKET/etcd`,
    )
  const text = inventoryText(answers)
  try {
    return { text, clusters: read(backups ? text : text.replaceAll(UNKNOWN_SERVER, STAND_IN), file) }
  } catch (error) {
    if (!(error instanceof Problem)) throw error
    // The position would be in a file that does not exist.
    const message = error.message.split('\n')[0]!.replace(/^.*?:\d+:\d+: /, '')
    throw usage(message.replace(/^\S+(?= `)/, key => (OPTION_OF.has(key) ? `--${OPTION_OF.get(key)}:` : key)))
  }
}

const requiredAnswers = ({ own, hosts, cluster }: InitOptions): Answers => {
  const [purpose, members] = [own.get('for'), own.get('members')]
  const purposes = [...PURPOSES.keys()]
  if (!purpose || !members)
    throw usage(`${hosts} does not exist, and a new inventory needs --members and --for`, {
      next: [
        `write the IP addresses of the members, and one of ${purposes.join(', ')}:`,
        runbookCommand('init', '--members', 'ADDRESS,ADDRESS,ADDRESS', '--for', 'patroni'),
      ],
    })
  if (!PURPOSES.has(purpose))
    throw usage(`--for ${quoted(purpose)} is unknown${didYouMean(purpose, purposes, 'there are')}`)
  return {
    purpose,
    members,
    cluster,
    nodes: own.get('nodes'),
    user: own.get('user'),
    backups: own.get('backups'),
    mail: own.get('mail'),
  }
}

/** The paths in an example are fixed, so a second cluster would get the CAs and the passwords of the first. */
const refuseSharedDirectory = ({ inventory: { directory }, pki }: ClusterSpec): void => {
  const other = globSync('*.{yaml,yml}', { cwd: directory, exclude: ['hosts.example.yaml'] })
    .map(name => join(directory, name))
    .find(path => /^\W?clusters:/m.test(attempt(() => textOf(path)) ?? ''))
  const taken = other ?? (existsSync(pki.directory) && pki.directory)
  if (taken)
    throw refused(`This directory already has ${shown(taken)}`, {
      because: 'a new cluster here would share its CAs or the passwords of its backups',
      next: `${other ? 'add the cluster to that inventory' : 'restore the inventory of that cluster'}, or run init.ts in another directory`,
    })
}

/** The new inventory. On a terminal, it asks for what the options leave open. @throws Problem exit 2 or 130 */
export const newInventory = async (options: InitOptions) => {
  let answers = requiredAnswers(options)
  let result = checked(answers, options.hosts)
  refuseSharedDirectory(result.clusters[0]!)
  const { hasTerminal, text: ask } = prompter({ yes: false }, '')
  const questions = {
    user: 'User for ssh, with sudo. Press Enter to use your ssh configuration:',
    nodes: `${PURPOSES.get(answers.purpose)!.machines}. Press Enter for the members:`,
    backups:
      'restic repository for the backups, such as sftp:restic@HOST:etcd or s3:HOST/BUCKET. Press Enter to write it later:',
    mail: 'Mail address that gets the log of a failed nightly job. Press Enter to choose a way later:',
  }
  for (const key of hasTerminal ? (['user', 'nodes', 'backups', 'mail'] as const) : [])
    while (answers[key] === undefined) {
      const answer = await ask(questions[key])
      if (!answer) break
      try {
        result = checked({ ...answers, [key]: answer }, options.hosts)
        answers = { ...answers, [key]: answer }
      } catch (error) {
        if (!(error instanceof Problem)) throw error
        console.error(error.message.replace(/^--\w+: /, ''))
      }
    }
  return { ...result, hasServer: answers.backups !== undefined, hasMail: answers.mail !== undefined }
}

/** A server for a message. */
export const serverName = (host: string): string => (host === STAND_IN ? 'the backup server' : host)

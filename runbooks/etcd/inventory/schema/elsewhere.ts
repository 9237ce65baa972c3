import { localPath } from '../formats.ts'
import { boolean, integer, section, text } from '../value-types.ts'

/** `sftp://user@host:port//path` or `sftp:user@host:/path` (restic docs, "Preparing a new repository"). */
const SFTP = /^sftp:(?:\/\/([\w[][\w.@:[\]-]*)\/|(\w[\w.@-]*):)./

/** The destination for ssh(1). Undefined if this is not an SFTP repository. */
export const sftpDestination = (repository: string): string | undefined => {
  const [, authority, destination] = SFTP.exec(repository) ?? []
  return authority ? `ssh://${authority}` : destination
}

/** The account, the host and the port of an SFTP repository. */
export const sftpServer = (repository: string) => {
  const [, user, host, port] =
    /^(?:ssh:\/\/)?(.+)@(\[[\da-f:.]+\]|\w[\w.-]*)(?::(\d{1,5}))?$/i.exec(
      sftpDestination(repository) ?? '',
    ) ?? []
  if (!user || !host) return
  return { user, host: host.replace(/[[\]]/g, '').toLowerCase(), port: port ? Number(port) : undefined }
}

/** init.ts writes this in place of a server that it does not know. */
export const UNKNOWN_SERVER = 'BACKUP-SERVER'

/** restic's backends, and a directory. */
const BACKEND = /^(sftp:|rest:http|s3:|(b2|azure|gs|swift|rclone):(?!\/\/))\S+$|^\/[\w./-]+$/

const repository = text('a restic repository', value => {
  if (value.includes(`@${UNKNOWN_SERVER}:`))
    return `has a placeholder. Replace ${UNKNOWN_SERVER} with the address of your SFTP server. For another store, see docs/restic.md`
  if (/:\/\/[^/@]*:[^/]*@/.test(value))
    return 'has a password. Set RESTIC_REST_USERNAME and RESTIC_REST_PASSWORD in environmentFile instead'
  if (value.startsWith('sftp:') && !sftpServer(value))
    return 'is not an SFTP repository. Write sftp:USER@HOST:/PATH or sftp://USER@HOST:PORT//PATH'
  // Other tools read the first name in s3://NAME/ as a bucket, but restic connects to it.
  if (/^s3:\/\/[\w-]*(\/|$)/.test(value))
    return 'has no server. Write s3:SERVER/BUCKET, such as s3:s3.amazonaws.com/BUCKET/etcd'
  if (!BACKEND.test(value))
    return 'is not a restic repository. Start it with its backend, as in sftp:USER@HOST:/PATH, s3:SERVER/BUCKET, gs:BUCKET:/PATH or rest:https://HOST/PATH'
})

export const elsewhere = section({
  repository: { about: 'restic repository for the snapshots.', type: repository, required: true },
  passwordFile: {
    about: 'Local file of mode 600 with the repository’s password. Every member gets this password.',
    type: localPath,
    required: true,
  },
  environmentFile: {
    about: 'Local file of mode 600 with NAME=value lines for restic, such as AWS_ACCESS_KEY_ID.',
    type: localPath,
  },
  identityFile: {
    about: 'For SFTP: local ssh key without a passphrase. Every member gets it.',
    type: localPath,
  },
  knownHostsFile: { about: 'For SFTP: local file with the server’s host key.', type: localPath },
  keepDaily: {
    about: 'Number of daily copies to keep for each member. backup.keepHourly also applies.',
    type: integer('a number of copies to keep', 1, 10_000),
    default: 30,
  },
  prune: {
    about: 'Whether members remove old copies. Set it to false for an append-only repository.',
    type: boolean,
    default: true,
  },
  pki: {
    about: 'Second repository, for pki.directory. It has its own password, which no host gets.',
    type: section({
      repository: { about: 'restic repository for pki.directory.', type: repository, required: true },
      passwordFile: { about: 'Local file of mode 600 with its password.', type: localPath, required: true },
      environmentFile: { about: 'Replaces the members’ environmentFile. No host gets it.', type: localPath },
      identityFile: { about: 'Replaces the members’ identityFile. No host gets it.', type: localPath },
      knownHostsFile: { about: 'Replaces the members’ knownHostsFile.', type: localPath },
    }),
  },
})

/** The value of `backup.elsewhere`. */
export type Elsewhere = ReturnType<typeof elsewhere.read>

import { createHash } from 'node:crypto'
import { basename, dirname } from 'node:path'
import { PERMANENT, paste, refused } from '../errors/problem.ts'
import { unifiedDiff } from '../output/diff.ts'
import type { Resource } from '../steps/ensure.ts'
import type { Host } from '../steps/host.ts'
import { describeLoss, type Loss } from '../steps/losses.ts'
import { type Content, sh, upload } from '../steps/script.ts'
import { bytesOf, Secret } from '../util/secret.ts'

/** Every managed file contains this text. */
export const MANAGED = 'Managed by etcd-runbooks'
/** The first line of files that people read. */
export const HEADER = `# ${MANAGED}. A change made here is undone by the next run.`
export const UNITS = '/etc/systemd/system/'

export type Attributes = { owner: string; group: string; mode: string }

/** The defaults are root:root and 0644. */
export const attributes = ({
  owner = 'root',
  group = owner,
  mode = '0644',
}: Partial<Attributes>): Attributes => ({
  owner,
  group,
  mode,
})

/** `mode 0644 -> 0640, owner root -> etcd`; empty if nothing differs. */
export const difference = (wanted: Attributes, found: Attributes): string =>
  (['mode', 'owner', 'group'] as const)
    .filter(key => wanted[key] !== found[key])
    .map(key => `${key} ${found[key]} -> ${wanted[key]}`)
    .join(', ')

const isPublic = ({ mode }: { mode: string }) => /[4-7]$/.test(mode)

/** In lowercase hex, as sha256sum prints it. */
export const sha256 = (text: string | Buffer): string => createHash('sha256').update(text).digest('hex')

type FileOptions = Partial<Attributes> & {
  /** A change restarts the service. A function limits that to the part of the text that it returns. */
  restartsIfChanged?: true | ((text: string) => string)
  /** Identifies a managed file that cannot contain a comment. */
  marker?: string
  /** A command that must accept the new file before it replaces the old file. */
  checkedBy?: string
  /** The package that ships this file. Its unchanged version is replaced without --adopt, and kept as .before. */
  fromPackage?: string
  /** For a unit: it may hide a unit of the same name in another directory, without --adopt. */
  mayOverrideVendorUnit?: boolean
  /** What stops working if the text `after` replaces the text `before`. */
  lossesOf?: (before: string, after: string) => Loss[]
  /** Show a new file also without --verbose. */
  shown?: boolean
  /** Show only checksums. It is the default for a `Secret`, which also has mode 0600 by default. */
  hideDiff?: boolean
}

/** Whether a configuration file is unchanged since the package `name` installed it. */
export const isAsPackaged = (host: Host, path: string, name: string): Promise<boolean> =>
  host.test(`if command -v dpkg-query; then
  files=$(dpkg-query -W -f '\${Conffiles}\\n' ${name}) || exit
  printf '%s\\n' "$files" | grep "^ ${path} $(md5sum <${path} | cut -c1-32)"
else
  command -v rpm || exit 1
  rpm -q --list ${name} | grep -xF ${path} && ! rpm -V ${name} | grep " ${path}$"
fi`)

/** Whether a file has this text. The content does not leave the host. */
export const contains = (host: Host, path: string, text = MANAGED): Promise<boolean> =>
  host.test(sh`test -f ${path} && grep -qaF -e ${text} ${path}`)

/** systemd finds a unit by its name. So a new file in `UNITS` hides a unit in another directory (systemd.unit(5)). */
const hiddenUnit = async (host: Host, path: string) => {
  if (`${dirname(path)}/` !== UNITS) return
  const { FragmentPath } = await host.unit(basename(path))
  if (!FragmentPath || FragmentPath === path) return
  return refused(`${path} would hide ${FragmentPath}, on ${host.name}`, {
    kind: PERMANENT,
    host: `${host.name} (${host.address})`,
    because: 'these runbooks did not write that unit, and it would no longer run',
    state: 'it was not changed',
    next: 'give that unit another name, or add --adopt to hide it. Its file stays',
  })
}

/** @throws Problem exit 5 if the next run would take a file with this text for an unmanaged file */
export const requireHeader = (path: string, text: string): void => {
  if (text.includes(MANAGED)) return
  throw refused(`The template for ${path} lacks the line “${MANAGED}”`, {
    kind: PERMANENT,
    because: 'a later run replaces only a file with that line',
    state: 'the file was not written',
    next: ['add this comment at the top of the template, below any #! line:', paste(HEADER)],
  })
}

/** For an edited copy of a host's file, which may have lost its header. */
export const withHeader = (text: string): string => (text.includes(MANAGED) ? text : `${HEADER}\n${text}`)

/**
 * A file, replaced atomically. An unmanaged file is refused. With --adopt it is replaced, and kept as .before.
 * The content must have `HEADER`, unless `options.marker` is set.
 */
export const file =
  (path: string, content: Content, options: FileOptions = {}): Resource =>
  async host => {
    const text = String(bytesOf(content))
    const {
      restartsIfChanged,
      marker = MANAGED,
      checkedBy,
      fromPackage,
      mayOverrideVendorUnit,
      lossesOf,
      shown,
      hideDiff = content instanceof Secret,
    } = options
    const wanted = attributes({ ...(content instanceof Secret && { mode: '0600' }), ...options })
    const words = [path, wanted.mode, wanted.owner, wanted.group]
    const sum = sha256(bytesOf(content))
    const resource = `file ${path}`
    const found = await host.file(path)
    if (found?.type === 'file' && found.sha256 === sum) {
      const how = difference(wanted, found)
      return how ? { resource, how, script: sh`set_attributes ${words}` } : undefined
    }
    if (marker === MANAGED) requireHeader(path, text)
    const before = found && !hideDiff ? ((await host.text(path)) ?? '') : ''
    const isManaged =
      !found ||
      (found.type === 'file' && (hideDiff ? await contains(host, path, marker) : before.includes(marker)))
    const isMasked = path.startsWith(UNITS) && found?.target === '/dev/null'
    // The old text is known to have no secret only if it is public, or if it is an earlier version of the same private file.
    const isHidden = hideDiff || (found && !isPublic(found) && (!isManaged || isPublic(wanted)))
    const diff = isHidden ? `sha256 ${found?.sha256 ?? 'none'}\n    -> ${sum}` : unifiedDiff(before, text)
    const isPackaged = !isManaged && fromPackage && (await isAsPackaged(host, path, fromPackage))
    const losses = isPackaged ? [] : (lossesOf?.(before, text) ?? []).filter(({ items }) => items.length)
    const unmanaged =
      isManaged || isPackaged
        ? undefined
        : unmanagedFile(
            host,
            `${path} ${isMasked ? 'is masked' : 'was not written by these runbooks'}`,
            diff,
            losses[0],
          )
    // In a dry run, the package has not written its file yet.
    return {
      resource,
      how: !found ? 'create' : isManaged ? 'update' : 'replace',
      ...(found || shown ? { diff } : { content: hideDiff ? undefined : text }),
      ...(!isHidden && { text }),
      ...(losses.length > 0 && { losses }),
      refusalWithoutAdopt: found || mayOverrideVendorUnit ? unmanaged : await hiddenUnit(host, path),
      script: sh`
        ${isManaged && (found || !fromPackage) ? [] : sh`keep_before ${path}`}
        ${checkedBy ? sh`checked_by ${checkedBy.split(' ')}` : []}
        put_file ${words} ${sum} ${upload(content)}`,
      daemonReload: path.startsWith(UNITS),
      restarts:
        restartsIfChanged &&
        (!found || restartsIfChanged === true || restartsIfChanged(before) !== restartsIfChanged(text)),
    }
  }

/** The refusal that --adopt overrides. A known loss replaces the diff, in which it would be overlooked. */
export const unmanagedFile = (host: Host, message: string, diff?: string, loss?: Loss) =>
  refused(`${message}, on ${host.name}`, {
    kind: PERMANENT,
    host: `${host.name} (${host.address})`,
    ...(loss ? { because: `if it is replaced, ${describeLoss(loss)}` } : { output: diff }),
    state: 'it was not changed',
    next: loss
      ? [`${loss.instead}.`, 'If that loss is intended, add --adopt. It keeps a copy as .before']
      : 'check which programs need it. Then move it away, or add --adopt to replace it and keep a copy as .before',
  })

/** Removes a managed file. An unmanaged file stays. The text is shown only if every user can read it. */
export const noFile =
  (path: string, { restarts = false } = {}): Resource =>
  async host => {
    const text = await host.text(path)
    if (!text?.includes(MANAGED)) return
    const found = await host.file(path)
    const isPrivate = found && !isPublic(found)
    const isUnit = path.startsWith(UNITS) && path.endsWith('.service')
    return {
      resource: `file ${path}`,
      how: 'remove',
      diff: isUnit || isPrivate || text.startsWith('#!/bin/') ? undefined : unifiedDiff(text, ''),
      script: sh`
        ${isUnit ? sh`systemctl disable --now ${basename(path)}\nflush_links` : []}
        remove_file ${path}`,
      daemonReload: path.startsWith(UNITS),
      restarts,
    }
  }

/** A symbolic link, switched by one rename. An existing link is managed if its target matches `managed`. */
export const link =
  (path: string, target: string, managed: RegExp): Resource =>
  async host => {
    const found = await host.file(path)
    if (found?.type === 'link' && found.target === target) return
    const put = sh`put_link ${path} ${target}`
    const resource = `link ${path}`
    if (!found) return { resource, how: `create, to ${target}`, script: put }
    if (found.target?.match(managed)) return { resource, how: `${found.target} -> ${target}`, script: put }
    return {
      resource,
      how: `replace by a link to ${target}`,
      refusalWithoutAdopt: unmanagedFile(
        host,
        `${path} is a ${found.type} that these runbooks did not put there`,
      ),
      script: sh`
        keep_before ${path}
        ${put}`,
    }
  }

const asText = (lines: string[]) => lines.map(line => `${line}\n`).join('')

/** A marked block in an unmanaged file. Without `lines`, the block is removed. The rest of the file stays byte for byte. */
export const block =
  (path: string, name: string, lines: string[]): Resource =>
  async host => {
    const [found, text = ''] = await Promise.all([host.file(path), host.text(path)])
    if (!lines.length && !text.includes(`# BEGIN ${name}\n`)) return
    if (found && found.type !== 'file')
      throw refused(`${path} on ${host.name} is a ${found.type}, and a block can only be added to a file`, {
        state: 'it was not changed',
        next: 'put a plain file in its place by hand',
      })
    const [begin, end] = [`# BEGIN ${name}`, `# END ${name}`]
    const present = text ? text.replace(/\n$/, '').split('\n') : []
    // A BEGIN line without an END line is not a block: the lines below it may be unmanaged.
    const last = present.findIndex((line, at) => line === end && present.lastIndexOf(begin, at) >= 0)
    const [from, to] =
      last < 0 ? [present.length, present.length] : [present.lastIndexOf(begin, last), last + 1]
    const wanted = lines.length ? [begin, ...lines, end] : []
    if (present.slice(from, to).join('\n') === wanted.join('\n')) return
    return {
      resource: `block ${name} in ${path}`,
      how: last < 0 ? 'add the block' : `${lines.length ? 'update' : 'remove'} the block`,
      // Without the lines around the block, all hosts have the same diff.
      diff: unifiedDiff(asText(present.slice(from, to)), asText(wanted)),
      script: lines.length
        ? sh`put_block ${path} ${begin} ${end} ${upload(asText(wanted))}`
        : sh`remove_block ${path} ${begin} ${end}`,
    }
  }

/** Whether the file has the header of these runbooks. */
export const isManaged = async (host: Host, path: string): Promise<boolean> =>
  (await host.text(path))?.includes(MANAGED) === true

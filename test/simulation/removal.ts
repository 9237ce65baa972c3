import { HEADER } from '../../lib/resources/files.ts'
import { listManifests, type Manifest } from '../../runbooks/etcd/backup/manifest.ts'
import * as paths from '../../runbooks/etcd/inventory/paths.ts'
import { manifestAt, withChecksum } from './backups.ts'
import type { Machine } from './machine.ts'
import { started, withConfig } from './started.ts'

export const demo = withConfig()

/** Renames a path with everything below it. Without `to`, it deletes them. */
export const move = ({ files }: Machine, [from = '', to]: string[]) => {
  for (const [path, file] of [...files].filter(([path]) => paths.isInDirectory(path, from))) {
    files.delete(path)
    if (to) files.set(path.replace(from, to), file)
  }
}

/** A running cluster with the commands of 19-remove. */
export const running = async (backupError?: string) => {
  const backups: Manifest[] = []
  const w = await started(demo, {
    functions: {
      'systemctl start etcd-backup-copy.service': () => {},
      'systemctl start etcd-backup.service': () =>
        backupError ??
        void backups.push({ ...manifestAt(`06:1${backups.length}`), at: new Date().toISOString() }),
      rename_data: move,
      remove_release: move,
      restore_before: (m, [path]) => move(m, [`${path}.before`, path!]),
      rm: (m, words) => words.map(path => move(m, [path])),
      remove_if_empty: () => {},
      is_needed_by_none: () => {},
      'apt-get purge': () => {},
      chown: () => {},
      userdel: m => m.files.get('process of etcd')?.text ?? move(m, ['getent passwd etcd']),
    },
    output: (m, script) => {
      if (/^(getent passwd etcd|other_uses)/.test(script)) return m.files.get(script.split(' ||')[0]!)?.text
      if (script === listManifests(demo)) return backups.map(one => JSON.stringify(one)).join('\n')
      if (/^cat \S+\.db$/.test(script)) return withChecksum('keys').toString('latin1')
      if (script.endsWith("-name '3.*'")) return paths.releaseDirectory(demo)
      const removed = [...m.files.keys()].find(path => path.includes('.removed-'))
      if (script.endsWith("-name 'etcd3.etcd.*'"))
        return `/var/lib/etcd/etcd3.etcd.before-1\n${removed ?? ''}`
      if (script.includes('.removed-*')) return removed
      if (script.includes('.server-?'))
        return [...m.files.keys()].filter(path => /\.server-\w+$/.test(path)).join('\n')
      if (script.startsWith('connected')) return '10.9.9.9:40000'
    },
  })
  for (const { name } of demo.members) {
    w.write(name, paths.backupScript(demo), HEADER)
    w.write(name, paths.metricsScript(demo), HEADER)
    w.write(name, paths.releaseDirectory(demo), '')
  }
  return { ...w, demo, backups }
}

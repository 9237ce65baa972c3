import { withLines } from '../../unit/inventory/helper.ts'
import { type Entry, local } from './entry.ts'

/** A run with these flags on a good inventory. */
export const asked = (id: string, title: string, book: string, flags: string[], ...says: string[]): Entry =>
  local(id, title, 'refuse', { inventory: withLines(), book, flags }, ...says)

/** Operations: 97, but for what takes a cluster. */
export const operations: Entry[] = [
  local(
    '97d',
    'A version whose sha256 nobody knows',
    'refuse',
    { inventory: withLines('etcd: { version: 3.5.98 }'), book: '01-install' },
    'no sha256 is known for etcd 3.5.98 on amd64',
    'SHA256SUMS | grep etcd-v3.5.98-linux-amd64.tar.gz',
  ),
  asked(
    '97i',
    'A destructive runbook with --yes and nobody at a terminal',
    '09-restore',
    ['--snapshot', 'latest', '--yes'],
    'The name demo must be typed, and there is no terminal to type it on',
    '--confirm-cluster demo',
  ),
  asked(
    '97j',
    'The name of another cluster to confirm with',
    '09-restore',
    ['--snapshot', 'latest', '--confirm-cluster', 'prod'],
    'names another cluster',
  ),
  asked(
    '97k',
    'An option that there is not',
    'all',
    ['--dry-rum'],
    '--dry-rum is not an option of this runbook; did you mean --dry-run?',
  ),
  asked(
    '97l',
    'A host that there is not',
    '04-cluster',
    ['--limit', 'etcd4'],
    '--limit `etcd4` is not a host of cluster demo',
  ),
  asked(
    '97m',
    'A time that is none',
    'all',
    ['--wait', 'soon'],
    '--wait soon is not a time',
    '30s, 5m or 1h',
  ),
  local(
    '97n',
    'No cluster chosen of several',
    'refuse',
    { inventory: `${withLines()}\n  other: { members: { x: 10.0.1.1 } }` },
    'there are several clusters (demo, other); name one with --cluster NAME',
  ),
]

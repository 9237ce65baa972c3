import { withLines } from '../../simulation/inventory.ts'
import { type Entry, local } from './entry.ts'

/** A run with these flags on a good inventory. */
const asked = (id: string, title: string, book: string, flags: string[], ...says: string[]): Entry =>
  local(id, title, 'refuse', { inventory: withLines(), book, flags }, ...says)

/** Wrong options that are refused before any host is contacted. */
export const operations: Entry[] = [
  asked(
    '96a',
    'A restore to fewer members than a majority',
    '09-restore',
    ['--snapshot', 'latest', '--without', 'etcd1,etcd2', '--confirm-cluster', 'demo'],
    'Without etcd1, etcd2 there would be no majority',
    '--from-survivor',
  ),
  asked(
    '96b',
    'A restore with an unknown member in --without',
    '09-restore',
    ['--snapshot', 'latest', '--without', 'etcd9', '--confirm-cluster', 'demo'],
    '--without etcd9: there is no such host',
    'one of etcd1, etcd2, etcd3',
  ),
  asked(
    '96c',
    'A restore of some hosts',
    '09-restore',
    ['--snapshot', 'latest', '--limit', 'etcd1', '--confirm-cluster', 'demo'],
    '--limit',
  ),
  asked(
    '96d',
    'A restore with two sources',
    '09-restore',
    ['--snapshot', 'latest', '--from-survivor'],
    '--snapshot cannot be combined with --from-survivor',
  ),
  asked(
    '97m',
    'An invalid duration',
    'all',
    ['--wait', 'soon'],
    '--wait soon is not a time',
    '30s, 5m or 1h',
  ),
]

import { type Entry, login } from './entry.ts'
import { bob, NOTHING, noBob } from './ssh-setup.ts'

/** Faults of login users and sudo. */
export const users: Entry[] = [
  login(
    '51',
    'sudo asks for a password',
    'refuse',
    { arrange: testbed => bob(testbed, 'bob ALL=(ALL) ALL'), undo: noBob },
    "Root can't be had on etcd2",
    'sudo asks bob for a password',
    NOTHING,
  ),
  login(
    '51b',
    'sudo gets the password it asks for',
    'accept',
    {
      arrange: testbed => bob(testbed, 'bob ALL=(ALL) ALL'),
      undo: noBob,
      flags: ['--sudo-password-fd', '3'],
      descriptors: ['right\n'],
    },
    '',
  ),
  login(
    '52',
    'sudo needs a terminal',
    'refuse',
    { arrange: testbed => bob(testbed, 'Defaults:bob requiretty\nbob ALL=(ALL) NOPASSWD: ALL'), undo: noBob },
    "Root can't be had on etcd2",
    'sudo needs a terminal there (requiretty in sudoers), which no run has',
    'visudo there: Defaults:bob !requiretty',
  ),
  login(
    '53',
    'A user without sudo rights',
    'refuse',
    {
      arrange: testbed => bob(testbed, '# not bob'),
      undo: noBob,
      flags: ['--sudo-password-fd', '3'],
      descriptors: ['right\n'],
    },
    "Root can't be had on etcd2",
    'sudo refused: the user may not use it there',
    'NOPASSWD',
  ),
  login(
    '55',
    'A user without a shell',
    'refuse',
    {
      arrange: testbed => bob(testbed, 'bob ALL=(ALL) NOPASSWD: ALL', { shell: '/usr/sbin/nologin' }),
      undo: noBob,
    },
    'it let us in, but no shell of ours came up',
    'usermod -s /bin/sh',
    NOTHING,
  ),
  login(
    '56',
    'A key with a forced command',
    'refuse',
    {
      arrange: testbed =>
        bob(testbed, 'bob ALL=(ALL) NOPASSWD: ALL', { before: 'command="echo only backups" ' }),
      undo: noBob,
    },
    'it let us in, but no shell of ours came up',
    'only backups',
    'take command= from its line in authorized_keys',
  ),
]

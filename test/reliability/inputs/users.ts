import { type Entry, login } from './entry.ts'
import { bob, NOTHING, noBob } from './ssh-setup.ts'

/** Faults of login users and sudo. */
export const users: Entry[] = [
  login(
    '51',
    'sudo asks for a password',
    'refuse',
    { arrange: testbed => bob(testbed, 'bob ALL=(ALL) ALL'), undo: noBob },
    'Cannot become root on etcd2',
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
    'Cannot become root on etcd2',
    'sudo requires a terminal (requiretty in sudoers)',
    'visudo',
    'Defaults:bob !requiretty',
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
    'Cannot become root on etcd2',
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
    'the login worked, but no shell started',
    'a user with a shell and sudo',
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
    'the login worked, but no shell started',
    'only backups',
    'a user with a shell and sudo',
  ),
]

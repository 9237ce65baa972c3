import assert from 'node:assert/strict'
import { test } from 'node:test'
import { sourceOf } from '../../../lab/archive.ts'

test('on Ubuntu, the lab gets its packages from Debian’s archive, with Debian’s keys', () => {
  assert.equal(
    sourceOf('bookworm', 'VERSION_CODENAME=noble\nID=ubuntu\nID_LIKE=debian\n'),
    'deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] http://deb.debian.org/debian bookworm main',
  )
})

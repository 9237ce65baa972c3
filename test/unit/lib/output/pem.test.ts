import assert from 'node:assert/strict'
import { X509Certificate } from 'node:crypto'
import { test } from 'node:test'
import { rootCertificates } from 'node:tls'
import { unifiedDiff } from '../../../../lib/output/diff.ts'
import { emitter } from '../../../../lib/output/events.ts'

const rootOf = (name: string) =>
  `${rootCertificates.find(pem => new X509Certificate(pem).subject.endsWith(name))}\n`
const [X1, X2] = [rootOf('ISRG Root X1'), rootOf('ISRG Root X2')]
const OWNER = 'C=US, O=Internet Security Research Group'

const emitted = (message: string) => {
  let text = ''
  emitter([event => (text = 'message' in event ? event.message : '')])({ event: 'note', message })
  return text
}

test('the diff of a bundle has one line for each certificate', () => {
  assert.deepEqual(
    unifiedDiff(X1, X1 + X2)
      .split('\n')
      .slice(1, -1),
    [
      ` ${OWNER}, CN=ISRG Root X1, expires 2035-06-04 (96bcec06)`,
      `+${OWNER}, CN=ISRG Root X2, expires 2040-09-17 (69729b8e)`,
    ],
  )
})

test('no event has PEM, also if it is indented, cut off or a CRL', () => {
  for (const [pem, expected] of [
    [X1.replaceAll('\n', '\r\n  '), /^C=US.*expires 2035-06-04 \(.*\)\s+the rest$/],
    [X1.slice(0, 200), /^corrupt certificate \(.*\)\s+the rest$/],
    [X1.replaceAll('CERTIFICATE', 'X509 CRL'), /^revocation list \(.*\)\s+the rest$/],
  ] as const)
    assert.match(emitted(`${pem}\nthe rest`), expected)
})

test('a sentence about PEM stays', () => {
  const sentence = 'it begins with -----BEGIN CERTIFICATE-----\nnext: convert it'
  assert.equal(emitted(sentence), sentence)
})

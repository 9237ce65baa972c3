import { execFileSync } from 'node:child_process'
import { createCipheriv, randomBytes } from 'node:crypto'
import { stdin } from 'zx'

// Reads `restic cat masterkey`, and prints an exclusive lock that is dated two days ahead.
// The format is IV, AES-256-CTR and Poly1305-AES (restic docs, "Design", "Keys, Encryption and MAC").

const { mac, encrypt } = JSON.parse(await stdin())
const key = (text: string) => Buffer.from(text, 'base64')
const lock = { time: new Date(Date.now() + 2 * 86_400_000), exclusive: true, hostname: 'other', pid: 1 }

const iv = randomBytes(16)
const encrypted = createCipheriv('aes-256-ctr', key(encrypt), iv).update(JSON.stringify(lock))
const macKey = Buffer.concat([key(mac.r), createCipheriv('aes-128-ecb', key(mac.k), null).update(iv)])
const words = ['mac', '-binary', '-macopt', `hexkey:${macKey.toString('hex')}`, 'Poly1305']
process.stdout.write(Buffer.concat([iv, encrypted, execFileSync('openssl', words, { input: encrypted })]))

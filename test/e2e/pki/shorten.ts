import { readFileSync } from 'node:fs'
import { expiringAt } from '../../simulation/pki/expiry.ts'

// shorten.ts CA_KEY SECONDS: reads a certificate, and prints it with an expiry after this time.

const [key = '', seconds] = process.argv.slice(2)
const end = new Date(Date.now() + Number(seconds) * 1000)
process.stdout.write(expiringAt(readFileSync(0, 'utf8'), key, end))

import { readdirSync, readFileSync } from 'node:fs'
import { finder } from './secret-scan.ts'

// Records the arguments and environment of all processes, including lab hosts, until stdin closes. Then reports where
// the secrets from stdin appeared. Input: `[{ name, forms: [base64] }]`.

/** The number of scans during which a new process may still call exec. */
const YOUNG = 40
/** Older processes are scanned only at this interval. */
const AGAIN = 200

/** Each text once, and where it was seen first. */
const seen = new Map<string, string>()
const ages = new Map<string, number>()
let rounds = 0

const read = (pid: string, what: 'cmdline' | 'environ'): void => {
  try {
    const text = readFileSync(`/proc/${pid}/${what}`, 'latin1')
    if (text && !seen.has(text))
      seen.set(text, `${what} of ${readFileSync(`/proc/${pid}/comm`, 'utf8').trim()} (${pid})`)
  } catch {
    // The process has exited.
  }
}

const look = (): void => {
  rounds++
  const pids = readdirSync('/proc').filter(name => /^\d+$/.test(name))
  for (const pid of pids) {
    const age = ages.get(pid) ?? 0
    ages.set(pid, age + 1)
    if (age > YOUNG && age % AGAIN) continue
    read(pid, 'cmdline')
    read(pid, 'environ')
  }
  if (ages.size > 4 * pids.length) ages.clear()
}

const again = setInterval(look, 1)
let input = ''
for await (const chunk of process.stdin.setEncoding('utf8')) input += chunk
clearInterval(again)
// The parent exited without sending secrets.
if (!input) process.exit(1)
look()
const find = finder(
  (JSON.parse(input) as { name: string; forms: string[] }[]).map(({ name, forms }) => ({
    name,
    forms: forms.map(form => Buffer.from(form, 'base64')),
  })),
)
const hits = [...seen].flatMap(([text, where]) =>
  find(Buffer.from(text, 'latin1')).map(name => `${name} in the ${where}`),
)
console.log(JSON.stringify({ hits, rounds, texts: seen.size }))

import { createHmac, randomBytes } from 'node:crypto'

// `Secret` protects the secrets that the runbooks handle. These patterns find secrets in texts of hosts and operators.

/** Each pattern has two groups: the text before a secret, and the secret. */
const PATTERNS = [
  /(-----BEGIN [A-Z ]*PRIVATE KEY-----)(.*?)(?=-----END |$)/gs,
  // The user of a URL can be a token (RFC 3986, section 3.2.1).
  /(:\/\/)([^\s/]+)(?=@)/g,
  // An inventory error can cut a restic URL off before its `@`.
  /(rest:https?:\/\/[\w.-]+:)([^\s/@]{6,})(?=…`|$)/gm,
  // Variables, flags and URL queries. etcd's own `…-token` settings are not credentials.
  /((?:pass(?:word|wd|phrase)?|secret|signature|(?:access|api|secret)[-_]?key|(?<!(?:cluster|discovery|etcd_auth|-auth).)token)=)("[^"\n]*"|'[^'\n]*'|[^\s"']+)/gi,
  /(^[ \t#]*"?[\w-]*(?:password|secret)"?: +)(.+)/gim,
  /(--[\w-]{0,64}(?<!-no-)password +|ETCDCTL_USER=|--user[= ][^\s:]{1,255}:)(\S+)/g,
  // keepalived and HAProxy.
  /(\b(?:auth_pass|stats[ \t]+auth|user[ \t]+\S+[ \t]+(?:insecure-)?password)[ \t]+)(.+)/g,
  /(\bauthorization\W{1,9}(?:basic|bearer)\W{1,3}?)([\w<].*)/gi,
  // backup.copy in the backup program. An error can also show a line of the inventory.
  /(^COPY=)((?:'[^']*'|"'"|\\'|[^\s'])+)/gm,
  /(^ *\d+ [|│] .*?\b(?:copy|command|password): )(.+)/gm,
]

/** The key is never stored, so a placeholder cannot be used to test guesses. */
const KEY = randomBytes(32)
const placeholder = (secret: string) =>
  `<hidden-${createHmac('sha256', KEY).update(secret).digest('hex').slice(0, 6)}>`

/** Replaces secrets with placeholders. Within a run, equal secrets get equal placeholders, so a diff shows a change. */
export const redact = (text: string): string =>
  PATTERNS.reduce(
    (rest, pattern) => rest.replace(pattern, (_, before, secret) => before + placeholder(secret)),
    text,
  )

import { createDecipheriv, pbkdf2Sync, randomBytes } from 'node:crypto'
import type { Session } from './session.ts'

// A read can return a snapshot, a private key, or a settings file with a password. sudo's I/O log must not get them.

/** Each script has its own key, which reaches the host through standard input. Scripts that show their output stay as they are. */
const encrypted =
  (run: Session['run']): Session['run'] =>
  async script => {
    if (script.onOutput) return run(script)
    const password = randomBytes(32).toString('hex')
    const derived = pbkdf2Sync(password, '', 1, 48, 'sha256')
    const cipher = createDecipheriv('aes-256-ctr', derived.subarray(0, 32), derived.subarray(32))
    const { stdout } = script
    const result = await run({
      ...script,
      stdout: stdout && (bytes => stdout(cipher.update(bytes))),
      // With || after the pipeline, the shell would ignore the script's set -e.
      text: `printf %s ${password} >"$SESSION/output-key" || exit
{ (
${script.text}
); printf %s $? >"$SESSION/exit-code"; } |
  openssl enc -aes-256-ctr -pbkdf2 -iter 1 -md sha256 -nosalt -pass "file:$SESSION/output-key" ${stdout ? '' : '-base64'}
[ $? = 0 ] || exit 1
exit "$(cat "$SESSION/exit-code")"`,
    })
    return { ...result, stdout: cipher.update(Buffer.from(result.stdout, 'base64')).toString() }
  }

/** Encrypts the output of reads if sudo logs it. `sudoLogs.output` stays set if the host has no working openssl, or sudo also logs the keys. */
export const withEncryptedReads = async (session: Session): Promise<Session> => {
  if (!session.sudoLogs?.output || session.sudoLogs.input) return session
  const run = encrypted(session.run)
  const trial = await run({ text: 'printf works', deadline: 10 })
  return trial.stdout === 'works' ? { ...session, run, sudoLogs: { input: false, output: false } } : session
}

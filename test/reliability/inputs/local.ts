import { chmodSync, existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { delimiter, join } from 'node:path'
import { EXIT } from '../../../lib/errors/exit-codes.ts'
import type { Passed } from '../case.ts'
import { runToEnd } from '../run.ts'
import { exitOf, type Local } from './entry.ts'
import { complaintsAbout, sentenceOf, wordsOf } from './output.ts'

/** A fake `ssh` that writes a marker file. */
const markingSsh = (folder: string): { path: string; mark: string } => {
  const [path, mark] = [join(folder, 'bin'), join(folder, 'contacted')]
  mkdirSync(path)
  writeFileSync(join(path, 'ssh'), `#!/bin/sh\necho "$@" >>'${mark}'\nexit 255\n`)
  chmodSync(join(path, 'ssh'), 0o755)
  return { path, mark }
}

/** Tests an input without hosts. @throws Error with all mismatches */
export const tryLocal = async (entry: Local): Promise<Passed> => {
  const folder = mkdtempSync(join(tmpdir(), 'input-'))
  try {
    const { path, mark } = markingSsh(folder)
    if (entry.inventory !== undefined)
      writeFileSync(join(folder, 'hosts.yaml'), entry.inventory, { mode: 0o600 })
    await entry.arrange?.(folder)
    const ended = await runToEnd(entry.book ?? 'all', 'hosts.yaml', entry.flags, {
      cwd: folder,
      env: { ...entry.env, PATH: `${path}${delimiter}${process.env['PATH']}` },
    })
    const words = wordsOf(ended)
    const says = exitOf(entry) === 2 ? [...entry.says, 'o host was contacted'] : entry.says
    // A valid input gets as far as the fake ssh, which fails.
    const connects = exitOf(entry) === 0
    const exit = connects ? EXIT.unreachable : exitOf(entry)
    const complaints = complaintsAbout({ exit: ended.exit, words }, { exit, says })
    if (existsSync(mark) !== connects) complaints.push(`${connects ? 'no' : 'a'} host was contacted`)
    if (complaints.length) throw new Error(`${complaints.join('; ')}. It said:\n${words.slice(0, 2000)}`)
    return { exit: exitOf(entry), said: entry.says.length ? sentenceOf(words, entry.says) : undefined }
  } finally {
    rmSync(folder, { recursive: true })
  }
}

import { mkdtempSync, readFileSync, writeFileSync } from 'node:fs'
import { diskOf } from '../../lab/disk.ts'
import { keyFiles } from '../../lab/keys.ts'
import { existing } from '../../lab/state.ts'
import { adviceText } from '../../simulation/advice.ts'
import type { Case } from '../case.ts'
import { program } from '../lab.ts'
import type { RunResult } from '../run.ts'
import { expectExit, type Fixture, inventoryIn } from './fixture.ts'
import { filesBelow } from './secret-scan.ts'

/** The modification times of managed files on all hosts. */
const touched = ({ lab }: Fixture): string => {
  const places = existing(lab.name).hosts.flatMap(({ name }) =>
    ['etc', 'opt', 'var/lib/etcd'].map(path => `${diskOf(lab.name, name).place}/changes/${path}`),
  )
  const files = places.flatMap(place => [...filesBelow(place)])
  if (!files.length) throw new Error('there is nothing on the hosts to compare')
  return files
    .filter(([path]) => !path.includes('/member/'))
    .map(([path, { ctimeMs }]) => `${path} ${ctimeMs}`)
    .join('\n')
}

/** Runs with another known_hosts, and returns the error. The run must exit with 3 and change nothing. */
const stranger = async (fixture: Fixture, known: (text: string) => string) => {
  const folder = mkdtempSync(`${fixture.folder}/known-`)
  const path = `${folder}/known_hosts`
  writeFileSync(path, known(readFileSync(keyFiles(fixture.lab.name).knownHosts, 'utf8')))
  const inventory = inventoryIn(folder, fixture.lab, '', path)
  const before = touched(fixture)
  const ended = expectExit(await fixture.run('all', ['--yes'], { inventory }), 3)
  if (touched(fixture) !== before) throw new Error('hosts were touched all the same')
  return { path, ...errorOf(ended) }
}

const errorOf = ({ events }: RunResult) => {
  const error = events.find(event => event.event === 'error')
  if (error?.event !== 'error') throw new Error('the run reported no error')
  if (events.some(event => event.event === 'mutation')) throw new Error('the run changed something')
  const { because = '', output = '', next } = error.details
  return { message: error.message, because, output, next: adviceText(next) }
}

const fingerprint = async (publicKey: string): Promise<string> =>
  (await program('ssh-keygen', ['-lf', publicKey])).split(' ')[1]!

/** Changed and unknown host keys. */
export const hostKeyCases = (fixture: Fixture): Case[] => [
  {
    part: 'security',
    id: 'S10',
    title: 'A host whose key has changed stops the run, which prints both fingerprints',
    run: async () => {
      const other = `${mkdtempSync(`${fixture.folder}/key-`)}/key`
      await program('ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-f', other])
      const key = readFileSync(`${other}.pub`, 'utf8').split(' ')[1]!
      // Give the second host another key.
      const told = await stranger(fixture, text =>
        text
          .split('\n')
          .map((line, at) => (at === 1 ? line.replace(/\S+$/, key) : line))
          .join('\n'),
      )
      const shown = await fingerprint(`${keyFiles(fixture.lab.name).hostKey('etcd2')}.pub`)
      for (const part of [await fingerprint(`${other}.pub`), shown, `${told.path}:2`])
        if (!told.output.includes(part)) throw new Error(`${part} is not in: ${told.output}`)
      if (!told.next.includes('ssh-keygen -R')) throw new Error(`nothing to type: ${told.next}`)
      return { exit: 3, said: `${told.message}: ${told.because}` }
    },
  },
  {
    part: 'security',
    id: 'S11',
    title: 'A host whose key is not known stops the run, which prints how to add the key',
    run: async () => {
      const told = await stranger(fixture, text => text.replace(/^.*\n/, ''))
      if (!/fingerprint matches:\nssh .*UserKnownHostsFile=/.test(told.next))
        throw new Error(`nothing to type: ${told.next}`)
      return { exit: 3, said: `${told.message}: ${told.because}` }
    },
  },
]

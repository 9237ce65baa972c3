import { existsSync } from 'node:fs'
import { mkdir, writeFile } from 'node:fs/promises'
import { $, sleep } from 'zx'
import { failed } from '../../lib/errors/problem.ts'
import { labPaths, ROOT } from './paths.ts'
import { running, startDetached, stopNow } from './process.ts'
import type { Lab } from './state.ts'

// Not every kernel has netem. So a slow link is a pair of tap devices, and wirefilter(1) copies the packets between them.

const directoryOf = ({ name }: Lab, link: string) => `${labPaths(name).directory}/links/${link}`

export const installWirefilter = () => $`sh ${ROOT}test/lab/bootstrap.sh vde-wirefilter`

/** Creates two connected interfaces, like a veth pair. They exist until `stopSlowLink`. @throws Problem exit 1 */
export const startSlowLink = async (lab: Lab, link: string, peer: string): Promise<void> => {
  const directory = directoryOf(lab, link)
  const record = `${directory}/process.json`
  await mkdir(directory, { recursive: true })
  // wirefilter splits -v at the first colon, so it must read the first URL from a file.
  await writeFile(`${directory}/url`, `tap://${link}\n`)
  // A round trip passes the links of two hosts, in both directions. wirefilter counts whole milliseconds.
  const delay = Math.ceil(lab.settings.roundTrip / 4)
  // wirefilter exits at the end of its input. A FIFO that is also open for writing has no end.
  const script = `cd "$1" && rm -f input && mkfifo input && exec wirefilter -v ./url:tap://${peer} -d ${delay} <>input`
  startDetached(record, `${directory}/log`, ['sh', '-c', script, 'sh', directory])

  const deadline = Date.now() + 20_000
  while (![link, peer].every(name => existsSync(`/sys/class/net/${name}`))) {
    if (!running(record) || Date.now() > deadline)
      throw failed(`wirefilter did not create the link ${link}.`, { next: `cat ${directory}/log` })
    await sleep(20)
  }
}

/** Does nothing if the link is missing, or is a veth pair. */
export const stopSlowLink = (lab: Lab, link: string): Promise<void> =>
  stopNow(`${directoryOf(lab, link)}/process.json`)

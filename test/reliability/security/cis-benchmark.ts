import type { Case } from '../case.ts'
import { asRoot, expectExit, type Fixture } from './fixture.ts'

/** Manual changes, each with the CIS item that status must report. */
const SPOILT: [host: string, item: string, command: string][] = [
  ['etcd1', '1.1.11', 'chmod 755 /var/lib/etcd/etcd1.etcd'],
  ['etcd2', '1.1.21', 'chmod 644 /etc/etcd/ssl/peer/tls.key'],
  ['etcd3', '1.1.20', 'chmod 666 /etc/etcd/ssl/client-ca.crt'],
  ['etcd3', '2.2', "sed -i '0,/client-cert-auth: true/s//client-cert-auth: false/' /etc/etcd/etcd.yaml"],
  ['lb1', '1.1.21', 'chown haproxy /etc/haproxy/etcd/check/tls.pem'],
]

/** The items that `status` reports, as `HOST ITEM`. */
const reportedItems = async (fixture: Fixture, exit = 0): Promise<string[]> => {
  const { events } = expectExit(await fixture.run('status'), exit)
  return events.flatMap(event =>
    event.event === 'status'
      ? event.findings.flatMap(({ kind, host }) =>
          kind.startsWith('cis-') ? `${host} ${kind.slice(4)}` : [],
        )
      : [],
  )
}

const expect = (found: string[], expected: string[]): void => {
  if (found.sort().join() !== expected.sort().join())
    throw new Error(
      `reported: ${found.join(', ') || 'nothing'}; expected: ${expected.join(', ') || 'nothing'}`,
    )
}

/** Tests the CIS checks on new hosts and on weakened hosts. */
export const benchmarkCases = (fixture: Fixture): Case[] => [atRest(fixture), spoilt(fixture)]

const atRest = (fixture: Fixture): Case => ({
  part: 'security',
  id: 'S8',
  title: 'A new cluster passes the CIS benchmark items for etcd',
  run: async () => {
    expect(await reportedItems(fixture), [])
    return undefined
  },
})

const spoilt = (fixture: Fixture): Case => ({
  part: 'security',
  id: 'S9',
  title: 'Each manually weakened setting is reported, and the next run repairs it',
  run: async () => {
    for (const [host, , command] of SPOILT) await asRoot(fixture.lab, host, 'sh', '-c', command)
    try {
      expect(
        await reportedItems(fixture, 1),
        SPOILT.map(([host, item]) => `${host} ${item}`),
      )
    } finally {
      expectExit(await fixture.run('all', ['--yes']), 0)
    }
    expect(await reportedItems(fixture), [])
    return undefined
  },
})

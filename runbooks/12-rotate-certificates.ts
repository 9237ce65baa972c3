import { isWhole } from '../lib/etcd/ownership.ts'
import { restartCutOff } from '../lib/etcd/rolling-restart.ts'
import { hasEnded, KINDS } from '../lib/pki/authority.ts'
import { certificatesOf } from '../lib/pki/installed.ts'
import {
  dropOld,
  finishRefusal,
  isBeingReplaced,
  isUnderWay,
  kindsAsked,
  makeNext,
  useNext,
  whoNeedsOld,
} from '../lib/pki/rotation.ts'
import { hasEndedCa, trustedCas } from '../lib/pki/trusted-cas.ts'
import { type Context, check, ensure, runbook, step, tell } from '../lib/run/runbook.ts'
import pki from './05-pki.ts'
import haproxy from './07-haproxy.ts'

/** New authorities come in before 05 brings their certificates. */
const first = ({ cluster, hosts, members, options }: Context) => {
  const began = new Date()
  const asked = kindsAsked(cluster, options.own.get('ca'))
  /** Where a run was killed, this one goes on with the authority that is there, and makes no other. */
  let due: typeof asked | undefined
  return [
    check('Check that no restore is under way', [cluster], isWhole),
    {
      ...check('Check that clients are ready for --finish', [cluster], () =>
        options.own.has('finish') && !options.own.has('clients-updated')
          ? finishRefusal(cluster, asked)
          : undefined,
      ),
      first: true,
    },
    step('Make new authorities beside the old ones', () => {
      due ??= asked.filter(kind => !isUnderWay(cluster, kind))
      return makeNext(cluster, due, began)
    }),
    step('Let them issue certificates once every host trusts them', () => useNext(cluster)),
    ensure('Bring new certificates where an authority has ended', hosts, host =>
      hasEndedCa(host) ? [...trustedCas(host, { keep: true }), ...certificatesOf(host)] : [],
    ),
    step('Restart members that could not join alone', () => restartCutOff(members), members),
  ]
}

export default runbook(import.meta, {
  title: 'Rotate certificates',
  about: `
Renews every certificate on the hosts now, with a new key each; nothing restarts, since etcd reads them at the next
handshake. 05-pki does that by itself when a third of their life is left; this is for a key that somebody may have seen.

--ca replaces the authorities themselves, both, or the client's or the peers' alone, while clients write. The new one
first comes in beside the old one, which costs a restart of each member, one at a time; then every certificate on the
hosts is issued from it. Clients that know only the old one are served all the same, because the old one vouches for the
new. Who may still need the old one is shown: certificates that were handed out, and whoever is connected. Take days or
weeks to give them new ones. Then --finish gives the old one up: members restart once more, and refuse it. If nobody is
left, and for peers always, that is done in the same run.

Restart each client after you copy its new files: kube-apiserver reads its CA file only at startup. While clients may need
the old CA, --finish is refused without --clients-updated, even with --yes. docs/clients.md has the steps.

What has ended already comes back by the same command. Certificates alone need no restart. After an authority has ended,
no member could join the others alone, so a majority restarts at once; don't restart any by hand before.

Where it was killed, the same command goes on.`,
  wholeCluster: true,
  takes: ['allow-downtime', 'pki-passphrase-fd'],
  options: {
    finish: 'remove the old client CA',
    'clients-updated': 'confirm for --finish that every client has the new files and was restarted',
    'ca [client|peer]': 'replace the authorities, both unless one is named',
  },
  examples: [
    'zx runbooks/12-rotate-certificates.ts',
    'zx runbooks/12-rotate-certificates.ts --ca',
    'zx runbooks/12-rotate-certificates.ts --finish --clients-updated   # after clients restarted with new files',
  ],
  next: ['zx runbooks/status.ts'],
  before: (cluster, { own }) => {
    const isAboutCas = kindsAsked(cluster, own.get('ca')).length > 0 || own.has('finish')
    const isUnderWay = isAboutCas || KINDS.some(kind => isBeingReplaced(cluster, kind))
    if (!isUnderWay || KINDS.some(kind => hasEnded(cluster, kind, new Date())))
      cluster.pki = { ...cluster.pki, renewBefore: new Date() }
  },
  chain: own => [{ ...own, steps: first }, pki, own, haproxy],
  steps: ({ cluster, options }) => [
    step('Give up old authorities that nobody needs', () =>
      dropOld(cluster, options.own.has('finish') && options.own.has('clients-updated')),
    ),
    tell('Show who may still need the old client CA', () => whoNeedsOld(cluster)),
  ],
})

import type { TlsPhase } from '../config/etcd-yaml.ts'
import { type Member, tlsPhaseFor } from './state.ts'

/** The phase that the runbooks gave the member. A migration also advertises its http URLs, and an edit does not. */
export const intendedPhase = (member: Member): TlsPhase =>
  member.tlsPhase === '2-peer-tls' && !member.settings?.['advertise-client-urls']?.includes('http:')
    ? 'tls'
    : tlsPhaseFor(member, !Object.values(member.settings ?? {}).some(value => value.includes('https:')))

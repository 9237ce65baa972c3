import { lastLinesOf } from '../../../lib/ssh/last-lines.ts'
import type { Host } from '../../../lib/steps/host.ts'
import { sh } from '../../../lib/steps/script.ts'
import { linesOf } from '../../../lib/util/text.ts'
import { readEndpointStatus, readMemberList } from './etcdctl-json.ts'
import { clientUrl } from './member-list.ts'
import { wrongAnswerIn } from './member-status.ts'

/**
 * Queries a member's client port with etcdctl. It is slower than `member.status`, but also works without a leader.
 * `healthy` means that a linearizable read works. A member that does not answer has only an `error`.
 * An invalid status has a `wrongAnswer`.
 */
export const queryEndpoint = async (host: Host) => {
  const output = await host.output(sh`query_endpoint ${clientUrl(host)}`)
  const [scheme, ...lines] = linesOf(output)
  if (scheme !== 'http' && scheme !== 'https') {
    // etcdctl prints an empty result after its errors.
    const errors = lines.filter(line => line !== '[]' && line !== 'null')
    return { error: lastLinesOf(errors.join('\n'), 3) || undefined }
  }
  const status = readEndpointStatus(output)
  const wrongAnswer = status
    ? wrongAnswerIn(status.version, status.memberId)
    : 'etcdctl prints an invalid status'
  if (wrongAnswer) return { scheme, wrongAnswer }
  const members = readMemberList(output)?.members
  const reported = lines.find(line => line.includes('"health":'))?.includes('"health":true')
  const healthy = reported ?? (status!.leaderId !== '0' ? members !== undefined : undefined)
  return { scheme, status, members, healthy }
}

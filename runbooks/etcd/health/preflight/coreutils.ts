import { type Problem, refused } from '../../../../lib/errors/problem.ts'
import { onHost } from '../../../../lib/ssh/arguments.ts'
import type { Host } from '../../../../lib/steps/host.ts'
import { linesOf } from '../../../../lib/util/text.ts'

const FAULTS = {
  install: '`install -T` cannot write a file',
  timeout: '`timeout -k` does not report a timeout',
}

/** Tries the options that some implementations of the coreutils lack. The refusal has exit code 5. */
export const brokenCoreutils = async (host: Host): Promise<Problem | undefined> => {
  const broken = linesOf(await host.output('broken_tools'))
  const faults = Object.entries(FAULTS).filter(([tool]) => broken.includes(tool))
  if (!faults[0]) return
  return refused(`The runbooks cannot use the coreutils of ${host.name}`, {
    because: faults.map(([, fault]) => fault).join(', and '),
    next: [
      'switch to GNU coreutils, or to Rust coreutils 0.12 or newer. To see the current version:',
      onHost(host, `${faults[0][0]} --version`),
    ],
  })
}

import { type Problem, refused } from '../../../lib/errors/problem.ts'

/**
 * A managed member has no v2 API, and a snapshot has no v2 keys. `answer` is the first v2 key of the unmanaged member,
 * or `none`, or an error. `settings` is the place where that member has enable-v2.
 */
export const v2ApiInUse = (
  name: string,
  answer: string | undefined,
  settings: string,
): Problem | undefined => {
  if (answer === 'none') return
  const hasKeys = answer?.startsWith('/')
  return refused(hasKeys ? `${name} has keys in the v2 API` : `Cannot read the v2 API of ${name}`, {
    because: `managed members do not serve that API, and backups do not contain its keys. The answer was: ${answer || 'empty'}`,
    next: [
      !hasKeys && 'Fix that error, and run the same command again. Or, if the v2 API is on:',
      'Move all clients to the v3 API. For Patroni: pause it, change etcd: to etcd3: in its settings, restart it, and resume it.',
      "Use the name of Patroni's unit, such as Debian's patroni@15-main. A wrong name may print no error.",
      `Then remove enable-v2 from ${settings}, and restart one member at a time.`,
      'See “The v2 API” in docs/coming-from.md.',
    ],
  })
}

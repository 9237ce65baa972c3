import { HEARTBEAT } from './arguments.ts'

const sessions = new Set<() => void>()

/** Calls `ping` at each heartbeat. Returns the function that stops that. */
export const startHeartbeat = (ping: () => void): (() => void) => {
  let last = performance.now()
  const beat = () => {
    last = performance.now()
    ping()
  }
  const beatIfDue = () => void (performance.now() - last > HEARTBEAT.every * 1000 && beat())
  const timer = setInterval(beat, HEARTBEAT.every * 1000).unref()
  sessions.add(beatIfDue)
  return () => {
    clearInterval(timer)
    sessions.delete(beatIfDue)
  }
}

/** Call this in a loop that can take seconds. No timer runs meanwhile, so the hosts would end their sessions. */
export const keepSessionsAlive = (): void => {
  for (const beatIfDue of sessions) beatIfDue()
}

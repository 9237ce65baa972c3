import { type Advice, distinct } from '../../../../../lib/errors/advice.ts'
import { command } from '../../../../../lib/util/quote.ts'

// The commands that a run prints for Patroni's nodes. Each takes the prefixes of the clusters, such as /service/main/.

/** A client can make up any number of Patroni clusters. */
export const MAX_COMMANDS = 20

/**
 * Debian's pg_createconfig_patroni uses VERSION-CLUSTER as the scope, and as the name of the unit and of the settings.
 * Debian also has an idle patroni.service, so `systemctl restart patroni` does nothing there, and exits with 0.
 */
const debianName = (prefix: string) => /\/(\d\d?(?:\.\d)?-[\w.-]+)\/$/.exec(prefix)?.[1]

const forEach = (prefixes: string[], line: (debianName?: string) => string): Advice =>
  distinct((prefixes.length ? prefixes : ['']).map(prefix => command(line(debianName(prefix))))).slice(
    0,
    MAX_COMMANDS,
  )

/** Starts, stops or restarts Patroni. */
export const systemctl = (verb: string, prefixes: string[]): Advice =>
  forEach(prefixes, name => `systemctl ${verb} patroni${name ? `@${name}` : ''}`)

/** `wrapper` is a command that runs patronictl, such as timeout. */
export const patronictl = (words: string, prefixes: string[], wrapper = ''): Advice =>
  forEach(prefixes, name =>
    `${wrapper} patronictl ${name ? `-c /etc/patroni/${name}.yml ` : ''}${words}`.trim(),
  )

/** Belongs to each advice that starts, stops or restarts Patroni. */
export const OTHER_UNIT = "If Patroni's unit has another name, use that name."

/** Without the keys, the scope is unknown, so the command covers both forms of the unit's name. */
export const stopPatroni = (prefixes: string[]): Advice => [
  prefixes.length ? systemctl('stop', prefixes) : command("systemctl stop patroni 'patroni@*'"),
  'Check that its unit stopped:',
  command("systemctl list-units 'patroni*' --no-pager"),
]

/** They read their settings only at startup, and keep running while etcd refuses them. */
export const RESTART_VIP_MANAGER = command("systemctl restart 'vip-manager*' 'confd*'")

export const pauseAdvice = (prefixes: string[]): Advice => [
  `PostgreSQL stays writable during the pause, but has no automatic failover. On a node of ${prefixes.join(', and of ')}:`,
  patronictl('pause --wait', prefixes),
]

/** An earlier resume can promote a second primary. */
export const endPause = (prefixes: string[]): Advice => [
  'When the maintenance has ended, and patronictl list shows every node and a leader:',
  patronictl('resume --wait', prefixes),
]

/** For a refusal: pause, repeat the run, and resume. */
export const repeatInPause = (prefixes: string[]): Advice => [
  pauseAdvice(prefixes),
  'Then run the same command again.',
  endPause(prefixes),
]

import { type Flags, type SettingsInput, wantedSettings } from './etcd-yaml.ts'
import { flagsOf } from './formats.ts'

// Settings that the inventory cannot have, and that an edit on the host can add.

/** A harmful setting. `effect` follows “etcd”. `right` replaces the value. Without it, the key must go. */
export type Harm = { key: string; effect: string; right?: string }

/** The spellings of true in a flag (Go, strconv.ParseBool) and in etcd's file (YAML 1.1). */
export const isOn = (value = ''): boolean => /^(1|t|true|y|yes|on)$/i.test(value)

const LOSES_DATA: Record<string, string> = {
  'force-new-cluster': 'removes all other members at each start, and loses the writes that it has missed',
  'unsafe-no-fsync': 'loses acknowledged writes when its machine stops',
}

/** The settings that can lose data among these words, in any spelling. */
export const dataLosingIn = (text: string): string[] =>
  [...Object.keys(LOSES_DATA), 'strict-reconfig-check'].filter(key =>
    text.toLowerCase().replaceAll('_', '-').includes(key),
  )

/** etcd also accepts other upper and lower case in its file. */
export const dataLosses = (settings: Flags): Harm[] => [
  ...Object.entries(settings).flatMap(([spelling, value]) => {
    const key = spelling.toLowerCase()
    return Object.hasOwn(LOSES_DATA, key) && isOn(value) ? { key, effect: LOSES_DATA[key]! } : []
  }),
  ...(isOn(settings['strict-reconfig-check'] ?? 'true')
    ? []
    : [
        {
          key: 'strict-reconfig-check',
          effect: 'accepts a change of members that costs quorum',
          right: 'true',
        },
      ]),
]

/** Settings with which etcd opens another database or write-ahead log than the inventory has. */
export const otherDirectories = (settings: Flags, input: SettingsInput): Harm[] => {
  const wanted = flagsOf(wantedSettings(input))
  return ['data-dir', 'wal-dir']
    .filter(key => (settings[key]?.replace(/\/$/, '') || undefined) !== wanted[key])
    .map(key => ({ key, effect: 'does not use the data that the inventory names', right: wanted[key] }))
}

const ACCESS = ['cert-file', 'key-file', 'trusted-ca-file', 'client-cert-auth']
const ACCESS_KEYS = [...ACCESS, ...ACCESS.map(key => `peer-${key}`), 'client-crl-file']
const OPENING_SWITCHES = ['auto-tls', 'peer-auto-tls']

/** Settings with which etcd accepts a client or a peer that it must refuse in `input.phase`. */
export const openings = (settings: Flags, input: SettingsInput): Harm[] => {
  if (input.phase === 'plain') return []
  const wanted = flagsOf(wantedSettings(input))
  const harm = (key: string, right?: string) => ({
    key,
    effect: 'accepts clients that it must refuse',
    right,
  })
  const isRight = (key: string) =>
    wanted[key] === 'true' ? isOn(settings[key]) : settings[key] === wanted[key]
  const withoutTls = (key: string) => {
    const urls = settings[key]?.split(',') ?? []
    const secure = urls.filter(url => url.startsWith('https:'))
    if (wanted[key]!.includes('http:') || (urls.length && secure.length === urls.length)) return []
    // The member can have another address or port than the inventory.
    return harm(key, secure.join() || urls.join().replaceAll('http:', 'https:') || wanted[key])
  }
  return [
    ...ACCESS_KEYS.filter(key => !isRight(key)).map(key => harm(key, wanted[key])),
    ...(settings['peer-crl-file'] ? [] : [harm('peer-crl-file', wanted['peer-crl-file'])]),
    ...OPENING_SWITCHES.filter(key => isOn(settings[key])).map(key => harm(key)),
    ...['listen-client-urls', 'listen-peer-urls'].flatMap(withoutTls),
    ...(settings['listen-client-http-urls'] ? [harm('listen-client-http-urls')] : []),
    ...(isOn(settings['enable-v2']) ? [harm('enable-v2')] : []),
  ]
}

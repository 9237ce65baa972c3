import { chmodSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { dirname } from 'node:path'
import { CACHE, ROOT } from '../lab/paths.ts'

/** The settings of the tests themselves. */
const SETTINGS = /^(ETCD_RUNBOOKS_\w+|KILL_AT|COUNT_KILLS|KEEP_LAB|UPDATE)$/
/** The lab needs these to download packages. */
const NETWORK = /^((https?|no)_proxy|SSL_CERT_(FILE|DIR)|CURL_CA_BUNDLE|NODE_EXTRA_CA_CERTS)$/i

const SYSTEM_PATH = '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin'

/**
 * Gives this process and its children the same variables and umask on every machine, and an empty home directory.
 * No test then depends on the caller's shell files, locale, or configuration of git and ssh.
 */
export const useCleanEnvironment = (): void => {
  process.umask(0o022)
  // The path must be short enough for ssh's sockets, and open to tests that run as another user.
  const home = mkdtempSync('/tmp/home-')
  chmodSync(home, 0o755)
  process.once('exit', () => rmSync(home, { recursive: true, force: true }))
  mkdirSync(`${home}/.ssh`, { mode: 0o700 })
  mkdirSync(`${home}/bin`)
  // ssh finds ~/.ssh/config without HOME. A later -F still wins.
  writeFileSync(`${home}/bin/ssh`, '#!/bin/sh\nexec /usr/bin/ssh -F /dev/null "$@"\n', { mode: 0o755 })

  for (const name of Object.keys(process.env))
    if (!SETTINGS.test(name) && !NETWORK.test(name)) delete process.env[name]
  Object.assign(process.env, {
    HOME: home,
    PATH: `${home}/bin:${ROOT}node_modules/.bin:${dirname(process.execPath)}:${SYSTEM_PATH}`,
    LANG: 'C.UTF-8',
    TZ: 'UTC',
    TERM: 'xterm',
    SHELL: '/bin/bash',
    // A top-level bash reads /etc/bash.bashrc if its input is a socket, and Node's pipes are sockets.
    SHLVL: '1',
    GIT_CONFIG_NOSYSTEM: '1',
    npm_config_update_notifier: 'false',
    ETCD_RUNBOOKS_CACHE: CACHE,
  })
}

import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { $ } from 'zx'
import { failed } from '../../lib/errors/problem.ts'
import { findArchive, sourceLine } from './sources.ts'

const DEBIAN = { uri: 'http://deb.debian.org/debian', trusted: false }

/**
 * The sources.list line for a Debian suite. On Debian it uses this machine's own archive, so local mirrors work.
 * The archive of another distribution, such as Ubuntu, has no Debian suites.
 */
export const sourceOf = (suite: string, osRelease = readFileSync('/etc/os-release', 'utf8')): string => {
  const ownSuite = osRelease.match(/^VERSION_CODENAME="?([^"\n]+)/m)?.[1] ?? 'stable'
  const archive = /^ID="?debian"?$/m.test(osRelease) ? findArchive(aptSources(), ownSuite) : DEBIAN
  if (archive) return sourceLine(archive, suite)
  throw failed(`This machine's apt sources have no entry for ${ownSuite} main.`, {
    because: 'the lab uses the package sources of this machine',
    next: 'add Debian’s archive to /etc/apt/sources.list, then run the same command again',
  })
}

/** apt options that keep another suite's lists and packages away from the machine's own. */
export const privateApt = async (suite: string, directory: string): Promise<string[]> => {
  mkdirSync(`${directory}/lists/partial`, { recursive: true })
  mkdirSync(`${directory}/cache/archives/partial`, { recursive: true })
  writeFileSync(`${directory}/sources.list`, `${sourceOf(suite)}\n`)
  const options = Object.entries({
    'Dir::Etc::SourceList': `${directory}/sources.list`,
    'Dir::Etc::SourceParts': '/dev/null',
    'Dir::State::Lists': `${directory}/lists`,
    'Dir::Cache': `${directory}/cache`,
    'APT::Sandbox::User': 'root',
    'Acquire::Languages': 'none',
    'Acquire::Retries': '3',
  }).flatMap(([key, value]) => ['-o', `${key}=${value}`])
  await $`apt-get ${options} -qq update`
  return options
}

const aptSources = (): { name: string; text: string }[] => {
  const parts = '/etc/apt/sources.list.d'
  const names = ['/etc/apt/sources.list', ...entries(parts).map(name => `${parts}/${name}`)]
  return names
    .filter(name => /\.(list|sources)$/.test(name))
    .flatMap(name => {
      try {
        return [{ name, text: readFileSync(name, 'utf8') }]
      } catch {
        return []
      }
    })
}

const entries = (directory: string): string[] => {
  try {
    return readdirSync(directory).sort()
  } catch {
    return []
  }
}

import { mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { $, chalk } from 'zx'
import { wordsAfter } from '../../lib/cli/argv.ts'
import { limiter } from '../../lib/util/functions.ts'
import { checkVersion, compareVersions, DEFAULT_VERSION } from '../../runbooks/etcd/inventory/releases.ts'
import { withMade } from '../docs/generated-section.ts'
import { versionsAtHand } from '../lab/releases.ts'
import { IMAGES, type Image } from '../lab/settings.ts'
import { type Result, runBats, textOf } from '../runner/bats.ts'
import { asked, LIST, parseOptions, select } from '../runner/command-line.ts'
import { useCleanEnvironment } from '../runner/environment.ts'
import { commitTried } from '../runner/tested-commit.ts'
import { cellsOf, matrixTable, merged, type Row, rowsIn } from './page.ts'

const HELP = `Tests each available etcd version on Debian 12, and one version on each other release. Updates test/matrix/README.md.

  npm run matrix                        run all tests, about 25 minutes on an idle machine
  npm run matrix -- --only 3.4.23       test one version on all releases (repeatable), and keep the other results
  npm run matrix -- --image trixie      test one Debian release
  npm run matrix -- --what restore      run one file of test/matrix
  KEEP_LAB=1 npm run matrix -- …        keep the labs for debugging

Versions: Debian's own (3.4.23, 3.5.16, and sid's if it runs), and every official archive in test/lab/mirror.
Debian 11 cannot run Debian's builds. With micromamba installed, it gets conda-forge's 3.4.16.`

const root = new URL('../..', import.meta.url).pathname
const page = `${root}test/matrix/README.md`
const BEGIN = '<!-- Made from the results of the tests by `npm run matrix`. -->'
const results = `${root}test/results/matrix`
const DEBIAN: Record<Image, string> = { bullseye: '11', bookworm: '12', trixie: '13', testing: 'testing' }
const FILES = ['fresh', 'migration', 'restore', 'one-ca'] as const
const started = performance.now()

$.verbose = false
$.nothrow = true
$.cwd = root

const chosen = <T extends string>(all: readonly T[], wanted?: string[]) =>
  asked(HELP, () => select(all, wanted))

const tell = (name: string, { passed, failed, output, notes }: Result) => {
  const mark = failed ? chalk.red('✗') : chalk.green('✓')
  const counts = `${passed} passed${failed ? `, ${failed} failed` : ''}`
  console.log(`${mark} ${name.padEnd(44)}${counts}   ${Math.round((performance.now() - started) / 1000)} s`)
  for (const line of [...notes.map(note => `  ${note}`), ...(failed ? [output] : [])]) console.log(line)
}

/** One file of tests for one version on one image. */
const cell = async (version: string, image: Image, file: string) => {
  const report = `${results}/${version}-${image}-${file}.xml`
  const result = await runBats(`test/matrix/${file}.bats`, report, {
    MATRIX_VERSION: version,
    MATRIX_IMAGE: image,
  })
  tell(`${version} on Debian ${DEBIAN[image]}, ${file}`, result)
  return { ...result, cells: cellsOf(result.tests, result.notes) }
}

const options = { only: LIST, image: LIST, what: LIST }
useCleanEnvironment()
const given = asked(HELP, () => parseOptions('matrix', wordsAfter(import.meta.url), options))
const { only, image: images, what } = given
const wanted = chosen(IMAGES, images)
const runnable = await Promise.all(wanted.map(versionsAtHand))
const onBookworm = await versionsAtHand('bookworm')
const versions = chosen([...new Set(runnable.flat())], only).filter(version => {
  const { refuse } = checkVersion(version)
  if (refuse) console.log(`${version} is left out: ${refuse}`)
  return !refuse
})
const files = chosen(FILES, what)
rmSync(results, { recursive: true, force: true })
mkdirSync(results, { recursive: true })

// More labs than cores only slow each other down.
const turn = limiter(Math.max(1, Math.floor(availableParallelism() / 2) + 1))
const on = `${new Date().toISOString().slice(0, 10)} ${await commitTried()}`
/** Debian 12 gets every version. Another release gets those that Debian 12 lacks, and the nearest to the default. */
const isPlanned = (version: string, image: Image) =>
  image === 'bookworm' ||
  !onBookworm.includes(version) ||
  version === onBookworm.findLast(one => compareVersions(one, DEFAULT_VERSION) <= 0)
const tried = await Promise.all(
  versions.flatMap(version =>
    wanted
      .filter((image, at) => runnable[at]!.includes(version) && (only || isPlanned(version, image)))
      .map(async image => {
        const cells = await Promise.all(files.map(file => turn(() => cell(version, image, file))))
        const row: Row = {
          version,
          debian: DEBIAN[image],
          on,
          cells: Object.assign({}, ...cells.map(({ cells }) => cells)),
        }
        return { row, results: cells }
      }),
  ),
)
const rows = tried.map(({ row }) => row)
// A full run replaces all earlier results.
const table = matrixTable(merged(only || images || what ? rowsIn(textOf(page)) : [], rows))
writeFileSync(
  page,
  withMade(textOf(page), BEGIN, `${table}\n`, 'test/matrix/README.md has no markers for its table'),
)
const sum = (of: 'passed' | 'failed') =>
  tried.flatMap(({ results }) => results).reduce((total, result) => total + result[of], 0)
console.log(`\nThe table: test/matrix/README.md\n${sum('passed')} passed, ${sum('failed')} failed`)
process.exitCode = sum('failed') || !sum('passed') ? 1 : 0

#!/usr/bin/env node
// Starts zx, and compiles a TypeScript file.
// Lists the runbooks if the script is missing. Refuses options that would not reach the script.
// An old Node must reach the version check. So this file has an extension, and the two commands are links to it. npm packs no links.
const { existsSync, readFileSync } = await import('node:fs')
const { relative } = await import('node:path')
const { MODULE_FOLDERS, PROJECT, ROOT: root } = await import('./locations.js')

const packageIn = folder => JSON.parse(readFileSync(`${folder}/package.json`, 'utf8'))
const stop = message => {
  console.error(message)
  process.exit(2)
}

if (Number.parseInt(process.versions.node, 10) < 26)
  stop(
    `Node.js ${process.versions.node} is too old. Install version 26 or newer:\nhttps://nodejs.org/en/download`,
  )
const { dependencies } = packageIn(root)
for (const [name, version] of Object.entries(dependencies)) {
  const folder = MODULE_FOLDERS.map(one => `${one}/${name}`).find(one => existsSync(`${one}/package.json`))
  if (!folder || packageIn(folder).version !== version)
    stop(`The npm package ${name} ${version} is not installed.\nRun this in ${PROJECT}:\nnpm ci`)
}

const { etcdctlPosition, fixPreferLocal, hasOnlyZxOptions, misplacedOptions, withoutAliases } = await import(
  './options.js'
)
const { isFile, scriptOf } = await import('./scripts.js')
const { keepBytecode, registerBundle } = await import('./typescript.js')

const typed = withoutAliases(process.argv.slice(2))
const etcdctlAt = etcdctlPosition(typed)
/** The words for zx. */
const words = etcdctlAt < 0 ? typed : [typed[etcdctlAt]]
const first = words[0] && scriptOf(words[0])
if (first?.endsWith('.ts') && isFile(first)) keepBytecode(first)
// zx reads the arguments during its import.
process.argv.splice(2, Infinity, ...fixPreferLocal(words))
const { argv, main } = await import('zx/cli')
process.argv.splice(2, Infinity, ...typed)

if (argv.version && !argv.help && words.length === 1) {
  console.log(`etcd-runbooks ${packageIn(root).version}`)
  process.exit()
}

/** Runs a script of the launcher, without the options that zx has read. */
const runInstead = (name, argument) => {
  for (const option of Object.keys(argv)) delete argv[option]
  argv._ = [`${root}runbooks/etcd/launcher/${name}.ts`, '--', argument]
}

/** An error before the run starts: from esbuild, from a question, or from the top level of the script. */
const describe = error => {
  if (error?.errors?.[0]?.location)
    return error.errors
      .map(({ text, location: at }) => `${relative('.', root + at.file)}:${at.line}:${at.column}: ${text}`)
      .join('\n')
  if (error?.name === 'Problem') return `${error.message} (exit ${error.exit})`
  if (error?.exitCode || error?.code === 'ERR_MODULE_NOT_FOUND') return error.message
  return error?.stack ?? error
}

try {
  const [given] = argv._.map(String)
  const found = given && scriptOf(given)
  const misplaced = misplacedOptions(words, argv._)
  if (misplaced) runInstead('refuse-options', JSON.stringify(misplaced))
  else if (argv.help) runInstead('list-runbooks', '')
  else {
    // A script may also come from standard input.
    if (!given && !argv.repl && hasOnlyZxOptions(words) && !process.stdin.isTTY)
      argv.eval ||= (await (await import('zx')).stdin()).trim()
    if (argv.version || (!argv.repl && !argv.eval && !found))
      runInstead('list-runbooks', given && !argv.version ? given : words.join(' '))
    else if (found && !argv.eval)
      argv._[0] = process.argv[process.argv.indexOf(given, 2 + Math.max(0, etcdctlAt))] = found
  }
  const [script] = argv._
  // zx would replace the runbooks with whatever the registry has under their name.
  if (
    argv.install &&
    /['"]etcd-runbooks['"/]/.test(argv.eval || (isFile(script) ? readFileSync(script, 'utf8') : ''))
  )
    stop(
      '--install cannot install etcd-runbooks, which the script imports (exit 2).\nRemove --install, and add the other packages with npm install.',
    )
  if (/^[^:]+\.m?ts$/.test(script) && !argv.eval) {
    await registerBundle(script, Object.keys(dependencies))
    process.setSourceMapsEnabled(true)
  }
  await main()
} catch (error) {
  console.error(describe(error))
  process.exitCode ||= error?.exit || error?.exitCode || 1
}

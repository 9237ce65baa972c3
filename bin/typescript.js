// Node 20 cannot run TypeScript, so esbuild bundles the script and its imports into one JavaScript module.
import { mkdirSync, readFileSync, realpathSync, renameSync, statSync, writeFileSync } from 'node:fs'
import { register } from 'node:module'
import { dirname, join, relative, resolve } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'

const ROOT = fileURLToPath(new URL('..', import.meta.url))
const MODULES = join(ROOT, 'node_modules')

/** It changes with every write, also if a program sets the modification time back. */
const stampOf = path => {
  const found = statSync(path, { throwIfNoEntry: false })
  return `${found?.ino} ${found?.size} ${found?.ctimeMs}`
}

/** Returns the bundle's text, and the stamp of each file that it depends on. */
const compile = async script => {
  const stamps = {}
  for (const path of ['bin/typescript.js', 'package.json']) stamps[ROOT + path] = stampOf(ROOT + path)
  /** Keeps the original `import.meta.url` of each file. */
  const load = ({ path }) => {
    stamps[path] = stampOf(path)
    if (!path.endsWith('.ts')) return
    const meta = `(${JSON.stringify({ url: pathToFileURL(path), filename: path, dirname: dirname(path) })})`
    return { contents: readFileSync(path, 'utf8').replaceAll(/\bimport\.meta\b/g, () => meta), loader: 'ts' }
  }
  const { build } = await import('esbuild')
  const { outputFiles } = await build({
    entryPoints: [script],
    absWorkingDir: ROOT,
    outfile: 'script.mjs',
    bundle: true,
    packages: 'external',
    format: 'esm',
    platform: 'node',
    target: 'node20',
    // Otherwise esbuild obeys the tsconfig.json of any parent directory, which another user may own.
    tsconfigRaw: { compilerOptions: { verbatimModuleSyntax: true } },
    sourcemap: 'inline',
    sourceRoot: pathToFileURL(ROOT).href,
    sourcesContent: false,
    write: false,
    logLevel: 'silent',
    plugins: [{ name: 'load', setup: ({ onLoad }) => onLoad({ filter: /./ }, load) }],
  })
  return { text: outputFiles[0].text, stamps }
}

/** Compiling takes half a second, so the bundles of this repository's scripts are kept. The cache is optional. */
const bundleOf = async script => {
  if (!script.startsWith(ROOT)) return (await compile(script)).text
  const cache = join(MODULES, '.cache/etcd-runbooks', `${relative(ROOT, script)}.json`)
  try {
    const { text, stamps } = JSON.parse(readFileSync(cache, 'utf8'))
    // The stamps of a copied clone name the files of the original.
    if (script in stamps && Object.entries(stamps).every(([path, stamp]) => stampOf(path) === stamp))
      return text
  } catch {}
  const bundle = await compile(script)
  try {
    mkdirSync(dirname(cache), { recursive: true })
    writeFileSync(`${cache}.${process.pid}`, JSON.stringify(bundle))
    renameSync(`${cache}.${process.pid}`, cache)
  } catch {}
  return bundle.text
}

/**
 * Makes an import of the script load its bundle. The bundle never runs from a temporary directory: Node looks for packages
 * in all parent directories, and every user can write to /tmp. @throws the errors of esbuild
 */
export const registerBundle = async script => {
  const data = { url: pathToFileURL(realpathSync(script)).href, source: await bundleOf(resolve(script)) }
  register('./module-hooks.js', { parentURL: import.meta.url, data })
}

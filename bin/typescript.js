// Node 20 cannot run TypeScript, so esbuild bundles the script and its imports into one JavaScript file.
import { mkdtempSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { build } from 'esbuild'

/** Keeps the original `import.meta.url` of each file. */
const keepUrls = {
  name: 'keepUrls',
  setup: ({ onLoad }) =>
    onLoad({ filter: /\.ts$/ }, ({ path }) => {
      const meta = `({ url: ${JSON.stringify(pathToFileURL(path).href)} })`
      return {
        contents: readFileSync(path, 'utf8').replaceAll(/\bimport\.meta\b/g, () => meta),
        loader: 'ts',
      }
    }),
}

/** Returns the path of the bundle, which deletes itself when it runs. @throws the errors of esbuild */
export const javascriptOf = async script => {
  const { outputFiles } = await build({
    entryPoints: [script],
    outfile: 'script.mjs',
    // The banner declares no name, because a name could collide with the script's names.
    // zx sets `__filename` to the bundle, but a runbook compares it with its own file.
    banner: {
      js: `(await import('node:fs')).rmSync(new URL('.', import.meta.url), { recursive: true });
globalThis.__filename = ${JSON.stringify(resolve(script))};`,
    },
    bundle: true,
    packages: 'external',
    format: 'esm',
    platform: 'node',
    target: 'node20',
    sourcemap: 'inline',
    sourceRoot: pathToFileURL('./').href,
    sourcesContent: false,
    write: false,
    logLevel: 'silent',
    plugins: [keepUrls],
  })
  const folder = mkdtempSync(join(tmpdir(), 'etcd-runbooks-'))
  symlinkSync(fileURLToPath(new URL('../node_modules', import.meta.url)), join(folder, 'node_modules'))
  writeFileSync(join(folder, 'script.mjs'), outputFiles[0].text)
  return join(folder, 'script.mjs')
}

// The runbooks are a clone, which may be a submodule, or a package in the node_modules of a project.
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'

/** The directory of the runbooks' package.json, with a slash at its end. */
export const ROOT = fileURLToPath(new URL('..', import.meta.url))

/** The directory in which `npm ci` installs the dependencies, with a slash at its end. */
export const PROJECT = /^(.*?\/)node_modules\//.exec(ROOT)?.[1] ?? ROOT

const modulesFrom = folder => [
  join(folder, 'node_modules'),
  ...(folder === dirname(folder) ? [] : modulesFrom(dirname(folder))),
]

/** The folders that may have a dependency, in Node's order. A clone takes no package from a parent directory. */
export const MODULE_FOLDERS = PROJECT === ROOT ? [`${ROOT}node_modules`] : modulesFrom(ROOT)

// Loads a bundle of typescript.js in place of its script: https://nodejs.org/api/module.html#customization-hooks
let bundle

export const initialize = data => {
  bundle = data
}

/** A script outside this repository also gets this repository's packages. */
export const resolve = (specifier, context, next) => {
  if (context.parentURL !== bundle.url || specifier.startsWith('.')) return next(specifier, context)
  return next(specifier, { ...context, parentURL: import.meta.url }).catch(error => {
    // A missing file of an installed package has the same error code.
    if (!error.message.startsWith('Cannot find package')) throw error
    throw `${bundle.url} imports ${specifier}, which is not in the node_modules of etcd-runbooks`
  })
}

export const load = (url, context, next) =>
  url === bundle.url ? { format: 'module', source: bundle.source, shortCircuit: true } : next(url, context)

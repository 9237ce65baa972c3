/** What `client_keys` or `patroni_values` prints for these keys and values. */
export const patroniAnswer = (keys: Record<string, unknown>, script: string): string => {
  if (script.startsWith('client_keys')) return [...Object.keys(keys), 'complete'].join('\n')
  const get = (prefix: string) => {
    const found = Object.entries(keys).filter(([key]) => key.startsWith(prefix))
    return JSON.stringify({ kvs: found.map(([, value]) => ({ value: btoa(JSON.stringify(value)) })) })
  }
  return (script.match(/(?<=[\s'])\/\S*\/(?=[\s'])/g) ?? [])
    .flatMap(prefix => [get(`${prefix}config`), get(`${prefix}members/`)])
    .join('\n')
}

import { readFileSync } from 'node:fs'
import { dirname } from 'node:path'
import { sourceOf } from './errors.ts'
import { load } from './load.ts'
import { inventory } from './schema/inventory.ts'
import type { JobSettings } from './schema/jobs.ts'
import { parse } from './yaml.ts'

/** The key `jobs`, which belongs to no cluster. @throws as `load` */
export const loadJobs = (file: string): JobSettings => {
  load(file)
  const source = sourceOf(file, dirname(file), new TextDecoder().decode(readFileSync(file)))
  return inventory.read(parse(source), { source, path: [] }).jobs
}

import { existsSync, readFileSync } from 'node:fs'
import { pathToFileURL } from 'node:url'

/** Removes code, which cannot contain links. */
const written = (text: string) => text.replace(/^```[\s\S]*?^```/gm, '').replace(/`[^`\n]*`/g, 'x')

/** GitHub's anchor of a heading. */
const anchor = (heading: string) =>
  heading
    .toLowerCase()
    .replace(/[^\p{L}\p{N}\s_-]/gu, '')
    .replaceAll(' ', '-')
const anchors = (text: string) =>
  [...text.replace(/^```[\s\S]*?^```/gm, '').matchAll(/^#+ (.+)$/gm)].map(([, heading]) => anchor(heading!))

/** The relative links of a page whose file or heading does not exist. */
export const brokenLinks = (page: string): string[] =>
  [...written(readFileSync(page, 'utf8')).matchAll(/\]\((?![a-z]+:)([^)\s]+)\)/g)].flatMap(([, target]) => {
    const [path, section] = target!.split('#')
    const file = new URL(path!, pathToFileURL(page))
    const holds = existsSync(file) && (!section || anchors(readFileSync(file, 'utf8')).includes(section))
    return holds ? [] : `${page}: ${target}`
  })

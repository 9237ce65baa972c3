const END = '<!-- End of generated content. -->'

/** Replaces the generated content after the marker `begin`. @throws Error with `lost` if a marker is missing */
export const withMade = (page: string, begin: string, made: string, lost: string): string => {
  const from = page.indexOf(begin)
  const to = page.indexOf(END, from)
  if (from < 0 || to < 0) throw new Error(lost)
  return `${page.slice(0, from)}${begin}\n\n${made}\n${page.slice(to)}`
}

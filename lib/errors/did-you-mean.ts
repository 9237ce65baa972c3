/** The most similar known word by Levenshtein distance. Undefined if no word is similar. */
export const nearest = (word: string, known: Iterable<string>): string | undefined => {
  // A long text is not a typo, and comparing it is slow.
  if (word.length > 80) return undefined
  const limit = Math.max(2, Math.floor(word.length / 3))
  const candidates = [...known]
  const distances = candidates.map(candidate => levenshtein(word.toLowerCase(), candidate.toLowerCase()))
  const least = Math.min(...distances)
  return least <= limit ? candidates[distances.indexOf(least)] : undefined
}

const levenshtein = (a: string, b: string): number => {
  let previous = Array.from({ length: b.length + 1 }, (_, index) => index)
  for (let i = 1; i <= a.length; i++) {
    const row = [i]
    for (let j = 1; j <= b.length; j++)
      row[j] = Math.min(previous[j]! + 1, row[j - 1]! + 1, previous[j - 1]! + (a[i - 1] === b[j - 1] ? 0 : 1))
    previous = row
  }
  return previous[b.length]!
}

/** The end of an error message: the most similar word, or else all valid words. */
export const didYouMean = (word: string, known: readonly string[], what: string): string => {
  const hit = nearest(word, known)
  return hit ? `; did you mean \`${hit}\`?` : `; ${what}: ${known.join(', ')}`
}

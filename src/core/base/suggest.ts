/** Suggests the word that a user probably meant. */

/** Maximum number of edits. With more, the user probably meant another word. */
const maxDistance = 3

/** Returns the nearest of `words` by edits (Levenshtein distance), or null if none is near. */
export function closestMatch(word: string, words: Iterable<string>): string | null {
  let best: string | null = null
  let bestDistance = Math.min(maxDistance, Math.ceil(word.length / 2)) + 1
  for (const candidate of words) {
    const distance = edits(word, candidate)
    if (distance < bestDistance) {
      best = candidate
      bestDistance = distance
    }
  }
  return best
}

function edits(a: string, b: string): number {
  let row = Array.from({ length: b.length + 1 }, (_, index) => index)
  for (let i = 1; i <= a.length; i++) {
    const next = [i]
    for (let j = 1; j <= b.length; j++) {
      const swap = (row[j - 1] as number) + (a[i - 1] === b[j - 1] ? 0 : 1)
      next.push(Math.min(swap, (row[j] as number) + 1, (next[j - 1] as number) + 1))
    }
    row = next
  }
  return row[b.length] as number
}

/** Number of choices that a message names. */
const maxChoices = 4

/** Joins the first choices for a message: `a, b or c`, or `a, b, c, d or 7 others`. */
export function someOf(choices: readonly string[]): string {
  const others = choices.length - maxChoices
  const named = others > 1 ? [...choices.slice(0, maxChoices), `${others} others`] : choices
  return named.length < 2 ? named.join('') : `${named.slice(0, -1).join(', ')} or ${named.at(-1)}`
}

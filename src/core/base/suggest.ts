/** Suggests the word that a user probably meant. */
import { ViolinError } from './errors.ts'
import { printable } from './printable.ts'

/** Returns the name that differs from `word` by a typing mistake, or null if none does. */
export function closestMatch(word: string, names: Iterable<string>): string | null {
  return nearest(word, names, word.length < 6 ? 1 : 2)
}

/**
 * Returns the command, flag or key that `word` misspells or begins, or null. Stricter than {@link closestMatch}, because
 * an unknown keyword is often a correct word of another tool.
 */
export function closestKeyword(word: string, keywords: readonly string[]): string | null {
  const maxEdits = word.length < 3 ? 0 : word.length < 7 ? 1 : 2
  const begun = keywords.filter((keyword) => maxEdits > 0 && keyword.startsWith(word))
  return nearest(word, keywords, maxEdits) ?? (begun.length === 1 ? (begun[0] as string) : null)
}

/** Returns the error for an unknown option or field. `problem` is its text before the key, such as `a link has no setting`. */
export function unknownKey(problem: string, key: string, known: readonly string[]): ViolinError {
  const meant = closestKeyword(key, known)
  const others = known.length === 0 ? 'remove it' : `use one of ${known.join(', ')}`
  const remedy = meant === null ? others : `did you mean \`${meant}\`?`
  return new ViolinError('usage', `${problem} "${printable(key)}"`, remedy)
}

function nearest(word: string, words: Iterable<string>, maxEdits: number): string | null {
  let best: string | null = null
  let bestDistance = maxEdits + 1
  for (const candidate of words) {
    if (Math.abs(word.length - candidate.length) > maxEdits) continue
    const distance = edits(word.toLowerCase(), candidate.toLowerCase())
    if (distance < bestDistance) {
      best = candidate
      bestDistance = distance
    }
  }
  return best
}

/** Counts inserted, deleted, replaced and swapped characters (optimal string alignment). */
function edits(a: string, b: string): number {
  let above: number[] = []
  let row = Array.from({ length: b.length + 1 }, (_, index) => index)
  for (let i = 1; i <= a.length; i++) {
    const next = [i]
    for (let j = 1; j <= b.length; j++) {
      const replaced = (row[j - 1] as number) + (a[i - 1] === b[j - 1] ? 0 : 1)
      const isSwap = i > 1 && j > 1 && a[i - 1] === b[j - 2] && a[i - 2] === b[j - 1]
      const swapped = isSwap ? (above[j - 2] as number) + 1 : Infinity
      next.push(Math.min(replaced, swapped, (row[j] as number) + 1, (next[j - 1] as number) + 1))
    }
    above = row
    row = next
  }
  return row[b.length] as number
}

/** Number of names up to which a message lists them all, and the number of nearest ones that it lists beyond that. */
const maxListed = 8
const maxNearest = 5
/** Bounds the work for a long word. No name is longer. */
const maxComparedLength = 64

/** Joins the names that can replace an unknown one: all of a few, or else `n45, n145, … (the nearest of 450)`. */
export function nearestNames(word: string, choices: readonly (string | { readonly name: string })[]): string {
  const names = choices.map((choice) => (typeof choice === 'string' ? choice : choice.name))
  if (names.length <= maxListed) return names.join(', ') || 'none'
  const typed = word.slice(0, maxComparedLength).toLowerCase()
  const nearestFirst = names
    .map((name) => ({ name, distance: edits(typed, name.toLowerCase()) }))
    .toSorted((a, b) => a.distance - b.distance)
  const listed = nearestFirst.slice(0, maxNearest).map(({ name }) => name)
  return `${listed.join(', ')} (the nearest of ${names.length})`
}

/** Number of choices that a message names. */
const maxChoices = 4

/** Joins the first choices for a message: `a, b or c`, or `a, b, c, d or 7 others`. */
export function someOf(choices: readonly string[]): string {
  const others = choices.length - maxChoices
  const named = others > 1 ? [...choices.slice(0, maxChoices), `${others} others`] : choices
  return named.length < 2 ? named.join('') : `${named.slice(0, -1).join(', ')} or ${named.at(-1)}`
}

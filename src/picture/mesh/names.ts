/** Decides which part of a host's name a narrow label must keep. */

/** Limits of the end that is kept, characters. A longer end would not fit at 390 pixels. */
const minEnd = 3
const maxEnd = 8

/**
 * Returns the start of a name, which a label may shorten, and its end, which it keeps. Names in a series differ near their
 * ends. So the end is the shortest one that no other name has.
 */
export function splitName(name: string, names: readonly string[]): [start: string, end: string] {
  const others = names.filter((other) => other !== name)
  for (let length = minEnd; length <= maxEnd; length++) {
    const end = name.slice(-length)
    if (!others.some((other) => other.endsWith(end))) return [name.slice(0, -length), end]
  }
  return [name.slice(0, -minEnd), name.slice(-minEnd)]
}

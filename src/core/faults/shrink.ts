/** Finds a small part of a list that still causes a failure, by delta debugging (Zeller and Hildebrandt, 2002). */

/** `stillFails` gets each part at most once, and never the whole list. No single item of the result can be removed. */
export async function shrink<T>(
  items: readonly T[],
  stillFails: (part: readonly T[]) => Promise<boolean>
): Promise<readonly T[]> {
  const passing = new Set<string>()
  const firstFailing = async (parts: readonly (readonly T[])[]): Promise<readonly T[] | undefined> => {
    for (const part of parts) {
      const key = part.map((item) => items.indexOf(item)).join()
      if (passing.has(key)) continue
      if (await stillFails(part)) return part
      passing.add(key)
    }
    return undefined
  }
  let kept = items
  let size = Math.ceil(kept.length / 2)
  while (kept.length > 1) {
    const whole = kept
    const starts = Array.from({ length: Math.ceil(whole.length / size) }, (_, index) => index * size)
    const chunks = starts.map((start) => whole.slice(start, start + size))
    const complements = chunks.map((chunk) => whole.filter((item) => !chunk.includes(item)))
    const smaller = await firstFailing([...chunks, ...complements])
    if (smaller === undefined && size === 1) return kept
    kept = smaller ?? kept
    size = Math.ceil((smaller === undefined ? size : Math.min(2 * size, kept.length)) / 2)
  }
  return kept.length === 1 ? ((await firstFailing([[]])) ?? kept) : kept
}

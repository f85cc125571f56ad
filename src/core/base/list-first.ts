/** Joins the first `max` items and counts the others: `a, b and 3 more`. */
export function listFirst(items: readonly string[], max: number): string {
  const omitted = items.length - max
  return `${items.slice(0, max).join(', ')}${omitted > 0 ? ` and ${omitted} more` : ''}`
}

/** Returns a number with its noun, as `1 host` or `2 hosts`. */
export function counted(count: number, noun: string, plural: string = `${noun}s`): string {
  return `${count} ${count === 1 ? noun : plural}`
}

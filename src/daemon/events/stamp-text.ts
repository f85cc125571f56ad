/** Formats a time as ISO 8601 with microseconds, which also sorts as text. */
export function stampText(stampUs: number): string {
  const us = String(stampUs % 1_000).padStart(3, '0')
  return new Date(Math.floor(stampUs / 1_000)).toISOString().replace('Z', `${us}Z`)
}

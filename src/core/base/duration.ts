/** Durations as users write them: `500ms`, `60s`, `5m`, `24h`, `7d`, `1m30s`, also as `60 s` or `5min`. */

const unitsMs = { d: 86_400_000, h: 3_600_000, m: 60_000, s: 1_000, ms: 1 } as const
type Unit = keyof typeof unitsMs

const part = /([0-9]{1,9}(?:\.[0-9]{1,3})?) ?(?:(ms|s)(?:ec)?|(m)(?:in)?|(h|d))(?: (?=[0-9]))?/gy

/** Returns the milliseconds of a duration; null: not a duration. Its units must descend, so `1s30m` is none. */
export function parseDurationMs(text: string): number | null {
  let totalMs = 0
  let length = 0
  let previousUnitMs = Infinity
  for (const [written, count, small, minutes, large] of text.matchAll(part)) {
    const unitMs = unitsMs[(small ?? minutes ?? large) as Unit]
    if (unitMs >= previousUnitMs) return null
    totalMs += Number(count) * unitMs
    length += written.length
    previousUnitMs = unitMs
  }
  return length > 0 && length === text.length ? totalMs : null
}

/** Formats a duration with the largest unit of which it is a multiple. */
export function formatDuration(ms: number): string {
  const unit = (Object.keys(unitsMs) as Unit[]).find((unit) => ms % unitsMs[unit] === 0) ?? 'ms'
  return `${ms / unitsMs[unit]}${unit}`
}

/** Returns a rough age, such as `5 minutes ago`. */
export function formatAgo(ms: number): string {
  const minutes = Math.floor(ms / 60_000)
  if (minutes < 1) return 'less than a minute ago'
  if (minutes < 120) return `${minutes} minutes ago`
  const hours = Math.floor(minutes / 60)
  return hours < 48 ? `${hours} hours ago` : `${Math.floor(hours / 24)} days ago`
}

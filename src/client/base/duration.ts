/** Parses durations in arguments. */
import { parseDurationMs } from '#core/base/duration.ts'
import { ViolinError } from '#core/base/errors.ts'

/** Returns the milliseconds of a duration. Throws ViolinError `usage`. */
export function parseDuration(text: string): number {
  const ms = parseDurationMs(text)
  if (ms !== null && Number.isInteger(ms)) return ms
  throw new ViolinError('usage', `${JSON.stringify(text)} is not a duration`, 'write it as 60s, 5m or 24h')
}

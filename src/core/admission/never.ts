/** The last date of a link. It is not in link.ts, because commands need it without the encoder. */
import type { WallTime } from '../base/ids.ts'

export const maxEndSeconds = 0xffff_ffff

/** The end of whatever does not expire: the last date that a link can state, in 2106. */
export const never: WallTime = (maxEndSeconds * 1000) as WallTime

/** {@link never} in ISO 8601, which sorts as text. */
const neverText = '2106-02-07T06:28:15.000Z'

/** Returns the day on which a membership or a record ends; null: it does not expire. */
export function endDay(endsAt: string): string | null {
  return endsAt >= neverText ? null : endsAt.slice(0, 10)
}

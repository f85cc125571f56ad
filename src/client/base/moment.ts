/** Reads and prints dates with a time of day, in the zone of this computer. */

const written = /^(\d{4}-\d\d-\d\d)(?:[T ](\d\d:\d\d(?::\d\d(?:\.\d+)?)?) ?(Z|[+-]\d\d:\d\d)?)?$/

/** Returns milliseconds since 1970. Throws Error. */
export function momentOf(text: string): number {
  const [, day = '', time, zone = ''] = written.exec(text.trim()) ?? []
  // Date takes 30 February for a day in March.
  const isDay = new Date(day).getUTCDate() === Number(day.slice(-2))
  if (isDay && time === undefined) throw new Error(`add the time of day, as in ${day}T24:00`)
  const ms = isDay ? Date.parse(`${day}T${time}${zone}`) : Number.NaN
  if (Number.isNaN(ms)) throw new Error('write a date and a time, such as 2027-03-14T18:00')
  return ms
}

/** Returns a text such as `2027-03-14 18:00:00+01:00`, which {@link momentOf} reads. */
export function formatMoment(ms: number): string {
  const offsetMs = -new Date(ms).getTimezoneOffset() * 60_000
  const zone = `${offsetMs < 0 ? '-' : '+'}${new Date(Math.abs(offsetMs)).toISOString().slice(11, 16)}`
  return new Date(ms + offsetMs).toISOString().slice(0, 19).replace('T', ' ') + zone
}

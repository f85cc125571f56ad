/** Describes the conditions of a link briefly, for labels. Pure. */

/** The settings of a link, as `show` reports them. */
type Link = Readonly<Record<string, string>>

export function isCut(link: Link): boolean {
  return 'down' in link
}

/** Returns a text for each condition that changes frames. The unit shows that a value is a delay or a rate. */
export function conditionsOf({ delay, jitter, rate, loss, duplicate, reorder }: Link): string[] {
  const time = [delay, jitter && `±${jitter}`].filter(Boolean).join(' ')
  const shares = Object.entries({ loss, duplicate, reorder }).map(
    ([word, share]) => share && `${share} ${word}`
  )
  return [time, rate, ...shares].flatMap((text) => (text === undefined || text === '' ? [] : [text]))
}

/** Returns the state of a link in a few words; empty: it is plain. */
export function describeLink(link: Link): string {
  if (isCut(link)) return 'carrier' in link ? 'unplugged' : 'cut'
  return conditionsOf(link).join(', ')
}

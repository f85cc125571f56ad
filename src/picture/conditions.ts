/** Describes the conditions of a link briefly, for labels. Pure. */

/** The settings of a link, as `show` reports them. */
type Link = Readonly<Record<string, string>>

export function isCut(link: Link): boolean {
  return 'down' in link
}

/** Returns a text for each condition that changes frames. The unit shows that a value is a delay or a rate. */
export function conditionsOf(link: Link): string[] {
  return ['', 'send ', 'receive '].flatMap((direction) => {
    const of = (word: string): string | undefined => link[direction + word]
    const time = [of('delay'), of('jitter') && `±${of('jitter')}`].filter(Boolean).join(' ')
    const shares = ['loss', 'bursts', 'corrupt', 'duplicate', 'reorder'].map(
      (word) => of(word) && `${of(word)} ${word}`
    )
    return [time, of('rate'), of('trace'), of('discipline'), ...shares].flatMap((text) =>
      text === undefined || text === '' ? [] : [direction + text]
    )
  })
}

/** Returns the state of a link in a few words; empty: it is plain. */
export function describeLink(link: Link): string {
  if (isCut(link)) return 'carrier' in link ? 'unplugged' : 'cut'
  return conditionsOf(link).join(', ')
}

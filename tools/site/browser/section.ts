/** The text below one heading, which the search can find. */
export interface Section {
  /** The path from the top of the site, with the id of the heading. */
  readonly address: string
  readonly page: string
  readonly heading: string
  readonly text: string
}

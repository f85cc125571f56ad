/** The chosen page. */
import { type Context, createContext } from 'preact'

export type Page = 'violins' | 'mesh'

interface PageChoice {
  readonly page: Page
  readonly setPage: (page: Page) => void
}

export const ChosenPage: Context<PageChoice> = createContext<PageChoice>({
  page: 'violins',
  setPage: () => undefined
})

/** The chosen page. */
import { type Context, createContext } from 'preact'

interface PageChoice {
  readonly pages: readonly { readonly id: string; readonly title: string }[]
  readonly page: string
  readonly setPage: (page: string) => void
}

export const ChosenPage: Context<PageChoice> = createContext<PageChoice>({
  pages: [],
  page: 'violins',
  setPage: () => undefined
})

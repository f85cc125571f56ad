/** The chosen page. */
import { type Context, createContext } from 'preact'
import { useEffect } from 'preact/hooks'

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

/** Names the window after a page while that page is shown. */
export function usePageTitle(title: string): void {
  useEffect(() => {
    const before = document.title
    document.title = `${title} · VIOLIN`
    return () => void (document.title = before)
  }, [title])
}

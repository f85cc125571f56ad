/** Shows the VIOLINs or the mesh. The VIOLINs stay below the mesh, so their consoles, captures and edits continue. */
import type { VNode } from 'preact'
import { useLayoutEffect, useMemo, useRef, useState } from 'preact/hooks'
import { MeshPage } from './mesh/page.tsx'
import { ChosenPage, type Page } from '../state/page.ts'
import { applyTheme } from '../state/theme.ts'

export function Pages({ violins }: { readonly violins: VNode }): VNode {
  const [page, setPage] = useState<Page>(sessionStorage.getItem('page') === 'mesh' ? 'mesh' : 'violins')
  const before = useRef(page)
  useLayoutEffect(applyTheme, [])
  useLayoutEffect(() => {
    sessionStorage.setItem('page', page)
    // Each page has its own header, so the pressed button is gone.
    if (page !== before.current)
      document.querySelector<HTMLElement>('.page:not([inert]) .pages [aria-current=page]')?.focus()
    before.current = page
  }, [page])
  return (
    <ChosenPage.Provider value={useMemo(() => ({ page, setPage }), [page])}>
      <div class="page" inert={page !== 'violins'}>
        {violins}
      </div>
      {page === 'mesh' && <MeshPage />}
    </ChosenPage.Provider>
  )
}

/** Shows the chosen page. The VIOLINs stay below any other, so their consoles, captures and edits continue. */
import type { VNode } from 'preact'
import { useLayoutEffect, useMemo, useRef, useState } from 'preact/hooks'
import { MeshPage } from './mesh/page.tsx'
import { ProblemsPage } from './problems/page.tsx'
import { CurrentOutage, useProbe } from '../state/outage.ts'
import { ChosenPage } from '../state/page.ts'
import { HostProblems, usePolledProblems } from '../state/problems.ts'
import { applyTheme } from '../state/theme.ts'

const otherPages = [
  { id: 'mesh', title: 'Mesh', Content: MeshPage },
  { id: 'problems', title: 'Problems', Content: ProblemsPage }
]
const pages = [{ id: 'violins', title: 'VIOLINs' }, ...otherPages]

export function Pages({ violins }: { readonly violins: VNode }): VNode {
  const [page, setPage] = useState(
    pages.find(({ id }) => id === sessionStorage.getItem('page'))?.id ?? 'violins'
  )
  const outage = useProbe()
  const problems = usePolledProblems(outage !== null)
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
    <ChosenPage.Provider value={useMemo(() => ({ pages, page, setPage }), [page])}>
      <HostProblems.Provider value={problems}>
        <CurrentOutage.Provider value={outage}>
          <div class="page" inert={page !== 'violins'}>
            {violins}
          </div>
          {otherPages.map(({ id, Content }) => id === page && <Content key={id} />)}
        </CurrentOutage.Provider>
      </HostProblems.Provider>
    </ChosenPage.Provider>
  )
}

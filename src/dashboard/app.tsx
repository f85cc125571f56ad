/** Starts the page, and shows the chosen VIOLIN. */
import { render, type VNode } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import { askEditor, openWindow } from './state/api.ts'
import { keepFocus } from './base/focus.ts'
import { Dashboard } from './pages/violin/page.tsx'
import { PageHeader } from './components/header.tsx'
import { Pages } from './pages/pages.tsx'
import { StartPage } from './edit/start.tsx'
import { useLive } from './state/live.ts'

function App(): VNode {
  const [chosenViolin, choose] = useState<string | null>(sessionStorage.getItem('violin'))
  const [violin, setViolin] = useState<string | null>(chosenViolin || null)
  const live = useLive(violin)
  useEffect(() => {
    const violins = live.violins
    if (violins === null || chosenViolin === '') return
    // Compares ids, because several VIOLINs can have the same name.
    const next = violins.find(({ id }) => id === chosenViolin)?.id ?? violins[0]?.id ?? null
    if (next !== violin) setViolin(next)
  }, [live.violins, chosenViolin])
  const pick = (id: string): void => {
    sessionStorage.setItem('violin', id)
    choose(id)
  }
  const latest = live.history.moments.at(-1)
  if (chosenViolin === '' || live.violins?.length === 0)
    return <StartPage pick={pick} refresh={live.refresh} other={violin ?? live.violins?.[0]?.id} />
  if (violin === null || latest?.show.id !== violin) return <Loading problem={live.problem} />
  return <Dashboard key={violin} violin={violin} live={live} latest={latest} pick={pick} />
}

function Loading({ problem }: { readonly problem: string }): VNode {
  return (
    <>
      <PageHeader problem={problem} />
      <main class="notice loading">
        <h1>Loading</h1>
      </main>
    </>
  )
}

/** Chooses the VIOLIN of the user's file for a new window, or the page that creates it. */
async function chooseFile(): Promise<void> {
  if (sessionStorage.getItem('violin') !== null) return
  const { opened, examples } = await askEditor('start', { violin: '', text: '' })
  if (opened !== null || examples[0]?.source.file !== undefined)
    sessionStorage.setItem('violin', opened?.violin ?? '')
}

// The address of a restarted `violin ui` differs only after the `#`, so the browser would not load the page again.
addEventListener('hashchange', () => location.reload())
keepFocus()
void openWindow()
  .then(chooseFile)
  .catch(() => undefined)
  .then(() => render(<Pages violins={<App />} />, document.querySelector('#app') as HTMLElement))

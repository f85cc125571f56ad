/** Starts the page, and shows the chosen VIOLIN. */
import { render, type VNode } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import { openWindow } from './state/api.ts'
import { Dashboard } from './dashboard.tsx'
import { PageHeader } from './components/header.tsx'
import { Pages } from './pages.tsx'
import { useLive } from './state/live.ts'

function App(): VNode {
  const [chosenViolin, choose] = useState<string | null>(sessionStorage.getItem('violin'))
  const [violin, setViolin] = useState<string | null>(chosenViolin)
  const live = useLive(violin)
  useEffect(() => {
    const violins = live.violins
    if (violins === null) return
    // Compares ids, because several VIOLINs can have the same name.
    const next = violins.find(({ id }) => id === chosenViolin)?.id ?? violins[0]?.id ?? null
    if (next !== violin) setViolin(next)
  }, [live.violins, chosenViolin])
  const pick = (id: string): void => {
    sessionStorage.setItem('violin', id)
    choose(id)
  }
  if (!live.hasAccess)
    return (
      <Notice
        title="This window has no access"
        text="Open an address that violin ui printed; each opens one window."
      />
    )
  const latest = live.history.moments.at(-1)
  if (latest === undefined || violin === null) {
    if (live.violins?.length === 0)
      return (
        <Notice
          title="No VIOLIN yet"
          text="Create one: violin apply examples/hello.yaml. It appears here by itself."
        />
      )
    return <Notice title="Loading" text={live.problem} />
  }
  return <Dashboard key={violin} violin={violin} live={live} latest={latest} pick={pick} />
}

function Notice({ title, text }: { readonly title: string; readonly text: string }): VNode {
  return (
    <>
      <PageHeader />
      <main class="notice">
        <h1>{title}</h1>
        <p>{text}</p>
      </main>
    </>
  )
}

void openWindow()
  .catch(() => undefined)
  .then(() => render(<Pages violins={<App />} />, document.querySelector('#app') as HTMLElement))

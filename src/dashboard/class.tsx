/** Starts the page of a class: a student's copy, or for the teacher the progress of all copies. */
import { render, type VNode } from 'preact'
import { useEffect, useRef, useState } from 'preact/hooks'
import { askClass, useClassAnswer } from './class/requests.ts'
import { CopyPage } from './class/copy.tsx'
import { openOrBorrowLink } from './class/link.ts'
import { Loading, Notice } from './class/parts.tsx'
import { ProgressPage } from './class/progress.tsx'
import { applyTheme } from './state/theme.ts'

const visitEveryMs = 5_000

function App(): VNode {
  const { value: visit, problem, hasAccess } = useClassAnswer(() => askClass('visit'), visitEveryMs)
  const [entered, enter] = useEntered()
  const lastEntered = useRef<string | null>(null)
  lastEntered.current = entered ?? lastEntered.current
  if (!hasAccess)
    return (
      <Notice
        title="This window has no access"
        text="Open the whole link from your teacher. If it has expired or was withdrawn, ask for a new one."
      />
    )
  if (visit === null) return <Loading problem={problem} />
  const student = visit.student ?? entered
  if (student === null) return <ProgressPage visit={visit} enter={enter} left={lastEntered.current} />
  return (
    <CopyPage
      key={student}
      visit={visit}
      student={student}
      leave={visit.student === null ? () => enter(null) : null}
    />
  )
}

/** Keeps the copy that the teacher has entered in the history, so that the browser's Back button leaves it. */
function useEntered(): readonly [student: string | null, enter: (student: string | null) => void] {
  const read = (): string | null => (typeof history.state === 'string' ? history.state : null)
  const [entered, setEntered] = useState(read)
  useEffect(() => addEventListener('popstate', () => setEntered(read())), [])
  const enter = (student: string | null): void => {
    history.pushState(student, '')
    setEntered(student)
  }
  return [entered, enter]
}

openOrBorrowLink()
applyTheme()
// Another link differs only after the `#`, so the browser would not load the page again.
addEventListener('hashchange', () => location.reload())
render(<App />, document.querySelector('#app') as HTMLElement)

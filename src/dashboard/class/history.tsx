/** The hand-ins of a student, newest first. Each opens to its checks and configurations. */
import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import type { HandIn } from '#api/pages/class-page.ts'
import { Checks } from './checks.tsx'
import { askClass, useOneAnswer } from './requests.ts'

interface HistoryProps {
  readonly student: string
  readonly handIns: readonly HandIn[]
}

export function History({ student, handIns }: HistoryProps): VNode {
  return (
    <div class="history">
      {handIns.length === 0 && (
        <p class="dim">
          A hand-in stores the results of the checks and the configurations of the machines. It never changes.
        </p>
      )}
      {handIns.toReversed().map((handIn) => (
        <Entry key={`${handIn.number} ${handIn.at}`} student={student} {...handIn} />
      ))}
    </div>
  )
}

function Entry({
  student,
  number,
  at,
  version,
  points,
  maxPoints
}: HandIn & { readonly student: string }): VNode {
  const [isOpen, setOpen] = useState(false)
  return (
    <details data-hand-in={number} onToggle={({ currentTarget }) => setOpen(currentTarget.open)}>
      <summary>
        <time dateTime={at}>
          {new Date(at).toLocaleString([], { dateStyle: 'medium', timeStyle: 'medium' })}
        </time>{' '}
        <small>version {version}</small>{' '}
        <b>
          {points} of {maxPoints}
        </b>
      </summary>
      {isOpen && <StoredWork student={student} number={number} />}
    </details>
  )
}

function StoredWork({ student, number }: { readonly student: string; readonly number: number }): VNode {
  const { value: work, problem } = useOneAnswer(() => askClass('work', student, { number }))
  if (work === null) return <p class={problem === '' ? 'dim' : 'broken'}>{problem || 'Loading…'}</p>
  const machines = new Set(work.files.map(({ path }) => path.split('/')[0]))
  return (
    <div class="work">
      <Checks {...work} />
      <h3>{work.files.length === 0 ? 'No stored configurations' : 'Stored configurations'}</h3>
      {[...machines].map((machine) => (
        <details key={machine} data-machine={machine}>
          <summary>{machine}</summary>
          {work.files
            .filter(({ path }) => path.startsWith(`${machine}/`))
            .map(({ path, text }) => (
              <details key={path} data-path={path}>
                <summary>{path}</summary>
                <pre>{text}</pre>
              </details>
            ))}
        </details>
      ))}
    </div>
  )
}

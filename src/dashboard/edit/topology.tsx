/** The topology editor beside the picture: the text, what applying it would change, and its buttons. */
import type { RefObject, VNode } from 'preact'
import { useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks'
import type { Plan, PlanStep } from '#api/results.ts'
import { CodeSpans } from '../base/code-spans.tsx'
import { Icon } from '../base/icons.tsx'
import type { TextField } from '../editor.ts'
import { Buttons } from './buttons.tsx'
import type { Draft } from './draft.ts'

interface TopologyProps {
  readonly draft: Draft
  /** Entity, vLAN or `ENTITY:NIC` to show in the text. */
  readonly selected: string | null
  readonly report: (text: string) => void
  /** The last report, on a page that has no other place for it. */
  readonly message?: string
  /** Absent: the editor cannot be closed. */
  readonly close?: () => void
}

export function TopologyEditor({ draft, selected, report, message = '', close }: TopologyProps): VNode {
  const { source, planned, isEdited } = draft
  const place = useRef<HTMLDivElement>(null)
  useTextField(place, draft, selected, report)
  const plan = planned !== null && 'plan' in planned ? planned.plan : null
  const changes = plan?.steps.filter(({ kind }) => kind !== 'keep') ?? []
  const file = source?.file
  return (
    <aside class="panel editor" aria-label="Topology">
      <h2>
        {file?.path ?? 'Topology'} {isEdited && file !== undefined && <small>not saved</small>}
      </h2>
      {close !== undefined && (
        <button class="plain close" onClick={close} aria-label="Close the editor">
          <Icon name="close" />
        </button>
      )}
      <div class="text" ref={place} />
      <div class="plan" role="status">
        {message !== '' && (
          <p>
            <CodeSpans text={message} />
          </p>
        )}
        {planned === null && (
          <p class="dim">
            {isEdited || file !== undefined
              ? 'Checking…'
              : 'Draw on the map or change the text to see what would change.'}
          </p>
        )}
        {planned !== null && 'problem' in planned && (
          <p class="broken">
            {planned.problem.line > 0 && <b>{`Line ${planned.problem.line}: `}</b>}
            <CodeSpans text={planned.problem.message} />
          </p>
        )}
        {plan !== null && <Changes plan={plan} changes={changes} />}
      </div>
      <Buttons draft={draft} changes={changes.length} isNew={close === undefined} report={report} />
    </aside>
  )
}

/** Creates the text field inside `place`, and keeps it equal to the draft. */
function useTextField(
  place: RefObject<HTMLDivElement | null>,
  { source, planned, type }: Draft,
  selected: string | null,
  report: (text: string) => void
): void {
  const [field, setField] = useState<TextField | null>(null)
  useEffect(() => {
    let open: TextField | null = null
    let isClosed = false
    const load = async (): Promise<void> => {
      // A file of its own, since only owners who edit need it.
      const path = '/editor.js'
      const { createTextField } = (await import(path)) as typeof import('../editor.ts')
      if (isClosed || place.current === null) return
      open = createTextField(place.current, type)
      setField(open)
    }
    load().catch((error: unknown) => report((error as Error).message))
    return () => {
      isClosed = true
      open?.close()
    }
  }, [])
  // A later effect could put back a text to which the user has added since.
  useLayoutEffect(() => {
    if (source !== null) field?.setText(source.text)
  }, [field, source?.text])
  useEffect(
    () => field?.setProblem(planned !== null && 'problem' in planned ? planned.problem : null),
    [field, planned]
  )
  useEffect(() => {
    if (selected !== null) field?.reveal(selected.split(':')[0] as string)
  }, [field, selected, source === null])
}

const signs = { add: '+', change: '~', restart: '↻', remove: '−', keep: '' } as const
const whats = { violin: 'VIOLIN ', lan: 'vLAN ', entity: '' } as const

function Changes({ plan, changes }: { readonly plan: Plan; readonly changes: readonly PlanStep[] }): VNode {
  const lost = changes.filter(
    ({ kind, what, keptFiles }) =>
      what === 'entity' && keptFiles !== 'kept' && (kind === 'restart' || kind === 'remove')
  )
  return (
    <>
      {changes.length === 0 && <p class="dim">This text changes nothing.</p>}
      {plan.refused !== undefined && (
        <p class="broken">
          <CodeSpans text={`${plan.refused.message}; ${plan.refused.remedy}`} />
        </p>
      )}
      {plan.displaced?.map((text) => (
        <p key={text} class="broken">
          <CodeSpans text={text} />
        </p>
      ))}
      <ul>
        {changes.map((step) => (
          <li key={`${step.what} ${step.name}`} class={step.kind}>
            <b>{`${signs[step.kind]} ${step.kind} ${whats[step.what]}${step.name}`}</b>{' '}
            <span>{describe(step)}</span>
          </li>
        ))}
      </ul>
      {lost.length > 0 && (
        <p class="broken">{`Files and processes of ${lost.map(({ name }) => name).join(', ')} will be lost.`}</p>
      )}
    </>
  )
}

function describe({ kind, hosts, why, values = [] }: PlanStep): string {
  if (kind === 'add') return hosts[0] === undefined ? '' : `on ${hosts[0]}`
  if (values.length === 0) return why
  return values.map(({ of, from, to }) => `${of}: ${from ?? 'none'} → ${to ?? 'none'}`).join(', ')
}

/** The topology editor beside the picture: the text, what applying it would change, and the button that applies it. */
import type { VNode } from 'preact'
import type { Plan, PlanStep } from '#api/results.ts'
import { useEditedTopology } from '../state/edited-topology.ts'
import { Icon } from './icons.tsx'

interface TopologyProps {
  readonly violin: string
  readonly version: number
  /** Entity or vLAN to show in the text. */
  readonly selected: string | null
  readonly report: (text: string) => void
  readonly close: () => void
}

export function TopologyEditor({ violin, version, selected, report, close }: TopologyProps): VNode {
  const text = useEditedTopology(violin, version, selected, report)
  const { planned, isEdited, isApplying } = text
  const plan = planned !== null && 'plan' in planned ? planned.plan : null
  const changes = plan?.steps.filter(({ kind }) => kind !== 'keep') ?? []
  const canApply = isEdited && !isApplying && changes.length > 0 && plan?.refused === undefined
  return (
    <aside class="panel editor" aria-label="Topology">
      <h2>Topology</h2>
      <button class="plain close" onClick={close} aria-label="Close the editor">
        <Icon name="close" />
      </button>
      <div class="text" ref={text.place} />
      <div class="plan" role="status">
        {!isEdited && <p class="dim">Change the text to see what would change in the VIOLIN.</p>}
        {isEdited && planned === null && <p class="dim">Checking…</p>}
        {planned !== null && 'problem' in planned && (
          <p class="broken">
            {planned.problem.line > 0 && <b>{`Line ${planned.problem.line}: `}</b>}
            {planned.problem.message}
          </p>
        )}
        {plan !== null && <Changes plan={plan} changes={changes} />}
      </div>
      <div class="actions">
        <button class="main" disabled={!canApply} onClick={text.apply}>
          {isApplying ? 'Applying…' : `Apply${changes.length === 0 ? '' : ` ${changes.length}`}`}
        </button>
        <button disabled={!isEdited || isApplying} onClick={text.discard}>
          Discard
        </button>
      </div>
    </aside>
  )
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
        <p class="broken">{`${plan.refused.message}; ${plan.refused.remedy}`}</p>
      )}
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

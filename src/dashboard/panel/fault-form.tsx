/** The form that injects a fault. It has the kinds and options of `violin fault`, and the server checks them as the command does. */
import type { VNode } from 'preact'
import { useId, useLayoutEffect, useRef, useState } from 'preact/hooks'
import type { WrittenFault } from '#api/pages/dashboard.ts'
import { allOthers } from '#core/faults/groups.ts'
import {
  definitionOf,
  type FaultKind,
  faultKinds,
  type FaultOption,
  faultOptions
} from '#core/faults/kinds.ts'
import { diskModes } from '#core/faults/machine-faults.ts'
import { Action } from '../base/action.tsx'

/** The button Heal replaces `resume`. */
const kinds = (Object.keys(faultKinds) as FaultKind[]).filter((kind) => kind !== 'resume')
const examples: Readonly<Partial<Record<FaultKind, string>>> = { delay: '40ms', clock: '+5s' }

interface FaultFormProps {
  readonly entity: string
  /** Why no fault can be injected; empty: one can. */
  readonly obstacle: string
  readonly inject: (fault: WrittenFault) => void
}

export function FaultForm({ entity, obstacle, inject }: FaultFormProps): VNode {
  const [kind, setKind] = useState<FaultKind>('partition')
  const choice = useRef<HTMLSelectElement>(null)
  useLayoutEffect(() => {
    choice.current?.focus()
    choice.current?.form?.scrollIntoView({ block: 'nearest' })
  }, [])
  const { groups, argument, options } = definitionOf(kind)
  const submit = (event: Event): void => {
    event.preventDefault()
    inject(readForm(kind, new FormData(event.currentTarget as HTMLFormElement)))
  }
  return (
    <form class="conditions" aria-label="Fault" onSubmit={submit}>
      <Field label="fault">
        {(id) => (
          <select
            ref={choice}
            id={id}
            value={kind}
            onChange={({ currentTarget }) => setKind(currentTarget.value as FaultKind)}
          >
            {kinds.map((one) => (
              <option key={one}>{one}</option>
            ))}
          </select>
        )}
      </Field>
      <GroupField label={groups === 2 ? 'from' : 'machines'} names={entity} />
      {groups === 2 && <GroupField label="to" names={allOthers} />}
      {[...(argument === undefined ? [] : [argument]), ...options].map((option) => (
        <OptionField
          key={`${kind} ${option}`}
          option={option}
          example={option === argument ? examples[kind] : undefined}
        />
      ))}
      <div class="actions">
        <Action type="submit" obstacle={obstacle}>
          Inject
        </Action>
      </div>
    </form>
  )
}

function readForm(kind: FaultKind, form: FormData): WrittenFault {
  const groups = (form.getAll('group') as string[]).map((names) => names.split(/[\s,]+/).filter(Boolean))
  const options = Object.entries(faultOptions).flatMap(([option, { type }]) => {
    const text = (form.get(option) as string | null)?.trim() ?? ''
    if (text === '' && option !== definitionOf(kind).argument) return []
    return [[option, type === 'boolean' || text] as const]
  })
  return { kind, groups, options: Object.fromEntries(options) }
}

interface FieldProps {
  readonly label: string
  readonly title?: string | undefined
  readonly children: (id: string) => VNode
}

function Field({ label, title, children }: FieldProps): VNode {
  const id = useId()
  return (
    <div class="entry" title={title}>
      <label for={id}>{label}</label>
      {children(id)}
    </div>
  )
}

function GroupField({ label, names }: { readonly label: string; readonly names: string }): VNode {
  return (
    <Field label={label} title="One or more names, such as a,b">
      {(id) => <input id={id} name="group" defaultValue={names} autocomplete="off" autocapitalize="off" />}
    </Field>
  )
}

/** A required option begins with its example. */
function OptionField({
  option,
  example
}: {
  readonly option: FaultOption
  readonly example: string | undefined
}): VNode {
  const { type, placeholder, brief } = faultOptions[option]
  const control = (id: string): VNode => {
    if (type === 'boolean') return <input id={id} name={option} type="checkbox" />
    if (option !== 'mode')
      return (
        <input
          id={id}
          name={option}
          defaultValue={example ?? ''}
          placeholder={placeholder.toLowerCase()}
          autocomplete="off"
        />
      )
    return (
      <select id={id} name={option}>
        {diskModes.map((mode) => (
          <option key={mode}>{mode}</option>
        ))}
      </select>
    )
  }
  return (
    <Field label={option === 'oneWay' ? 'one way' : option} title={example === undefined ? brief : undefined}>
      {control}
    </Field>
  )
}

/** The two ends that the user has chosen for a trace, and its result. */
import { useEffect, useMemo, useRef, useState } from 'preact/hooks'
import { namesOnPath } from '#core/trace/describe.ts'
import type { Trace } from '#core/trace/result.ts'
import { ask } from '../state/api.ts'
import type { Select, Selection } from '../state/selection.ts'

export interface TraceForm {
  readonly from: string
  readonly to: string
  readonly ipv6: boolean
}

export type TraceOutcome =
  | { readonly kind: 'none' | 'waiting' }
  | { readonly kind: 'failed'; readonly message: string }
  | { readonly kind: 'done'; readonly trace: Trace }

export interface Tracing {
  readonly isOpen: boolean
  readonly toggle: () => void
  readonly form: TraceForm
  /** Changes the form, and removes the result. */
  readonly change: (fields: Partial<TraceForm>) => void
  readonly send: () => void
  readonly outcome: TraceOutcome
  /** The path for the map; null: there is none. */
  readonly highlight: { readonly path: readonly string[]; readonly drop: string | null } | null
}

/** While the panel is open, selected machines become the sender and the target in turn. */
export function useTracing(
  violin: string,
  selection: Selection | null,
  select: Select,
  probe = (ends: TraceForm): Promise<Trace> => ask('trace', { violin, ...ends })
): Tracing {
  const [isOpen, setOpen] = useState(false)
  const [form, setForm] = useState<TraceForm>({ from: '', to: '', ipv6: false })
  const [outcome, setOutcome] = useState<TraceOutcome>({ kind: 'none' })
  // Counts changes, so that the late answer to an earlier form is ignored.
  const changes = useRef(0)
  const change = (fields: Partial<TraceForm>): void => {
    changes.current++
    setForm((before) => ({ ...before, ...fields }))
    setOutcome({ kind: 'none' })
  }
  const send = async ({ from, to, ipv6 }: TraceForm): Promise<void> => {
    const own = ++changes.current
    setOutcome({ kind: 'waiting' })
    const next = await probe({ from: from.trim(), to: to.trim(), ipv6 }).then(
      (trace): TraceOutcome => ({ kind: 'done', trace }),
      (error: unknown): TraceOutcome => ({ kind: 'failed', message: (error as Error).message })
    )
    if (own === changes.current) setOutcome(next)
  }
  const selected = selection?.kind === 'entity' ? selection.name : null
  useEffect(() => {
    if (!isOpen || selected === null) return
    // A selection would mark other links than those of the path.
    select(null)
    if (form.from === '' || form.to !== '') return change({ from: selected, to: '' })
    if (selected === form.from) return
    change({ to: selected })
    void send({ ...form, to: selected })
  }, [selected, isOpen])
  const toggle = (): void => {
    // The next two clicks are the ends, whatever was chosen before.
    if (!isOpen) select(null)
    if (form.to === '') change({ from: '' })
    setOpen(!isOpen)
  }
  const highlight = useMemo(() => {
    if (!isOpen || outcome.kind !== 'done') return null
    const { drop } = outcome.trace
    const place = drop === null || drop.nic !== null ? drop?.lan : (drop.entity ?? drop.lan)
    return { path: namesOnPath(outcome.trace), drop: place ?? null }
  }, [isOpen, outcome])
  return { isOpen, toggle, form, change, send: () => void send(form), outcome, highlight }
}

/** The tabs of the footer: consoles and captures. */
import { useState } from 'preact/hooks'
import { type Captures, useCaptures } from '../state/captures.ts'

export interface Tab {
  readonly kind: 'console' | 'capture'
  /** The entity of a console; `ENTITY:NIC` or the vLAN of a capture. */
  readonly name: string
}

export interface Dock {
  readonly tabs: readonly Tab[]
  /** One of `tabs`; null: the events are visible. */
  readonly shown: Tab | null
  /** The console that the user opened last. It gets the focus each time this object is replaced. */
  readonly focus: { readonly entity: string } | null
  readonly captures: Captures
  readonly openConsole: (entity: string) => void
  /** Shows a tab, and leaves the focus where it is. */
  readonly show: (tab: Tab | null) => void
  readonly close: (tab: Tab) => void
}

export function useDock(violin: string, name: string): Dock {
  const [state, setState] = useState<Pick<Dock, 'tabs' | 'shown' | 'focus'>>({
    tabs: [],
    shown: null,
    focus: null
  })
  const open = (wanted: Tab): void =>
    setState(({ tabs }) => {
      const known = tabs.find((tab) => keyOf(tab) === keyOf(wanted))
      const focus = wanted.kind === 'console' ? { entity: wanted.name } : null
      return { tabs: known === undefined ? [...tabs, wanted] : tabs, shown: known ?? wanted, focus }
    })
  const captures = useCaptures(violin, name, (part) => open({ kind: 'capture', name: part }))
  return {
    ...state,
    captures,
    openConsole: (entity) => open({ kind: 'console', name: entity }),
    show: (shown) => setState(({ tabs }) => ({ tabs, shown, focus: null })),
    close: (closed) => {
      if (closed.kind === 'capture') captures.discard(closed.name)
      setState(({ tabs, shown }) => {
        const place = tabs.indexOf(closed)
        const neighbour = tabs[place + 1] ?? tabs[place - 1] ?? null
        return {
          tabs: tabs.filter((tab) => tab !== closed),
          shown: shown === closed ? neighbour : shown,
          focus: null
        }
      })
    }
  }
}

export function keyOf({ kind, name }: Tab): string {
  return `${kind} ${name}`
}

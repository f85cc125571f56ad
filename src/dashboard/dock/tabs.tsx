/** The row of tabs. Arrows, Home and End choose one, Enter goes into its console, and Delete closes it. */
import type { VNode } from 'preact'
import { useLayoutEffect, useRef } from 'preact/hooks'
import { Icon } from '../base/icons.tsx'
import { type Dock, keyOf, type Tab } from './dock.ts'

interface TabsProps {
  readonly dock: Dock
  /** Title of the first tab, which cannot be closed. */
  readonly first: string
  readonly label: string
}

export function Tabs({ dock, first, label }: TabsProps): VNode {
  const { tabs, shown } = dock
  const list = useRef<HTMLDivElement>(null)
  const keepsFocus = useRef(false)
  useLayoutEffect(() => {
    const chosen = list.current?.querySelector<HTMLElement>('[aria-selected=true]')
    chosen?.parentElement?.scrollIntoView({ block: 'nearest', inline: 'nearest' })
    if (keepsFocus.current) chosen?.focus()
    keepsFocus.current = false
  }, [shown])
  const pressed = (event: KeyboardEvent): void => {
    const all = [null, ...tabs]
    const place = all.indexOf(shown)
    const next = { ArrowLeft: place - 1, ArrowRight: (place + 1) % all.length, Home: 0, End: -1 }[event.key]
    if (next !== undefined) dock.show(all.at(next) ?? null)
    else if (event.key === 'Delete' && shown !== null) dock.close(shown)
    else return
    keepsFocus.current = next === undefined || all.at(next) !== shown
    event.preventDefault()
    event.stopPropagation()
  }
  const attributes = (tab: Tab | null): object => ({
    role: 'tab',
    'aria-selected': shown === tab,
    tabIndex: shown === tab ? 0 : -1,
    onClick: () => (tab?.kind === 'console' ? dock.openConsole(tab.name) : dock.show(tab))
  })
  return (
    <div ref={list} class="tab-list" role="tablist" aria-label={label} onKeyDown={pressed}>
      <span class="tab">
        <button {...attributes(null)}>{first}</button>
      </span>
      {tabs.map((tab) => (
        <span key={keyOf(tab)} class="tab">
          <button {...attributes(tab)} aria-label={titleOf(tab)}>
            <Icon name={tab.kind} /> {tab.name}
          </button>
          <button
            class="plain"
            tabIndex={-1}
            aria-label={`Close the ${tab.kind} of ${tab.name}`}
            title={tab.kind === 'capture' ? 'Close without saving' : 'Close'}
            onClick={() => dock.close(tab)}
          >
            <Icon name="close" />
          </button>
        </span>
      ))}
    </div>
  )
}

export function titleOf({ kind, name }: Tab): string {
  return `${kind === 'console' ? 'Console' : 'Capture'} of ${name}`
}

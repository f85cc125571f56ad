/** The keys of the dashboard. */
import { useContext, useEffect, useRef } from 'preact/hooks'
import { ChosenPage } from './page.ts'

/** Each key with what it does, as the help shows it. */
export const keyHelp: readonly (readonly [key: string, text: string])[] = [
  ['/', 'Find a machine, a vLAN, a host or an address'],
  ['← ↑ → ↓', 'Go to the next machine; Enter selects it'],
  ['C', 'Console of the selected machine; Ctrl-] goes to its tab'],
  ['← → Del', 'On a tab: choose another tab, or close it'],
  ['↑ ↓', 'In a capture: open a packet, or choose one of its fields'],
  ['[ ]', 'Previous and next event'],
  ['L', 'Back to the present'],
  ['M', 'Map, or by host'],
  ['E', 'Edit the topology, and draw on the map'],
  ['F2 Del', 'Rename or delete the selected node or link'],
  ['Ctrl-Z Ctrl-Y', 'Undo or redo an edit'],
  ['+ - 0', 'Zoom in, zoom out, fit'],
  ['T', 'Light or dark'],
  ['Esc', 'Close, or select nothing']
]

/**
 * Calls the handler of a pressed key, unless the user is typing text. Keys have the names of `KeyboardEvent.key`, or such
 * as `Ctrl-z` and `Ctrl-Shift-z`, which also work in the text of the topology.
 */
export function useKeys(handlers: Readonly<Record<string, (event: KeyboardEvent) => void>>): void {
  const current = useRef(handlers)
  current.current = handlers
  const isShown = useContext(ChosenPage).page === 'violins'
  useEffect(() => {
    if (!isShown) return
    const pressed = (event: KeyboardEvent): void => {
      const target = event.target as HTMLElement
      const isCommand = event.ctrlKey || event.metaKey
      const isTyping = target.matches('input, select, textarea') || (target.shadowRoot !== null && !isCommand)
      if (event.altKey || ((isTyping || event.defaultPrevented) && event.key !== 'Escape')) return
      const prefix = isCommand ? `Ctrl-${event.shiftKey ? 'Shift-' : ''}` : ''
      const key = prefix + (event.key.length === 1 ? event.key.toLowerCase() : event.key)
      if (key.startsWith('Arrow')) {
        if (focusNeighbour(event.key)) event.preventDefault()
        return
      }
      const handler = current.current[key]
      if (handler === undefined) return
      event.preventDefault()
      if (event.key === 'Escape') target.blur()
      handler(event)
    }
    addEventListener('keydown', pressed)
    return () => removeEventListener('keydown', pressed)
  }, [isShown])
}

/** Moves the focus to the nearest card in a direction; without one, to the first card. */
function focusNeighbour(key: string): boolean {
  const cards = [...document.querySelectorAll<HTMLElement>('[data-entity]')]
  const focused = document.activeElement?.closest<HTMLElement>('[data-entity]') ?? null
  if (focused === null && document.activeElement !== document.body) return false
  const from = focused?.getBoundingClientRect()
  const isSideways = key === 'ArrowLeft' || key === 'ArrowRight'
  const sign = key === 'ArrowRight' || key === 'ArrowDown' ? 1 : -1
  const distance = (card: HTMLElement): number => {
    if (from === undefined) return 0
    const to = card.getBoundingClientRect()
    const dx = to.left - from.left
    const dy = to.top - from.top
    const [along, across] = isSideways ? [dx * sign, dy] : [dy * sign, dx]
    return along < 4 ? Infinity : along + 3 * Math.abs(across)
  }
  const near = cards.map((card) => ({ card, far: distance(card) })).filter(({ far }) => far < Infinity)
  if (near.length === 0) return focused !== null
  near.reduce((best, one) => (one.far < best.far ? one : best)).card.focus()
  return true
}

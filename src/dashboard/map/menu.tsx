/** Renames and deletes nodes and links: by their menu, by a double click, and by keys. */
import type { VNode } from 'preact'
import { useLayoutEffect, useRef, useState } from 'preact/hooks'
import { type Graph, type Point, switchId } from '#picture/map/graph.ts'
import { useKeys } from '../state/keys.ts'
import type { Select, Selection } from '../state/selection.ts'
import type { Draw, Edits } from './edits.tsx'
import { placeAt } from './nodes.tsx'
import type { Arrangement } from './places.ts'

/** Room that the menu needs in the window, px. */
const menuSize = { x: 228, y: 120 }

/** A node or a link. */
interface Part {
  readonly title: string
  readonly selection: Selection | null
  /** A link has the name of its vLAN. */
  readonly name: string
  readonly isLan: boolean
  /** The entities, vLANs and vNICs that Delete removes. */
  readonly pieces: readonly string[]
}

interface Opened {
  readonly part: Part
  readonly at: Point
  readonly isRenaming: boolean
}

interface MenuOptions {
  readonly edit: Draw | string | undefined
  readonly edits: Edits
  readonly arrangement: Arrangement
  readonly selection: Selection | null
  readonly select: Select
}

interface Menu {
  readonly open: (event: MouseEvent) => void
  readonly rename: (event: MouseEvent) => void
  readonly view: VNode | null
}

export function useMenu({ edit, edits, arrangement, selection, select }: MenuOptions): Menu {
  const { graph, places, place } = arrangement
  const [opened, setOpened] = useState<Opened | null>(null)
  const close = (): void => setOpened(null)
  const show = (next: Opened): void => (typeof edit === 'string' ? void edits.refuse(edit) : setOpened(next))
  const remove = async ({ pieces }: Part): Promise<void> => {
    close()
    if ((await edits.draw({ remove: pieces })) === null) return
    // Placing one node keeps all others where they are.
    const [first] = places
    if (first !== undefined) place(...first)
    select(null)
  }
  const rename = async ({ name, isLan }: Part, to: string): Promise<void> => {
    if (to === name) return close()
    if ((await edits.draw({ rename: name, to })) === null) return
    const at = places.get(isLan ? switchId(name) : name)
    if (at !== undefined) place(isLan ? switchId(to) : to, at)
    close()
    select({ kind: isLan ? 'lan' : 'entity', name: to })
  }
  const pointed =
    (isRenaming: boolean) =>
    (event: MouseEvent): void => {
      const part = partAt(graph, event.target as Element)
      if (part === null || edit === undefined) return
      event.preventDefault()
      select(part.selection)
      show({ part, isRenaming, at: { x: event.clientX, y: event.clientY } })
    }
  const pressed = ({ key, target }: KeyboardEvent): void => {
    const focused = target as Element
    // In the dock, Delete closes a tab. A key in a form or over the help is not meant for the map either.
    if (!focused.isConnected || focused.closest('footer, form') || document.querySelector('.help')) return
    const element = focused.closest('.node, .tile') ?? elementOf(graph, selection)
    const part = opened?.part ?? partAt(graph, element)
    if (part === null) return void edits.refuse('nothing is selected; click a node or a link first')
    if (key !== 'F2') return void remove(part)
    const { x = 0, bottom: y = 0 } = element?.getBoundingClientRect() ?? {}
    show({ part, isRenaming: true, at: opened?.at ?? { x, y } })
  }
  useKeys(edit === undefined ? {} : { Delete: pressed, Backspace: pressed, F2: pressed })
  return {
    open: pointed(false),
    rename: pointed(true),
    view: opened && <Popup opened={opened} show={show} close={close} remove={remove} rename={rename} />
  }
}

function elementOf({ links }: Graph, selection: Selection | null): Element | null {
  if (selection === null || selection.kind === 'host') return null
  const { name } = selection
  const link = links.find(({ lan, ports }) => lan === name || ports.some(({ id }) => id === name))
  return (
    document.querySelector('.world .selected') ??
    document.querySelector(`[data-link="${CSS.escape(link?.id ?? '')}"] .middle`)
  )
}

function partAt({ links }: Graph, element: Element | null): Part | null {
  const { entity, node, lan, link: id } = element?.closest<HTMLElement>('.node, .tile, .link')?.dataset ?? {}
  const link = links.find((one) => one.id === id)
  if (link !== undefined) {
    const isWhole = link.ports.length === 2
    return {
      title: isWhole ? `Link ${link.lan}` : `${link.id} on vLAN ${link.lan}`,
      selection: link.ports.length === 0 ? null : { kind: 'link', name: link.id },
      name: link.lan,
      isLan: true,
      pieces: [isWhole ? link.lan : link.id]
    }
  }
  if (lan !== undefined)
    return {
      title: `vLAN ${lan}`,
      selection: { kind: 'lan', name: lan },
      name: lan,
      isLan: true,
      pieces: [lan]
    }
  const name = entity ?? node
  if (name === undefined) return null
  // A line between two machines goes with either of them.
  const lines = links.filter(({ from, to, ports }) => ports.length === 2 && (from === name || to === name))
  const selection = entity === undefined ? null : ({ kind: 'entity', name } as const)
  return { title: name, selection, name, isLan: false, pieces: [name, ...lines.map((line) => line.lan)] }
}

interface PopupProps {
  readonly opened: Opened
  readonly show: (opened: Opened) => void
  readonly close: () => void
  readonly remove: (part: Part) => Promise<void>
  readonly rename: (part: Part, to: string) => Promise<void>
}

function Popup({ opened, show, close, remove, rename }: PopupProps): VNode {
  const { part, at, isRenaming } = opened
  const box = useRef<HTMLDivElement>(null)
  useLayoutEffect(() => {
    box.current?.querySelector<HTMLElement>('input, button')?.focus()
    box.current?.querySelector('input')?.select()
    const pointed = ({ target }: Event): void => (box.current?.contains(target as Node) ? undefined : close())
    addEventListener('pointerdown', pointed, true)
    return () => removeEventListener('pointerdown', pointed, true)
  }, [opened])
  const pressed = ({ key, target }: KeyboardEvent): void => {
    if (key === 'Escape' || key === 'Tab') close()
    if (key === 'ArrowDown' || key === 'ArrowUp')
      box.current?.querySelector<HTMLElement>('button:not(:focus)')?.focus()
    if (key === 'Enter' && target instanceof HTMLInputElement) void rename(part, target.value.trim())
  }
  const title = isRenaming ? `New name of ${part.isLan ? 'vLAN ' : ''}${part.name}` : part.title
  const style = placeAt({
    x: Math.min(at.x, innerWidth - menuSize.x),
    y: Math.min(at.y, innerHeight - menuSize.y)
  })
  return (
    <div
      ref={box}
      class="bar menu"
      role={isRenaming ? 'dialog' : 'menu'}
      aria-label={title}
      style={style}
      onKeyDown={pressed}
    >
      <small>{title}</small>
      {isRenaming ? (
        <input aria-label={title} defaultValue={part.name} autocapitalize="off" spellcheck={false} />
      ) : (
        <>
          <button role="menuitem" onClick={() => show({ ...opened, isRenaming: true })}>
            Rename <kbd>F2</kbd>
          </button>
          <button role="menuitem" onClick={() => void remove(part)}>
            Delete <kbd>Del</kbd>
          </button>
        </>
      )}
    </div>
  )
}

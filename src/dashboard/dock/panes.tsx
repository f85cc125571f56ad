/** The contents of the tabs, and the handle that changes their height. Hidden ones keep their state and their size. */
import type { VNode } from 'preact'
import { useRef, useState } from 'preact/hooks'
import type { Capture } from '../state/captures.ts'
import { Console } from './console.tsx'
import { type Dock, keyOf } from './dock.ts'
import { Packets } from './packets.tsx'
import { titleOf } from './tabs.tsx'

const heights = { least: 100, first: 260, step: 40 } as const
/** Height that stays for the header, the row of tabs and some of the picture. */
const reservedHeight = 180

export function Panes({ violin, dock }: { readonly violin: string; readonly dock: Dock }): VNode {
  const { tabs, shown, focus, captures } = dock
  const [height, setHeight] = useState(Number(localStorage.getItem('dock-height')) || heights.first)
  const resize = (wanted: number): void => {
    const next = fitting(wanted)
    localStorage.setItem('dock-height', String(next))
    setHeight(next)
  }
  return (
    <div
      class={`panes${shown === null ? ' closed' : ''}`}
      style={{ '--height': `max(${heights.least}px, min(${height}px, 100dvh - ${reservedHeight}px))` }}
    >
      {shown !== null && <Handle height={fitting(height)} resize={resize} />}
      {tabs.map((tab) => (
        <div key={keyOf(tab)} class="pane" role="tabpanel" aria-label={titleOf(tab)} inert={tab !== shown}>
          {tab.kind === 'console' ? (
            <Console
              violin={violin}
              entity={tab.name}
              focus={focus?.entity === tab.name ? focus : null}
              left={focusTab}
            />
          ) : (
            <Packets capture={captures.all.get(tab.name) as Capture} isShown={tab === shown} />
          )}
        </div>
      ))}
    </div>
  )
}

function fitting(height: number): number {
  return Math.round(Math.max(heights.least, Math.min(height, innerHeight - reservedHeight)))
}

function focusTab(): void {
  document.querySelector<HTMLElement>('.tab-list [aria-selected=true]')?.focus()
}

function Handle({
  height,
  resize
}: {
  readonly height: number
  readonly resize: (to: number) => void
}): VNode {
  /** The sum of the height and the pointer's position, which stays the same during a drag. */
  const anchor = useRef(0)
  const pressed = (event: KeyboardEvent): void => {
    const { step } = heights
    const next = { ArrowUp: height + step, ArrowDown: height - step, Home: 0, End: Infinity }[event.key]
    if (next === undefined) return
    event.preventDefault()
    event.stopPropagation()
    resize(next)
  }
  return (
    <div
      class="handle"
      role="separator"
      tabIndex={0}
      aria-label="Height of consoles and captures"
      aria-valuenow={height}
      aria-valuemin={heights.least}
      aria-valuemax={fitting(Infinity)}
      onKeyDown={pressed}
      onDblClick={() => resize(height < fitting(Infinity) ? Infinity : heights.first)}
      onPointerDown={({ currentTarget, pointerId, clientY }) => {
        anchor.current = height + clientY
        currentTarget.setPointerCapture(pointerId)
      }}
      onPointerMove={({ currentTarget, pointerId, clientY }) => {
        if (currentTarget.hasPointerCapture(pointerId)) resize(anchor.current - clientY)
      }}
    />
  )
}

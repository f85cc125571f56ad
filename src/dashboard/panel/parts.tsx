/** Parts that the panels share. */
import { Fragment, type VNode } from 'preact'
import { useState } from 'preact/hooks'
import type { HostRow, Show } from '#api/results.ts'
import { formatRate, type Rates } from '#picture/rates.ts'
import type { Shortcut } from '#picture/shortcuts.ts'
import { Action } from '../base/action.tsx'
import { Icon } from '../base/icons.tsx'
import type { Actions } from '../state/actions.ts'
import type { Select, Selection } from '../state/selection.ts'

export interface PanelProps {
  readonly show: Show
  readonly hosts: readonly HostRow[]
  readonly rates: Rates
  /** Null: they are not known, as for a past state. */
  readonly shortcuts: readonly Shortcut[] | null
  readonly selection: Selection | null
  readonly select: Select
  readonly actions: Actions
  /** Running captures by `ENTITY:NIC` or vLAN, with the bytes captured so far. */
  readonly captures: ReadonlyMap<string, number>
  /** Why nothing can be changed, as in a past state; empty: it can. */
  readonly obstacle: string
}

export function Go({ kind, name, select }: Selection & { readonly select: Select }): VNode {
  return (
    <button class="go" onClick={() => select({ kind, name })}>
      {name}
    </button>
  )
}

/** Shows a command, and breaks its line only between words. */
export function Command({ text }: { readonly text: string }): VNode {
  return (
    <code class="command">
      {text.split(/ (?=--|\S+\/)/).map((part) => (
        <Fragment key={part}>
          <span>{part}</span>{' '}
        </Fragment>
      ))}
    </code>
  )
}

interface MoveToProps {
  readonly title: string
  readonly hosts: readonly string[]
  readonly obstacle: string
  readonly move: (host: string) => void
}

/** Lists the hosts as buttons. In a `<select>`, an arrow key would move at once to the first host. */
export function MoveTo({ title, hosts, obstacle, move }: MoveToProps): VNode {
  const [isOpen, setOpen] = useState(false)
  return (
    <>
      <Action
        title={title}
        aria-expanded={isOpen}
        obstacle={obstacle || (hosts.length === 0 && 'This VIOLIN has no other host that answers')}
        onClick={() => setOpen(!isOpen)}
      >
        Move to…
      </Action>
      {isOpen && (
        <div class="hosts" role="group" aria-label={title}>
          {hosts.map((host) => (
            <Action
              key={host}
              obstacle={obstacle}
              onClick={() => {
                setOpen(false)
                move(host)
              }}
            >
              {host}
            </Action>
          ))}
        </div>
      )}
    </>
  )
}

export function CaptureButton({
  part,
  captures,
  actions,
  obstacle
}: PanelProps & { readonly part: string }): VNode {
  const bytes = captures.get(part)
  return (
    <Action
      class={`small${bytes === undefined ? '' : ' on'}`}
      obstacle={bytes === undefined && obstacle}
      onClick={() => actions.toggleCapture(part)}
    >
      <Icon name="capture" /> {bytes === undefined ? 'Capture' : `Save ${Math.ceil(bytes / 1024)} KiB`}
    </Action>
  )
}

const curve = { width: 200, height: 24 }

export function Curve({ values }: { readonly values: readonly number[] }): VNode {
  const maxValue = Math.max(1_000, ...values)
  const step = curve.width / 59
  const points = values.map((value, index) => {
    const x = curve.width - (values.length - 1 - index) * step
    return `${x.toFixed(1)},${(curve.height - 1 - (value / maxValue) * (curve.height - 2)).toFixed(1)}`
  })
  return (
    <div class="curve">
      <svg viewBox={`0 0 ${curve.width} ${curve.height}`} preserveAspectRatio="none" aria-hidden="true">
        <polyline points={points.join(' ')} />
      </svg>
      <span>{values.length > 0 && (formatRate(values.at(-1)) || 'idle')}</span>
    </div>
  )
}

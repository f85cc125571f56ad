/** A host in the picture of the mesh: its dot on the ring, and its label beside the ring. */
import type { VNode } from 'preact'
import type { HostRow } from '#api/results.ts'
import { printable } from '#core/base/printable.ts'
import { splitName } from '#picture/mesh/names.ts'
import type { MeshPath } from '#picture/mesh/paths.ts'
import type { RingPlace } from '#picture/mesh/ring.ts'
import { formatRtt, lastSeenOf } from './parts.tsx'
import { stateLooks, stateOf } from './states.ts'

/** The text beside a name. A crowded ring has room only for the brief one. */
export interface Note {
  readonly full: string
  readonly brief: string
  readonly style: string
}

export function describeHost(host: HostRow): Note {
  const [, style] = stateLooks[host.state]
  const where = host.self ? 'this host' : (host.addresses?.[0] ?? '')
  const lastSeen = host.state === 'dead' ? lastSeenOf(host) : ''
  return { full: host.state === 'alive' ? where : lastSeen || stateOf(host), brief: '', style }
}

/** Describes the path to the selected host. `isKnown`: one of the two hosts has reported its connections. */
export function describeWay(path: MeshPath | undefined, isKnown: boolean): Note {
  if (path === undefined)
    return { full: isKnown ? 'not connected' : 'not known', brief: isKnown ? '' : '?', style: 'dim' }
  const rtt = formatRtt(path.rttMs)
  const brief = rtt.replace(' ms', '')
  if (path.via === null) return { full: rtt || 'direct', brief, style: 'direct' }
  return { full: `${rtt} via ${path.via}`.trim(), brief, style: 'relayed' }
}

interface RingHostProps {
  readonly host: HostRow
  /** Names of all drawn hosts. */
  readonly names: readonly string[]
  readonly place: RingPlace
  readonly note: Note
  readonly isFaded: boolean
  readonly isSelected: boolean
  readonly isTabStop: boolean
  readonly point: (id: string | null) => void
  readonly select: (id: string | null) => void
}

export function RingHost(props: RingHostProps): VNode {
  const { host, names, place, note, isFaded, isSelected, isTabStop, point, select } = props
  const { x, y, width, height } = place.label
  const name = printable(host.name)
  const [start, end] = splitName(name, names)
  const [, style] = stateLooks[host.state]
  const description = printable(`${name}, ${stateOf(host)}, ${note.full}`)
  return (
    <div
      class={`ring-host ${place.side} ${style}${host.self ? ' self' : ''}${isFaded ? ' unmatched' : ''}`}
      style={{ left: `${x}px`, top: `${y}px`, width: `${width}px`, height: `${height}px` }}
      data-drawn-host={host.name}
    >
      <button
        title={description}
        aria-label={description}
        aria-pressed={isSelected}
        tabIndex={isTabStop ? 0 : -1}
        onClick={() => select(isSelected ? null : host.id)}
        onFocus={({ currentTarget }) => currentTarget.matches(':focus-visible') && point(host.id)}
        onBlur={() => point(null)}
        onPointerEnter={({ pointerType }) => pointerType === 'mouse' && point(host.id)}
        onPointerLeave={() => point(null)}
      >
        <i style={{ left: `${place.x - x}px`, top: `${place.y - y}px` }} />
        <b>
          <span>{start}</span>
          <span>{end}</span>
        </b>
        <small class={`full ${note.style}`}>{printable(note.full)}</small>
        <small class={`brief ${note.style}`}>{note.brief}</small>
      </button>
    </div>
  )
}

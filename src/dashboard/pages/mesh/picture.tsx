/** Draws the members of the mesh as a ring, with the known paths between them. */
import type { RefObject, VNode } from 'preact'
import { useLayoutEffect, useRef, useState } from 'preact/hooks'
import type { HostRow } from '#api/results.ts'
import { chooseHosts, isConnected, knownPaths, type MeshPath } from '#picture/mesh/paths.ts'
import { arrangeRing, type RingPlace } from '#picture/mesh/ring.ts'
import { ask } from '../../state/api.ts'
import { usePolled } from '../../state/polled.ts'
import { describeHost, describeWay, type Note, RingHost } from './ring-host.tsx'

/** The request causes one message to each drawn member. */
const everyMs = 5_000
/** With more lines than this, each is fainter. */
const maxSolidLines = 8
const arrowSteps: Readonly<Record<string, number>> = {
  ArrowRight: 1,
  ArrowDown: 1,
  ArrowLeft: -1,
  ArrowUp: -1
}

interface PictureProps {
  readonly hosts: readonly HostRow[]
  /** Ids of the hosts that match the filter. */
  readonly matching: ReadonlySet<string>
}

export function MeshPicture({ hosts, matching }: PictureProps): VNode {
  const { drawn, paths, reporters, unreported } = useMesh(hosts, matching)
  const frame = useRef<HTMLDivElement>(null)
  const { height, hasTallLabels, places } = arrangeRing(drawn.length, useWidth(frame))
  const [pointedId, point] = useState<string | null>(null)
  const [selectedId, select] = useState<string | null>(null)
  const selected = drawn.find(({ id }) => id === selectedId)
  const shown = drawn.find(({ id }) => id === pointedId) ?? selected
  const shownPaths = paths.filter(({ ends }) => shown !== undefined && ends.includes(shown.id))
  const placeOf = new Map(drawn.map(({ id }, index) => [id, places[index] as RingPlace]))
  const names = drawn.map(({ name }) => name)
  const noteOf = (host: HostRow): Note => {
    if (shown === undefined || shown === host) return describeHost(host)
    const path = shownPaths.find(({ ends }) => ends.includes(host.id))
    return describeWay(path, reporters.has(host.id) || reporters.has(shown.id))
  }
  const pressed = (event: KeyboardEvent): void => {
    if (event.key === 'Escape') select(null)
    else moveFocus(event)
  }
  return (
    <figure>
      <div
        ref={frame}
        class={`ring ${hasTallLabels ? 'tall' : 'flat'}`}
        style={{ height: `${height}px` }}
        role="toolbar"
        aria-label="Hosts and the paths between them"
        onKeyDown={pressed}
      >
        <Lines paths={paths} placeOf={placeOf} style={shown === undefined ? 'all' : 'faint'} />
        <Lines paths={shownPaths} placeOf={placeOf} style="shown" />
        {drawn.map((host) => (
          <RingHost
            key={host.id}
            host={host}
            names={names}
            place={placeOf.get(host.id) as RingPlace}
            note={noteOf(host)}
            isFaded={!matching.has(host.id)}
            isSelected={host === selected}
            isTabStop={host === (shown ?? drawn[0])}
            point={point}
            select={select}
          />
        ))}
      </div>
      <Caption members={hosts.length} drawn={drawn.length} unreported={unreported} />
    </figure>
  )
}

interface DrawnMesh {
  readonly drawn: readonly HostRow[]
  readonly paths: readonly MeshPath[]
  /** Ids of the hosts whose connections are known. */
  readonly reporters: ReadonlySet<string>
  /** Number of living hosts whose connections are not known; 0 until the first answer. */
  readonly unreported: number
}

function useMesh(hosts: readonly HostRow[], matching: ReadonlySet<string>): DrawnMesh {
  const before = useRef<ReadonlySet<string>>(new Set())
  const drawn = chooseHosts(hosts, matching, before.current)
  const ids = drawn.map(({ id }) => id)
  before.current = new Set(ids)
  const connected = drawn.filter(isConnected).map(({ id }) => id)
  // Without an answer, the picture still has the paths of this host.
  const { value, problem } = usePolled(() => ask('connections', { hosts: ids }), everyMs, ids.join())
  const reports = problem === '' ? (value ?? []).filter(({ host }) => connected.includes(host)) : []
  const reporters = new Set(reports.map(({ host }) => host))
  for (const { id, self } of drawn) if (self) reporters.add(id)
  const isWaiting = value === null && problem === ''
  const unreported = isWaiting
    ? 0
    : drawn.filter(({ id, state }) => state === 'alive' && !reporters.has(id)).length
  return { drawn, paths: knownPaths(drawn, reports, hosts), reporters, unreported }
}

function useWidth(element: RefObject<HTMLElement | null>): number {
  const [width, setWidth] = useState(800)
  useLayoutEffect(() => {
    const frame = element.current as HTMLElement
    const observer = new ResizeObserver(() => requestAnimationFrame(() => setWidth(frame.clientWidth)))
    observer.observe(frame)
    setWidth(frame.clientWidth)
    return () => observer.disconnect()
  }, [])
  return width
}

/** Moves the focus around the ring with the arrow keys. */
function moveFocus(event: KeyboardEvent): void {
  const step = arrowSteps[event.key]
  if (step === undefined) return
  event.preventDefault()
  const buttons = [...(event.currentTarget as HTMLElement).querySelectorAll('button')]
  buttons.at((buttons.indexOf(event.target as HTMLButtonElement) + step) % buttons.length)?.focus()
}

interface LinesProps {
  readonly paths: readonly MeshPath[]
  readonly placeOf: ReadonlyMap<string, RingPlace>
  /** `shown`: the paths of one host. `faint`: all paths, below those. */
  readonly style: 'all' | 'faint' | 'shown'
}

function Lines({ paths, placeOf, style }: LinesProps): VNode {
  const kinds = Map.groupBy(paths, ({ via }) => (via === null ? 'direct' : 'relayed'))
  return (
    <svg class={style} aria-hidden>
      {(['direct', 'relayed'] as const).map((kind) => {
        const ofKind = kinds.get(kind) ?? []
        const strength = Math.min(1, Math.sqrt(maxSolidLines / (ofKind.length || 1)))
        return (
          <g key={kind} class={kind} style={{ '--strength': strength }}>
            {ofKind.map(({ ends }) => {
              // A dashed line would shift if the other host reported it next time.
              const pair = ends.toSorted()
              const [from, to] = pair.map((id) => placeOf.get(id))
              return <line key={pair.join()} x1={from?.x} y1={from?.y} x2={to?.x} y2={to?.y} />
            })}
          </g>
        )
      })}
    </svg>
  )
}

function Caption({
  members,
  drawn,
  unreported
}: Readonly<Record<'members' | 'drawn' | 'unreported', number>>): VNode {
  return (
    <figcaption class="dim">
      <ul>
        <li class="direct">direct</li>
        <li class="relayed">relayed</li>
        <li class="self">this host</li>
        <li class="broken">offline</li>
      </ul>
      Select a host to see its round trips in ms.
      {members > drawn && ` These are ${drawn} of ${members} members; the filter finds the others.`}
      {unreported > 1 && ` ${unreported} hosts do not report their paths, so those between them are missing.`}
    </figcaption>
  )
}

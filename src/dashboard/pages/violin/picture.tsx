/** The picture of the chosen view, with the names of vLANs and hosts around it. */
import type { VNode } from 'preact'
import { useEffect, useLayoutEffect, useMemo, useRef, useState } from 'preact/hooks'
import { arrange, fitBoard } from '#picture/layout.ts'
import { BoardView, HostFloor, LanLabels } from './board.tsx'
import { type Moment, trailMs, trailsAt } from '../../state/history.ts'
import type { Healing } from '../../base/fault-list.tsx'
import type { Live } from '../../state/live.ts'
import type { Draft } from '../../edit/draft.ts'
import { withAddresses } from '#picture/map/graph.ts'
import { MapView } from '../../map/map-view.tsx'
import type { Highlight } from '#picture/map/highlight.ts'
import type { Selection } from '../../state/selection.ts'
import type { View } from '../../state/view.ts'

/** Height of the hosts below the picture. */
const floorHeight = 58
/** Height of the header, the hosts and the events: consoles do not change the size of the cards. */
const aroundPicture = 230

interface PictureProps {
  readonly live: Live
  readonly current: Moment
  readonly isPast: boolean
  readonly view: View
  readonly selection: Selection | null
  readonly select: (selection: Selection | null) => void
  /** The path of a packet, to mark on the map. */
  readonly highlight?: Highlight | null
  /** The map shows it while the editor is open. */
  readonly draft: Draft
  /** The owner of this host may edit the VIOLIN. */
  readonly isMine: boolean
  readonly pick: (id: string) => void
  readonly healing: Healing
}

export function Picture(props: PictureProps): VNode {
  const { live, current, isPast, view, selection, select, highlight = null, isMine, pick } = props
  const { show } = current
  const draft = view.isEditing && isMine && !isPast ? props.draft : null
  const edited = draft?.outline ?? null
  const outline = useMemo(() => (edited === null ? show : withAddresses(edited, show)), [edited, show])
  if (!view.isMap) return <ByHost {...props} />
  const edit: Draft['draw'] = async (stroke) => {
    const drawn = await props.draft.draw(stroke)
    view.setEditing(true)
    return drawn
  }
  const { isEdited, source } = props.draft
  return (
    <MapView
      edit={
        !isMine
          ? `only an owner can edit ${show.name}; ask ${show.owner}`
          : isPast
            ? 'the past cannot be edited; choose Back to live'
            : edit
      }
      name={show.name}
      draw={draft?.source == null ? null : draft.draw}
      rates={isPast ? null : live.rates}
      isPast={isPast}
      zoom={view.zoom}
      outline={outline}
      show={show}
      selection={selection}
      select={select}
      highlight={highlight}
      healing={props.healing}
    >
      {isMine && <button onClick={() => view.setEditing(true)}>Draw</button>}
      <button onClick={() => pick('')}>New VIOLIN</button>
      {isEdited && source?.file !== undefined && <p class="broken">{`${source.file.path} is not saved`}</p>}
    </MapView>
  )
}

function ByHost({ live, current, isPast, view: { density }, selection, select }: PictureProps): VNode {
  const area = useRef<HTMLElement>(null)
  const [width, height] = useSize(area)
  const { moments, reserved } = live.history
  const { show } = current
  const shortcuts = isPast ? null : live.shortcuts
  const nowMs = useExpiry(current, isPast)
  useEffect(() => {
    if (selection?.kind !== 'entity') return
    const card = area.current?.querySelector(`[data-entity="${CSS.escape(selection.name)}"]`)
    card?.scrollIntoView({ block: 'nearest', inline: 'nearest' })
  }, [selection, height])
  const board = useMemo(
    () =>
      density === null
        ? fitBoard(show, width, height, innerHeight - aroundPicture, reserved)
        : arrange(show, width, height, density, reserved),
    [show, width, height, density, reserved]
  )
  // Counters change every second. The picture does not depend on them, so it is drawn again only if its own inputs
  // change.
  const picture = useMemo(
    () => (
      <BoardView
        board={board}
        show={show}
        selection={selection}
        select={select}
        shortcuts={shortcuts ?? []}
        trails={trailsAt(moments, moments.indexOf(current), nowMs)}
      />
    ),
    [board, selection, nowMs, current, shortcuts]
  )
  return (
    <main ref={area} class={`${board.isNarrow ? 'narrow' : ''}${isPast ? ' past' : ''}`}>
      <div class="scene">
        <LanLabels board={board} show={show} selection={selection} select={select} rates={live.rates} />
        {picture}
      </div>
      <HostFloor board={board} show={show} hosts={live.hosts} selection={selection} select={select} />
    </main>
  )
}

/** Returns the width and height available for the picture. */
function useSize(area: { readonly current: HTMLElement | null }): readonly [width: number, height: number] {
  const [size, setSize] = useState<readonly [number, number]>([900, 560])
  useLayoutEffect(() => {
    const element = area.current
    if (element === null) return
    const measure = (): void => setSize([element.clientWidth, element.clientHeight - floorHeight])
    const observer = new ResizeObserver(measure)
    observer.observe(element)
    measure()
    return () => observer.disconnect()
  }, [])
  return size
}

/** Returns the time that decides which arrows are drawn, and renders the picture again when they expire. */
function useExpiry(current: Moment, isPast: boolean): number {
  const [nowMs, setNow] = useState(0)
  useEffect(() => {
    const timer = setTimeout(() => setNow(Date.now()), trailMs + 50)
    return () => clearTimeout(timer)
  }, [current])
  return isPast ? current.receivedMs : Math.max(nowMs, current.receivedMs)
}

/** The map: machines, switches and their links, and the hosts that run them. */
import type { ComponentChildren, RefObject, VNode } from 'preact'
import { useEffect, useLayoutEffect, useMemo, useRef } from 'preact/hooks'
import type { Outline } from '#api/pages/dashboard.ts'
import type { Show } from '#api/results.ts'
import { listFaults } from '#core/faults/active.ts'
import { drawMap, isDense } from '#picture/map/drawing.ts'
import { type Highlight, marksOf } from '#picture/map/highlight.ts'
import { hostsOnMap } from '#picture/map/hosts.ts'
import type { Box } from '#picture/map/room.ts'
import type { Rates } from '#picture/rates.ts'
import { FaultList, type Healing } from '../base/fault-list.tsx'
import type { Select, Selection } from '../state/selection.ts'
import { type Zoom, zoomStep } from '../state/view.ts'
import { type Draw, Notice, useEdits } from './edits.tsx'
import { HostLegend } from './hosts.tsx'
import { Links } from './links.tsx'
import { useMenu } from './menu.tsx'
import { Nodes } from './nodes.tsx'
import { type Arrangement, useArrangement } from './places.ts'
import { Band, Toolbar, type Tools, useTools } from './tools.tsx'
import { canvasOf, createViewport, type Viewport } from './viewport.ts'

/** Pause in resizing after which the map takes the new shape of its canvas. */
const arrangeAfterMs = 80

interface MapProps {
  /** The name under which the places of nodes are stored. */
  readonly name: string
  /** What to draw: the VIOLIN, or its edited topology. */
  readonly outline: Outline
  /** What runs; null: nothing yet. */
  readonly show: Show | null
  readonly rates: Rates | null
  readonly isPast: boolean
  readonly highlight: Highlight | null
  readonly selection: Selection | null
  readonly select: Select
  /** Receives the zoom of the map, for the keys. */
  readonly zoom: RefObject<Zoom | null>
  /** Null: the map has no tools, and shows `children` in their place. */
  readonly draw: Draw | null
  /** Renames and deletes while the map has no tools; a text: the reason why that is impossible. Absent: no menu. */
  readonly edit?: Draw | string
  /** Absent: the user cannot heal faults. */
  readonly healing?: Healing
  readonly children?: ComponentChildren
}

export function MapView(props: MapProps): VNode {
  const { name, outline, show, rates, isPast, highlight, selection, select, zoom, draw, children } = props
  const arrangement = useArrangement(name, outline)
  const edit = draw ?? props.edit
  const edits = useEdits(edit)
  const tools = useTools(draw !== null, edits, arrangement)
  const menu = useMenu({ edit, edits, arrangement, selection, select })
  const { graph, places } = arrangement
  const marks = useMemo(() => marksOf(graph, highlight), [graph, highlight])
  const { nodes, links, bounds, growth } = useMemo(
    () => drawMap(graph, places, marks.drop),
    [graph, places, marks.drop]
  )
  useLayoutEffect(() => world.current?.style.setProperty('--growth', String(growth)), [growth])
  const { frame, world, viewport } = useViewport({ arrangement, bounds, tools }, zoom)
  useEffect(() => viewport.current?.revealSelected(), [selection])
  const clicked = (event: MouseEvent): void => {
    if (tools.tool === 'select') return event.target === frame.current ? select(null) : undefined
    event.stopPropagation()
    if (viewport.current !== null) tools.use(event.target as Element, viewport.current.pointOf(event))
  }
  const hosts = useMemo(() => hostsOnMap(show), [show])
  const parts = { show, hosts, marks, selection, select }
  return (
    <main class={`map${isPast ? ' replayed' : ''}`}>
      <div
        ref={frame}
        class={`frame${tools.tool === 'select' ? '' : ' drawing'}`}
        onClickCapture={clicked}
        onContextMenu={menu.open}
        onDblClick={(event) => tools.tool === 'select' && menu.rename(event)}
        onPointerMove={(event) =>
          tools.band && viewport.current && tools.pointed(viewport.current.pointOf(event))
        }
        onFocusIn={({ target }) => viewport.current?.reveal(target as Element)}
      >
        <div ref={world} class={`world${isDense(graph) ? ' dense' : ''}`}>
          <Links links={links} rates={rates} {...parts} />
          <Band {...tools} />
          <Nodes nodes={nodes} {...parts} />
        </div>
      </div>
      {draw === null ? <div class="bar tools">{children}</div> : <Toolbar {...tools} />}
      <ZoomButtons zoom={zoom} arrangement={arrangement} />
      <HostLegend {...parts} />
      <FaultList class="bar" faults={show === null ? [] : listFaults(show)} healing={props.healing} />
      <Notice {...edits} />
      {menu.view}
    </main>
  )
}

function ZoomButtons({ zoom, arrangement }: Pick<MapProps, 'zoom'> & Pick<Shown, 'arrangement'>): VNode {
  return (
    <div class="bar zoom" role="group" aria-label="Zoom">
      <button aria-label="Zoom out" onClick={() => zoom.current?.by(1 / zoomStep)}>
        −
      </button>
      <button aria-label="Zoom in" onClick={() => zoom.current?.by(zoomStep)}>
        +
      </button>
      <button onClick={() => zoom.current?.fit()}>Fit</button>
      {arrangement.isManual && (
        <button title="Forget the places of dragged nodes" onClick={arrangement.reset}>
          Arrange
        </button>
      )}
    </div>
  )
}

interface Shown {
  readonly arrangement: Arrangement
  readonly bounds: Box
  readonly tools: Tools
}

interface Mounted {
  readonly frame: RefObject<HTMLDivElement | null>
  readonly world: RefObject<HTMLDivElement | null>
  readonly viewport: RefObject<Viewport | null>
}

/** Creates the viewport, and keeps the whole map in it when the window or the network changes. */
function useViewport(shown: Shown, zoom: MapProps['zoom']): Mounted {
  const frame = useRef<HTMLDivElement>(null)
  const world = useRef<HTMLDivElement>(null)
  const viewport = useRef<Viewport>(null)
  const latest = useRef(shown)
  latest.current = shown
  const { arrangement } = shown
  useLayoutEffect(() => {
    const created = createViewport(frame.current as HTMLElement, world.current as HTMLElement, {
      bounds: () => latest.current.bounds,
      placeOf: (id) => latest.current.arrangement.places.get(id),
      dragged: (id, to) => {
        const { tools } = latest.current
        if (tools.tool === 'link') tools.beginLink(id)
        else latest.current.arrangement.place(id, to)
      },
      dropped: (element) => {
        const { band, use } = latest.current.tools
        if (band !== null) use(element, band.to)
      }
    })
    viewport.current = zoom.current = created
    const resize = (): void => {
      if (!created.isMoved()) latest.current.arrangement.resize(canvasOf(frame.current as HTMLElement))
    }
    created.fit()
    resize()
    let timer = 0
    const observer = new ResizeObserver(() => {
      created.follow(false)
      created.revealSelected()
      clearTimeout(timer)
      timer = setTimeout(resize, arrangeAfterMs)
    })
    observer.observe(frame.current as HTMLElement)
    return () => {
      clearTimeout(timer)
      observer.disconnect()
    }
  }, [])
  useLayoutEffect(() => viewport.current?.follow(arrangement.isManual), [arrangement.shape])
  return { frame, world, viewport }
}

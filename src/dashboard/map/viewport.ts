/** Pans and zooms the map, and drags its nodes, with mouse, wheel or fingers. */
import { type D3DragEvent, drag } from 'd3-drag'
import { select } from 'd3-selection'
import { type D3ZoomEvent, zoom, zoomIdentity, zoomTransform } from 'd3-zoom'
import { maxFitScale } from '#picture/map/fill.ts'
import type { Point } from '#picture/map/graph.ts'
import type { Box } from '#picture/map/room.ts'
import type { Zoom } from '../state/view.ts'

/** Free room around a whole map, px. */
const margin = { x: 12, y: 48 }
/** The least scale of each level of detail. map.css decides what each one shows. */
const details = [
  ['all', 0.95],
  ['nodes', 0.5]
] as const

export interface Viewport extends Zoom {
  /** Fits the map unless the user has panned or zoomed. `ifHidden`: only if a part of it is outside the window. */
  readonly follow: (ifHidden: boolean) => void
  /** Returns whether the user has panned or zoomed. */
  readonly isMoved: () => boolean
  /** Pans to an element that is outside the window. */
  readonly reveal: (element: Element) => void
  readonly revealSelected: () => void
  /** Returns the place on the map of a pointer. */
  readonly pointOf: (event: MouseEvent) => Point
}

interface Listener {
  readonly bounds: () => Box
  /** Returns the place of a node that can be dragged now. */
  readonly placeOf: (id: string) => Point | undefined
  readonly dragged: (id: string, to: Point) => void
  /** Called at the end of a drag, with the element below the pointer. */
  readonly dropped: (element: Element | null) => void
}

/** Returns the size that a whole map can have, px. */
export function canvasOf({ clientWidth, clientHeight }: HTMLElement): Point {
  return { x: clientWidth - 2 * margin.x, y: clientHeight - 2 * margin.y }
}

const nodeAt = ({ target }: Event): string =>
  (target as Element).closest<HTMLElement>('[data-node]')?.dataset['node'] ?? ''

/** Moves `world` inside `frame`. Sets styles directly, so that a gesture renders no component. */
export function createViewport(frame: HTMLElement, world: HTMLElement, listener: Listener): Viewport {
  const area = select(frame)
  let isMoved = false
  const zooming = zoom<HTMLElement, unknown>()
    .scaleExtent([0.03, 3])
    .clickDistance(4)
    .on('zoom', ({ transform: { x, y, k }, sourceEvent }: D3ZoomEvent<HTMLElement, unknown>) => {
      isMoved ||= sourceEvent !== null
      world.style.transform = `translate(${x}px, ${y}px) scale(${k})`
      world.style.setProperty('--scale', k.toFixed(2))
      world.dataset['detail'] = details.find(([, least]) => k >= least)?.[0] ?? 'names'
    })
  dragNodes(frame, listener)
  area.call(zooming).on('dblclick.zoom', null)
  const fit = (): void => {
    const { left, top, right, bottom } = listener.bounds()
    const { clientWidth: width, clientHeight: height } = frame
    const canvas = canvasOf(frame)
    const scales = [canvas.x / (right - left), canvas.y / (bottom - top)]
    const scale = Math.max(0.03, Math.min(maxFitScale, ...scales))
    const centred = zoomIdentity.translate(width / 2, height / 2).scale(scale)
    zooming.transform(area, centred.translate(-(left + right) / 2, -(top + bottom) / 2))
    isMoved = false
  }
  const isInside = ([x, y]: readonly [number, number]): boolean =>
    x >= 0 && y >= 0 && x <= frame.clientWidth && y <= frame.clientHeight
  const inFrame = (x: number, y: number): [number, number] => {
    const { left, top } = frame.getBoundingClientRect()
    return [x - left, y - top]
  }
  const reveal = (element: Element): void => {
    const { x, y, width, height } = element.getBoundingClientRect()
    const centre = inFrame(x + width / 2, y + height / 2)
    if (!isInside(centre)) zooming.translateTo(area, ...zoomTransform(frame).invert(centre))
  }
  return {
    fit,
    isMoved: () => isMoved,
    by: (factor) => {
      zooming.scaleBy(area, factor)
      isMoved = true
    },
    follow: (ifHidden) => {
      const { left, top, right, bottom } = listener.bounds()
      const now = zoomTransform(frame)
      const isWhole = isInside(now.apply([left, top])) && isInside(now.apply([right, bottom]))
      if (!isMoved && !(ifHidden && isWhole)) fit()
    },
    reveal,
    revealSelected: () => world.querySelectorAll('.selected').forEach(reveal),
    pointOf: ({ clientX, clientY }) => {
      const [x, y] = zoomTransform(frame).invert(inFrame(clientX, clientY))
      return { x, y }
    }
  }
}

/** Must listen before the zoom does, which then gets no gesture that begins on a node. */
function dragNodes(frame: HTMLElement, { placeOf, dragged, dropped }: Listener): void {
  type Grip = Point & { readonly id: string }
  type Dragging = D3DragEvent<HTMLElement, unknown, Grip>
  const clickDistance = 4
  let isDragged = false
  /** From the centre of the node to the pointer. */
  let offset = { x: 0, y: 0 }
  const dragging = drag<HTMLElement, unknown, Grip>()
    .container(frame)
    .clickDistance(clickDistance)
    .filter((event: MouseEvent) => !event.button && placeOf(nodeAt(event)) !== undefined)
    .subject(({ sourceEvent, ...pointer }: Dragging) => {
      const id = nodeAt(sourceEvent as Event)
      const place = placeOf(id) as Point
      const [x, y] = zoomTransform(frame).apply([place.x, place.y])
      isDragged = false
      offset = { x: pointer.x - x, y: pointer.y - y }
      return { id, x, y }
    })
    .on('drag', ({ subject, x, y }: Dragging) => {
      isDragged ||= Math.hypot(x - subject.x, y - subject.y) > clickDistance
      const [toX, toY] = zoomTransform(frame).invert([x, y])
      if (isDragged) dragged(subject.id, { x: toX, y: toY })
    })
    .on('end', ({ x, y }: Dragging) => {
      const { left, top } = frame.getBoundingClientRect()
      if (isDragged) dropped(document.elementFromPoint(left + x + offset.x, top + y + offset.y))
    })
  select(frame).call(dragging)
}

/** Finds free room for the labels of a map. Pure. */
import type { Point } from './graph.ts'

export interface Box {
  readonly left: number
  readonly top: number
  readonly right: number
  readonly bottom: number
}

export interface Label extends Point {
  /** None of its usual spots was free. */
  readonly isCrowded: boolean
  /** The point that it describes. */
  readonly anchor: Point
  readonly size: Point
}

export interface LabelRequest {
  readonly size: Point
  readonly anchor: Point
  /** Centres in order of preference. */
  readonly spots: readonly Point[]
  /** The id of the link on whose line it may stand. */
  readonly link?: string
}

const cellSize = 48

/** Boxes by the cells that they touch, which keeps the search for room linear. */
class Grid {
  readonly #cells = new Map<number, { readonly box: Box; readonly owner: string }[]>()

  add(box: Box, owner = ''): void {
    for (const cell of cellsOf(box)) {
      if (!this.#cells.has(cell)) this.#cells.set(cell, [])
      this.#cells.get(cell)?.push({ box, owner })
    }
  }

  isFree(wanted: Box, ignored?: string): boolean {
    return !cellsOf(wanted).some((cell) =>
      this.#cells.get(cell)?.some(({ box, owner }) => owner !== ignored && overlap(box, wanted))
    )
  }
}

export class Room {
  readonly boxes: Box[] = []
  readonly #taken = new Grid()
  readonly #lines = new Grid()
  readonly #movesCrowded: boolean

  /** `movesCrowded`: a crowded label goes to the nearest free room, however far that is. */
  constructor(movesCrowded: boolean) {
    this.#movesCrowded = movesCrowded
  }

  take(box: Box): void {
    this.boxes.push(box)
    this.#taken.add(box)
  }

  /** Marks a point of a line, which other labels avoid if they can. */
  markLine(point: Point, link: string): void {
    this.#lines.add(around(point, { x: 4, y: 4 }), link)
  }

  place({ size, anchor, spots, link }: LabelRequest): Label {
    const isFree = (spot: Point): boolean => this.#taken.isFree(around(spot, size))
    const usual =
      spots.find((spot) => isFree(spot) && this.#lines.isFree(around(spot, size), link)) ?? spots.find(isFree)
    const found = usual ?? (this.#movesCrowded ? nearest(anchor, isFree) : undefined)
    if (found !== undefined) this.take(around(found, size))
    return { ...(found ?? spots[0] ?? anchor), anchor, size, isCrowded: usual === undefined }
  }
}

function nearest({ x, y }: Point, isFree: (spot: Point) => boolean): Point {
  for (let distance = 16; ; distance += 12)
    for (let angle = 0; angle < 2 * Math.PI; angle += Math.PI / 8) {
      const spot = { x: x + Math.cos(angle) * distance, y: y + Math.sin(angle) * distance }
      if (isFree(spot)) return spot
    }
}

export function around({ x, y }: Point, size: Point): Box {
  return { left: x - size.x / 2, right: x + size.x / 2, top: y - size.y / 2, bottom: y + size.y / 2 }
}

function overlap(a: Box, b: Box): boolean {
  return a.left < b.right && b.left < a.right && a.top < b.bottom && b.top < a.bottom
}

function cellsOf({ left, top, right, bottom }: Box): number[] {
  const cells: number[] = []
  for (let x = Math.floor(left / cellSize); x <= right / cellSize; x++)
    for (let y = Math.floor(top / cellSize); y <= bottom / cellSize; y++) cells.push(x * 65_536 + y)
  return cells
}

/**
 * Arranges a VIOLIN by host: a column is a host, a line is a vLAN. An entity hangs below its line in the column
 * of its host; one with several vLANs has a pole with a tap on each. Pure, so that the dashboard and files show the same.
 */
import type { Show, ShowEntity, ShowLan } from '#api/results.ts'

type Nic = ShowEntity['nics'][number]

/** Sizes of the densities: cards, names, dots. */
const densities = [
  {
    card: 26,
    step: 32,
    lane: 24,
    min: 118,
    max: 150,
    under: 20,
    after: 20,
    bare: 46,
    pill: 70,
    gap: 8,
    top: 30
  },
  {
    card: 20,
    step: 23,
    lane: 18,
    min: 62,
    max: 96,
    under: 14,
    after: 12,
    bare: 32,
    pill: 58,
    gap: 6,
    top: 24
  },
  { card: 13, step: 16, lane: 11, min: 13, max: 13, under: 9, after: 9, bare: 21, pill: 20, gap: 3, top: 20 }
] as const

export type Density = 0 | 1 | 2

/** Widest window in which the names of vLANs stand above their lines instead of beside them. */
const narrowWidth = 660
const labelWidth = 150
/** Widest window whose columns continue to the right. */
const phoneWidth = 480
/** Widest part of a column with poles. */
const maxPolesWidth = 72
/** Room for the name of a vLAN above its line. */
const headHeight = 24
/** A small card needs this width for its icon and margins, and for each character of its name. */
const cardFrameWidth = 30
const characterWidth = 9

export interface Column {
  readonly host: string
  readonly x: number
  readonly width: number
}

export interface Card {
  readonly entity: ShowEntity
  readonly x: number
  readonly y: number
  readonly width: number
  readonly height: number
  /** It has a pole. */
  readonly isJoint: boolean
}

export interface Wire {
  readonly entity: string
  /** Path data of SVG. */
  readonly path: string
}

export interface Tap {
  readonly entity: string
  readonly nic: Nic
  readonly x: number
  readonly y: number
}

export interface Pill {
  readonly lan: string
  readonly role: 'active' | 'standby'
  readonly x: number
  readonly y: number
}

export interface Board {
  readonly density: Density
  readonly isNarrow: boolean
  readonly labelWidth: number
  readonly width: number
  readonly height: number
  readonly pillWidth: number
  readonly columns: readonly Column[]
  readonly lines: readonly { readonly lan: ShowLan; readonly y: number }[]
  readonly cards: readonly Card[]
  readonly wires: readonly Wire[]
  readonly taps: readonly Tap[]
  /** Crossings of a pole and a line that it does not join. */
  readonly hops: readonly { readonly x: number; readonly y: number }[]
  readonly pills: readonly Pill[]
}

/** Cards per line and column, and lanes for poles per column, that the picture keeps free. */
export interface Reserved {
  readonly cells: ReadonlyMap<string, number>
  readonly lanes: ReadonlyMap<string, number>
}

export const nothingReserved: Reserved = { cells: new Map(), lanes: new Map() }

interface Spread {
  readonly lans: readonly ShowLan[]
  readonly rows: ReadonlyMap<string, number>
  /** Entities by {@link cellKey}. */
  readonly cells: ReadonlyMap<string, readonly ShowEntity[]>
  /** Lane of each pole, and the number of lanes of each host. */
  readonly laneOf: ReadonlyMap<string, number>
  readonly lanes: ReadonlyMap<string, number>
  /** Width of a small card that shows the longest name whole. */
  readonly wholeNameWidth: number
}

/** Returns the hosts of the picture: all that hold the VIOLIN, in the order of their names. */
export function columnHosts(show: Show): string[] {
  const used = show.entities.flatMap(({ host }) => host ?? [])
  return [...new Set([...show.hosts, ...used])].toSorted()
}

/** Adds what this state needs, so that nothing jumps when an entity comes back. */
export function reserve(before: Reserved, show: Show): Reserved {
  const { cells, lanes } = spread(show)
  const larger = (one: ReadonlyMap<string, number>, other: Iterable<readonly [string, number]>) => {
    const result = new Map(one)
    for (const [key, count] of other) result.set(key, Math.max(count, result.get(key) ?? 0))
    return result
  }
  const counts = Array.from(cells, ([key, all]) => [key, all.length] as const)
  return { cells: larger(before.cells, counts), lanes: larger(before.lanes, lanes) }
}

/**
 * Arranges with the largest density that fits; names are worth some scrolling. `usualHeight` decides, so that a panel
 * that takes room for a moment does not change the density.
 */
export function fitBoard(
  show: Show,
  width: number,
  height: number,
  usualHeight: number,
  reserved: Reserved
): Board {
  const dots = arrange(show, width, height, 2, reserved)
  // With many vLANs even the dots scroll, and would save little height.
  const leastHeight = Math.max(usualHeight, arrange(show, width, 0, 2, reserved).height)
  const maxHeights = [1.15 * usualHeight, 2 * leastHeight]
  // Dots replace names only if they need less width.
  const maxWidth = width < phoneWidth ? Infinity : Math.max(width, dots.width)
  for (const [density, maxHeight] of maxHeights.entries()) {
    const board = arrange(show, width, 0, density as Density, reserved)
    if (board.width <= maxWidth && board.height <= maxHeight)
      return arrange(show, width, height, density as Density, reserved)
  }
  return dots
}

export function arrange(
  show: Show,
  width: number,
  height: number,
  density: Density,
  reserved: Reserved = nothingReserved
): Board {
  const size = densities[density]
  const isNarrow = width < narrowWidth
  const layout = spread(show)
  const left = isNarrow ? 0 : labelWidth
  const columns = placeColumns(columnHosts(show), layout, reserved, density, width - left, left, isNarrow)
  const total = columns.reduce((end, column) => Math.max(end, column.x + column.width), left)
  const lineYs = placeLines(layout, reserved, columns, density, height, isNarrow)
  const grid: Grid = { layout, reserved, columns, lineYs, density }
  return {
    density,
    isNarrow,
    labelWidth: left,
    width: total,
    height: lineYs.at(-1) ?? 0,
    pillWidth: size.pill,
    columns,
    lines: layout.lans.map((lan, row) => ({ lan, y: lineYs[row] as number })),
    ...hangEntities(grid),
    pills: placePills(layout.lans, lineYs, columns, size.pill)
  }
}

interface Grid {
  readonly layout: Spread
  readonly reserved: Reserved
  readonly columns: readonly Column[]
  readonly lineYs: readonly number[]
  readonly density: Density
}

interface Hanging {
  readonly cards: Card[]
  readonly wires: Wire[]
  readonly taps: Tap[]
  readonly hops: { readonly x: number; readonly y: number }[]
}

/** Hangs each entity below the first line that it joins, in the column of its host. */
function hangEntities({ layout, reserved, columns, lineYs, density }: Grid): Hanging {
  const size = densities[density]
  const hanging: Hanging = { cards: [], wires: [], taps: [], hops: [] }
  for (const [key, entities] of layout.cells) {
    const [row, host] = parseCellKey(key)
    const column = columns.find((one) => one.host === host)
    const lineY = lineYs[row]
    if (column === undefined || lineY === undefined) continue
    const { inner, perLine, cardWidth } = cellOf(column, layout, reserved, density)
    for (const [index, entity] of entities.entries()) {
      const x = inner + (index % perLine) * (cardWidth + size.gap)
      const y = lineY + size.under + Math.floor(index / perLine) * size.step
      const middle = y + size.card / 2
      const lane = layout.laneOf.get(entity.name)
      hanging.cards.push({ entity, x, y, width: cardWidth, height: size.card, isJoint: lane !== undefined })
      const pole = column.x + 16 + (lane ?? 0) * laneWidth(host, layout, reserved, density)
      if (lane !== undefined) addPole(hanging, entity, pole, x, middle, layout, lineYs)
      else if (entity.nics.length > 0 && index % perLine === 0)
        hanging.wires.push({ entity: entity.name, path: `M${inner - size.gap - 4} ${lineY}V${middle}H${x}` })
    }
  }
  return hanging
}

function addPole(
  { wires, taps, hops }: Hanging,
  entity: ShowEntity,
  x: number,
  cardX: number,
  middle: number,
  { rows }: Spread,
  lineYs: readonly number[]
): void {
  const joined = rowsOf(entity, rows)
  const first = joined[0] as number
  const last = joined.at(-1) as number
  wires.push({ entity: entity.name, path: `M${x} ${lineYs[first]}V${lineYs[last]}M${x} ${middle}H${cardX}` })
  for (let row = first + 1; row < last; row++)
    if (!joined.includes(row)) hops.push({ x, y: lineYs[row] as number })
  for (const nic of entity.nics) {
    const row = rows.get(nic.lan)
    if (row !== undefined) taps.push({ entity: entity.name, nic, x, y: lineYs[row] as number })
  }
}

/** Returns the part of an address that differs within its network, such as `.12`. */
export function shortAddress(ip: string | undefined, subnet: string | null): string {
  if (ip === undefined) return ''
  const [address = '', prefixLength] = ip.split('/')
  if (!address.includes('.')) return address
  const bits = Number(subnet?.split('/')[1] ?? prefixLength ?? 24)
  return `.${address
    .split('.')
    .slice(Math.min(3, Math.floor(bits / 8)))
    .join('.')}`
}

function cellKey(row: number, host: string): string {
  return `${row} ${host}`
}

function parseCellKey(key: string): [row: number, host: string] {
  const space = key.indexOf(' ')
  return [Number(key.slice(0, space)), key.slice(space + 1)]
}

/** Returns the lines that an entity joins, from the top; a vLAN that is not shown has none. */
function rowsOf({ nics }: ShowEntity, rows: ReadonlyMap<string, number>): number[] {
  const joined = nics.flatMap(({ lan }) => rows.get(lan) ?? [])
  return [...new Set(joined)].toSorted((a, b) => a - b)
}

function spread(show: Show): Spread {
  const lans = orderLans(show)
  const rows = new Map(lans.map(({ name }, row) => [name, row]))
  const joints = show.entities
    .filter((entity) => rowsOf(entity, rows).length > 1)
    .toSorted((a, b) => (rowsOf(a, rows)[0] as number) - (rowsOf(b, rows)[0] as number))
  const laneOf = new Map<string, number>()
  /** Last line of the latest pole in each lane of a host. */
  const ends = new Map<string, number[]>()
  for (const entity of joints) {
    const joined = rowsOf(entity, rows)
    const laneEnds = ends.get(hostOf(entity)) ?? []
    const free = laneEnds.findIndex((end) => end < (joined[0] as number))
    const lane = free < 0 ? laneEnds.length : free
    laneEnds[lane] = joined.at(-1) as number
    ends.set(hostOf(entity), laneEnds)
    laneOf.set(entity.name, lane)
  }
  const cells = new Map<string, ShowEntity[]>()
  for (const entity of [...joints, ...show.entities.filter(({ name }) => !laneOf.has(name))]) {
    const key = cellKey(rowsOf(entity, rows)[0] ?? 0, hostOf(entity))
    cells.set(key, [...(cells.get(key) ?? []), entity])
  }
  const lanes = new Map(Array.from(ends, ([host, laneEnds]) => [host, laneEnds.length]))
  const longestName = Math.max(0, ...show.entities.map(({ name }) => name.length))
  return { lans, rows, cells, laneOf, lanes, wholeNameWidth: cardFrameWidth + longestName * characterWidth }
}

function hostOf({ host, hosts }: ShowEntity): string {
  return host ?? hosts[0] ?? ''
}

/** Orders the vLANs so that each is near those that an entity joins to it, from the one that joins most. */
function orderLans({ lans, entities }: Show): ShowLan[] {
  const joints = entities.filter(({ nics }) => nics.length > 1)
  const neighbours = new Map(lans.map(({ name }) => [name, new Set<string>()]))
  for (const { nics } of joints)
    for (const { lan } of nics)
      for (const { lan: other } of nics) if (lan !== other) neighbours.get(lan)?.add(other)
  const left = new Map(lans.map((lan) => [lan.name, lan]))
  const ordered: ShowLan[] = []
  while (left.size > 0) {
    const degree = (name: string): number => neighbours.get(name)?.size ?? 0
    const queue = [[...left.keys()].reduce((best, name) => (degree(name) > degree(best) ? name : best))]
    for (const name of queue) {
      const lan = left.get(name)
      if (lan === undefined) continue
      left.delete(name)
      ordered.push(lan)
      queue.push(...(neighbours.get(name) ?? []))
    }
  }
  return ordered
}

/** Returns where the cards of a column begin, how many fit beside each other, and their width. */
function cellOf(
  { host, x, width }: Column,
  layout: Spread,
  reserved: Reserved,
  density: Density
): { readonly inner: number; readonly perLine: number; readonly cardWidth: number } {
  const size = densities[density]
  const padding = paddingOf(host, layout, reserved, density)
  const availableWidth = width - padding - 14 + size.gap
  const wantedWidth = Math.max(size.min, Math.min(size.max, layout.wholeNameWidth))
  const perLine = density === 0 ? 1 : Math.max(1, Math.floor(availableWidth / (wantedWidth + size.gap)))
  const cardWidth = Math.max(size.min, Math.min(size.max, Math.floor(availableWidth / perLine) - size.gap))
  return { inner: x + padding, perLine, cardWidth }
}

function lanesOf(host: string, layout: Spread, reserved: Reserved): number {
  return Math.max(layout.lanes.get(host) ?? 0, reserved.lanes.get(host) ?? 0)
}

/** Many poles stand closer, so that room for cards remains. */
function laneWidth(host: string, layout: Spread, reserved: Reserved, density: Density): number {
  return Math.min(densities[density].lane, maxPolesWidth / Math.max(1, lanesOf(host, layout, reserved)))
}

function paddingOf(host: string, layout: Spread, reserved: Reserved, density: Density): number {
  const lanes = lanesOf(host, layout, reserved)
  return 22 + lanes * laneWidth(host, layout, reserved, density) + (density === 2 ? 0 : 4)
}

function placeColumns(
  hosts: readonly string[],
  layout: Spread,
  reserved: Reserved,
  density: Density,
  availableWidth: number,
  left: number,
  isNarrow: boolean
): Column[] {
  const { min, gap } = densities[density]
  // Dots need room for several beside each other.
  const inner = density === 2 ? 4 * (min + gap) : min
  const minWidth = isNarrow ? 150 : ([150, 132, 110] as const)[density]
  const widths = hosts.map((host) =>
    Math.max(minWidth, paddingOf(host, layout, reserved, density) + inner + 14)
  )
  const spare = Math.max(0, availableWidth - widths.reduce((sum, width) => sum + width, 0))
  let x = left
  return hosts.map((host, index) => {
    const column = { host, x, width: Math.floor((widths[index] as number) + spare / hosts.length) }
    x += column.width
    return column
  })
}

/** Returns the height of each line, and after them the end of the picture. */
function placeLines(
  layout: Spread,
  reserved: Reserved,
  columns: readonly Column[],
  density: Density,
  height: number,
  isNarrow: boolean
): number[] {
  const size = densities[density]
  const head = isNarrow ? headHeight : 0
  const heights = layout.lans.map((_, row) => {
    const cardLines = columns.map((column) => {
      const key = cellKey(row, column.host)
      const count = Math.max(layout.cells.get(key)?.length ?? 0, reserved.cells.get(key) ?? 0)
      return Math.ceil(count / cellOf(column, layout, reserved, density).perLine)
    })
    const maxLines = Math.max(0, ...cardLines)
    return head + (maxLines === 0 ? size.bare : size.under + maxLines * size.step + size.after)
  })
  const tight = size.top + heights.reduce((sum, one) => sum + one, 0)
  const spacing = Math.min(density === 0 ? 34 : 14, Math.floor((height - tight) / (layout.lans.length + 1)))
  let y = size.top + head + Math.max(0, spacing) / 2
  return [0, ...heights].map((one) => (y += one === 0 ? 0 : one + Math.max(0, spacing)))
}

function placePills(
  lans: readonly ShowLan[],
  lineYs: readonly number[],
  columns: readonly Column[],
  width: number
): Pill[] {
  return lans.flatMap(({ name, vswitch, isWire }, row) =>
    (['active', 'standby'] as const).flatMap((role) => {
      const column = columns.find(({ host }) => host === vswitch[role])
      if (column === undefined || isWire === true) return []
      return [{ lan: name, role, x: column.x + column.width - 12 - width, y: lineYs[row] as number }]
    })
  )
}

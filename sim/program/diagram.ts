/**
 * The last events of a run as a sequence diagram in text: a column a host, a row an event, time downwards.
 *
 *       time   host 0       host 1       host 2
 *     12.3401    ├───beat 7────▶│            │     0.4 ms
 *     12.3402    ├────────beat 7─────────×   │     lost
 *     ━━━━━━━━ kill 0 for 3000 ms ━━━━━━━━━━━━
 *     12.3500    ● dies         │            │
 *
 * Draws only new information: a message equal to the last one of its kind on that path is counted instead.
 */
import { type TraceEntry, formatTraceEntry } from '../trace.ts'

const gutter = 11
/** Room behind the last column for transmission time or delivery status. */
const margin = 9
const minColumn = 12
const maxColumn = 22
/** Rows without counters; the newest messages are always among them. */
const maxRows = 44
const newest = 10
/** Labels of status messages. */
const statusLabels: ReadonlySet<string> = new Set(['with', 'lost', 'alone'])
const legend = [
  'beat N: the active of term N; with N: an edge that follows it; lost N: an edge that lost it; ┊ stalled'
]

type Message = Extract<TraceEntry, { kind: 'message' }>
type Row = { readonly line: TraceEntry } | { readonly skipped: readonly Message[] }

/** The subject of a diagram: its hosts get columns first, and other vLANs are omitted. */
export interface Focus {
  readonly hosts: readonly number[]
  readonly lan: number | null
}

/** Extracts hosts and vLAN from the message of a violation. */
export function focusOf(what: string): Focus {
  const lan = /\bvLAN (\d+)/.exec(what)?.[1]
  const lists = what.matchAll(/\bhosts? (\d+(?:(?:, | and | > )\d+)*)/g)
  const hosts = Array.from(lists, ([, list]) => (list as string).split(/\D+/).map(Number)).flat()
  return {
    hosts: [...new Set(hosts)],
    lan: lan === undefined ? null : Number(lan)
  }
}

/** Draws the end of a trace for a terminal of `width` columns. */
export function diagram(events: readonly TraceEntry[], width: number, focus: Focus): string[] {
  const lines = filterLan(events, focus.lan)
  const notable = notableEntries(lines)
  const room = Math.max(2, Math.floor((width - gutter - margin) / minColumn))
  const drawn = chooseHosts(notable, focus.hosts, room)
  if (drawn.length === 0) return notable.map(formatTraceEntry)
  const column = Math.min(maxColumn, Math.floor((width - gutter - margin) / drawn.length))
  const canvas = new Canvas(drawn, column, width)
  const rows = buildRows(lines, new Set(notable), new Set(drawn))
  const first = rows.find((row) => 'line' in row)
  for (const line of lines) {
    if (first !== undefined && line === first.line) break
    canvas.track(line)
  }
  const involved = new Set(notable.flatMap(hostsOf))
  const others = [...involved].filter((host) => !drawn.includes(host)).length
  return [
    canvas.heading(),
    ...rows.map((row) => ('line' in row ? canvas.row(row.line) : canvas.skipped(row.skipped))),
    ...(others > 0 ? [`${others} more hosts are involved: widen the terminal to see them.`] : []),
    ...(notable.some((line) => line.kind === 'message' && /^(beat|with|lost) /.test(line.what)) ? legend : [])
  ]
}

/** Returns the entries of one vLAN and of none, up to the first violation. */
function filterLan(events: readonly TraceEntry[], lan: number | null): TraceEntry[] {
  const last = events.findLastIndex((line) => line.kind === 'world' && line.text.startsWith('VIOLATED'))
  return events.slice(0, last === -1 ? events.length : last + 1).flatMap((line): TraceEntry[] => {
    const text = line.kind === 'message' ? line.what : line.text
    const own = /^vLAN (\d+): /.exec(text)
    if (own === null || lan === null) return [line]
    if (Number(own[1]) !== lan) return []
    const rest = text.slice(own[0].length)
    return [line.kind === 'message' ? { ...line, what: rest } : { ...line, text: rest }]
  })
}

/** Returns the entries with new content, and the newest messages. */
function notableEntries(lines: readonly TraceEntry[]): TraceEntry[] {
  const last = new Map<string, string>()
  const from = lines.filter((line) => line.kind === 'message').at(-newest)
  const end = from === undefined ? 0 : lines.indexOf(from)
  return lines.filter((line, at) => {
    if (line.kind !== 'message') return true
    const direction = `${line.from} ${line.to} ${kindOf(line.what)}`
    const content = `${line.what} ${line.status}`
    const news = last.get(direction) !== content && last.has(direction)
    last.set(direction, content)
    return (news && kindOf(line.what) !== 'frame') || at >= end
  })
}

/** Returns the first word of a message's label, without the vLAN. */
function kindOf(what: string): string {
  const kind = what.replace(/^vLAN \d+: /, '').split(' ', 1)[0] as string
  return statusLabels.has(kind) ? 'status' : kind
}

function hostsOf(line: TraceEntry): number[] {
  switch (line.kind) {
    case 'message':
      return [line.from, line.to]
    case 'note':
      return [line.host]
    case 'world':
      return []
  }
}

/** Chooses the requested hosts first, then those of the newest entries. */
function chooseHosts(notable: readonly TraceEntry[], wanted: readonly number[], room: number): number[] {
  const chosen = new Set(wanted.slice(0, room))
  for (const line of notable.toReversed()) {
    for (const host of hostsOf(line)) if (chosen.size < room) chosen.add(host)
  }
  return [...chosen].toSorted((a, b) => a - b)
}

function buildRows(
  lines: readonly TraceEntry[],
  notable: ReadonlySet<TraceEntry>,
  drawn: ReadonlySet<number>
): Row[] {
  const shown = lines.filter((line) => notable.has(line) && hostsOf(line).every((host) => drawn.has(host)))
  const kept = new Set(shown.slice(-maxRows))
  const rows: Row[] = []
  let skipped: Message[] = []
  let begun = false
  for (const line of lines) {
    if (!kept.has(line)) {
      if (begun && line.kind === 'message' && hostsOf(line).every((host) => drawn.has(host)))
        skipped.push(line)
      continue
    }
    if (skipped.length > 0) rows.push({ skipped })
    skipped = []
    begun = true
    rows.push({ line })
  }
  return rows
}

/** Draws rows of columns, and tracks the state of each host's lifeline. */
class Canvas {
  readonly #hosts: readonly number[]
  readonly #column: number
  readonly #width: number
  readonly #dead = new Set<number>()
  readonly #stalledUntil = new Map<number, number>()
  #now = 0

  constructor(hosts: readonly number[], column: number, width: number) {
    this.#hosts = hosts
    this.#column = column
    this.#width = width
  }

  heading(): string {
    const cells = this.#hosts.map((host) => center(`host ${host}`, this.#column)).join('')
    return `${'time, s'.padStart(gutter - 2)}  ${cells}`.trimEnd()
  }

  row(line: TraceEntry): string {
    this.track(line)
    switch (line.kind) {
      case 'world':
        // The full message is printed above the diagram.
        return this.#banner(line.atMs, line.text.replace(/^(VIOLATED [^:]*):.*/, '$1'))
      case 'note':
        return this.#line(seconds(line.atMs), this.#noteCells(line.host, line.text))
      case 'message':
        return this.#line(seconds(line.atMs), this.#arrowCells(line), formatResult(line))
    }
  }

  /** Updates the state of the lifelines. */
  track(line: TraceEntry): void {
    this.#now = line.atMs
    if (line.kind !== 'note') return
    const { host, text } = line
    if (text === 'dies' || text === 'loses power') this.#dead.add(host)
    else if (text === 'starts') this.#dead.delete(host)
    const stall = /stalls for (\d+) ms$/.exec(text)
    if (stall !== null) this.#stalledUntil.set(host, line.atMs + Number(stall[1]))
  }

  skipped(messages: readonly Message[]): string {
    const counts = new Map<string, number>()
    for (const { what, status } of messages) {
      const kind = kindOf(what)
      const name = status === 'arrived' ? kind : `${kind} ${status}`
      counts.set(name, (counts.get(name) ?? 0) + 1)
    }
    const text = [...counts].map(([name, count]) => `${count} ${name}`).join(', ')
    return `${' '.repeat(gutter)}  ⋮ ${truncate(text, this.#width - gutter - 4)}`
  }

  #banner(atMs: number, text: string): string {
    const room = this.#width - gutter
    const label = truncate(text, room - 8)
    return `${seconds(atMs)}  ━━━ ${label} ${'━'.repeat(Math.max(3, room - label.length - 6))}`
  }

  #noteCells(host: number, text: string): string[] {
    const cells = this.#incarnationlines()
    const at = this.#center(host)
    const right = cells.length + margin - at - 2
    const label = ` ${text} `
    cells[at] = '●'
    const start = label.length <= right || at < label.length ? at + 1 : at - label.length
    put(cells, start, start > at ? truncate(label, right) : label)
    return cells
  }

  #arrowCells({ from, to, what, status }: Message): string[] {
    const cells = this.#incarnationlines()
    const a = this.#center(from)
    const b = this.#center(to)
    const step = b > a ? 1 : -1
    // The arrow of an undelivered message ends midway.
    const end = status === 'arrived' || status === 'refused' ? b - step : b - step * 3
    for (let at = a + step; at !== end + step; at += step) cells[at] = '─'
    cells[a] = step > 0 ? '├' : '┤'
    cells[end] = status === 'arrived' ? (step > 0 ? '▶' : '◀') : '×'
    const left = Math.min(a, end) + 1
    const room = Math.abs(end - a) - 1
    const label = truncate(what, room - 2)
    put(cells, left + Math.floor((room - label.length) / 2), label)
    return cells
  }

  #incarnationlines(): string[] {
    const cells = Array.from({ length: this.#hosts.length * this.#column }, () => ' ')
    for (const host of this.#hosts) {
      const alive = (this.#stalledUntil.get(host) ?? 0) > this.#now ? '┊' : '│'
      cells[this.#center(host)] = this.#dead.has(host) ? ' ' : alive
    }
    return cells
  }

  #center(host: number): number {
    return this.#hosts.indexOf(host) * this.#column + Math.floor(this.#column / 2)
  }

  #line(time: string, cells: readonly string[], behind = ''): string {
    return `${time.padStart(gutter - 2)}  ${cells.join('')}${behind === '' ? '' : ` ${behind}`}`.trimEnd()
  }
}

function formatResult({ status, tookMs }: Message): string {
  return status === 'arrived' ? `${tookMs < 10 ? tookMs.toFixed(1) : Math.round(tookMs)} ms` : status
}

function seconds(atMs: number): string {
  return (atMs / 1_000).toFixed(4).padStart(gutter - 2)
}

function put(cells: string[], at: number, text: string): void {
  for (let i = 0; i < text.length; i++) cells[at + i] = text[i] as string
}

function truncate(text: string, room: number): string {
  if (room <= 0) return ''
  return text.length <= room ? text : `${text.slice(0, room - 1)}…`
}

function center(text: string, width: number): string {
  const left = Math.floor(width / 2) - Math.floor(text.length / 2)
  return `${' '.repeat(Math.max(0, left))}${text}`.padEnd(width)
}

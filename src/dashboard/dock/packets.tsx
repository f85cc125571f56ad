/** The live list of the packets of a capture. Only the rows in view are drawn. */
import type { RefObject, VNode } from 'preact'
import { useLayoutEffect, useMemo, useRef, useState } from 'preact/hooks'
import { filterOf, type PacketFilter } from '#packet/filter.ts'
import { type ListedPacket, maxListedPackets } from '#packet/list.ts'
import { CodeSpans } from '../base/code-spans.tsx'
import { Action } from '../base/action.tsx'
import type { Capture } from '../state/captures.ts'
import { formatPacketTime, PacketDetails, placeAfter } from './packet-details.tsx'

/** Height of a row in dock.css, pixels. */
const rowHeight = 22
const columns = ['Time', 'Source', 'Destination', 'Protocol', 'Length', 'Summary'] as const

interface PacketsProps {
  readonly capture: Capture
  readonly isShown: boolean
}

interface Pause {
  readonly capture: Capture
  readonly packets: readonly ListedPacket[]
  readonly opened: ListedPacket | null
}

export function Packets({ capture, isShown }: PacketsProps): VNode {
  const [filter, setFilter] = useState('')
  const [pause, setPause] = useState<Pause | null>(null)
  const isPaused = pause?.capture === capture
  const last = useRef<readonly ListedPacket[]>([])
  if (isShown) last.current = isPaused ? pause.packets : capture.packets.read()
  const packets = last.current
  const parsed = useMemo(() => filterOf(filter), [filter])
  const rows = useMemo(() => packets.filter(parsed.matches), [packets, parsed])
  const hint = hintOf(parsed)
  const setPaused = (isWanted: boolean): void =>
    setPause(isWanted ? { capture, packets, opened: null } : null)
  const opened = isPaused ? pause.opened : null
  // The list pauses, or new packets would move the opened one out of view.
  const open = (packet: ListedPacket | null): void => setPause({ capture, packets, opened: packet })
  const root = useRef<HTMLDivElement>(null)
  useLayoutEffect(() => {
    // On a phone, the keyboard would cover the list.
    const first = matchMedia('(pointer: coarse)').matches ? '.rows' : 'input'
    root.current?.querySelector<HTMLElement>(first)?.focus()
  }, [capture])
  const close = (): void => {
    open(null)
    root.current?.querySelector<HTMLElement>('.rows')?.focus()
  }
  const pressed = (event: KeyboardEvent): void => {
    if (event.key !== 'Escape' || opened === null) return
    event.stopPropagation()
    close()
  }
  return (
    <div ref={root} class="packets" onKeyDown={pressed}>
      <div class="tools">
        <input
          type="search"
          aria-label="Filter packets"
          aria-invalid={parsed.problem !== null}
          placeholder="Filter: icmp or arp, host 10.0.0.1, not port 22"
          spellcheck={false}
          value={filter}
          onInput={({ currentTarget }) => setFilter(currentTarget.value)}
        />
        <Controls
          capture={capture}
          isPaused={isPaused}
          setPaused={setPaused}
          matching={filter.trim() === '' || parsed.problem !== null ? null : rows.length}
        />
      </div>
      <p class="filter-hint" role="status">
        {hint}
      </p>
      <div class="split">
        <Rows
          rows={rows}
          opened={opened}
          open={open}
          isFollowing={!isPaused}
          scrolledBack={() => setPaused(capture.isRunning)}
        />
        {opened !== null && <PacketDetails key={opened.number} packet={opened} close={close} />}
      </div>
    </div>
  )
}

function hintOf({ problem, texts: [text] }: PacketFilter): string {
  if (problem !== null) return `The filter is not applied: ${problem}`
  return text === undefined ? '' : `"${text}" is searched as text in each line`
}

interface ControlsProps {
  readonly capture: Capture
  readonly isPaused: boolean
  readonly setPaused: (isWanted: boolean) => void
  /** Null: no filter applies. */
  readonly matching: number | null
}

function Controls({ capture, isPaused, setPaused, matching }: ControlsProps): VNode {
  return (
    <>
      <Action
        class={isPaused ? 'call' : ''}
        obstacle={!capture.isRunning && !isPaused && 'The capture has ended'}
        onClick={() => setPaused(!isPaused)}
      >
        {isPaused ? 'Resume' : 'Pause'}
      </Action>
      <span class="count">
        {describeCount(capture, matching)}
        {capture.problem !== '' && (
          <span class="broken" role="alert">
            <CodeSpans text={` · ${capture.problem}`} />
          </span>
        )}
      </span>
      <Action obstacle={capture.bytes === 0 && 'Nothing has been captured'} onClick={() => capture.save()}>
        {capture.isRunning ? 'Stop and save' : 'Save again'}
      </Action>
    </>
  )
}

function describeCount({ packets: { count, dropped }, isRunning }: Capture, matching: number | null): string {
  return [
    `${count.toLocaleString('en')} ${count === 1 ? 'packet' : 'packets'}`,
    count > maxListedPackets && `the newest ${maxListedPackets.toLocaleString('en')} are listed`,
    matching !== null && `${matching.toLocaleString('en')} shown`,
    dropped > 0 && `${dropped.toLocaleString('en')} dropped`,
    !isRunning && 'ended'
  ]
    .filter(Boolean)
    .join(' · ')
}

interface RowsProps {
  readonly rows: readonly ListedPacket[]
  readonly opened: ListedPacket | null
  readonly open: (packet: ListedPacket | null) => void
  /** The list scrolls to each new packet. */
  readonly isFollowing: boolean
  /** Called when the user leaves the end of a list that follows. */
  readonly scrolledBack: () => void
}

function Rows({ rows, opened, open, isFollowing, scrolledBack }: RowsProps): VNode {
  const list = useRef<HTMLDivElement>(null)
  const [top, setTop] = useState(0)
  const endTop = useRef(0)
  useLayoutEffect(() => {
    const element = list.current as HTMLDivElement
    if (isFollowing) element.scrollTop = element.scrollHeight
    endTop.current = element.scrollTop
    setTop(element.scrollTop)
  }, [rows, isFollowing])
  const scrolled = ({ scrollTop, scrollHeight, clientHeight }: HTMLElement): void => {
    setTop(scrollTop)
    // A list that grows taller also scrolls back, but stays at its end.
    const isAtEnd = scrollTop + clientHeight > scrollHeight - 2
    if (isFollowing && scrollTop < endTop.current && !isAtEnd) scrolledBack()
  }
  const pressed = useRowKeys(list, { rows, opened, open })
  const count = Math.ceil(innerHeight / rowHeight)
  const first = Math.max(0, Math.min(Math.floor(top / rowHeight), rows.length - count))
  return (
    <div
      ref={list}
      class="rows"
      role="grid"
      aria-label="Packets"
      aria-rowcount={rows.length + 1}
      tabIndex={0}
      onKeyDown={pressed}
      onScroll={({ currentTarget }) => scrolled(currentTarget)}
    >
      <div class="row head" role="row">
        {columns.map((name) => (
          <span key={name} role="columnheader">
            {name}
          </span>
        ))}
      </div>
      <div
        role="rowgroup"
        style={{ height: `${rows.length * rowHeight}px`, paddingTop: `${first * rowHeight}px` }}
      >
        {rows.slice(first, first + count).map((packet, place) => (
          <Row
            key={packet.number}
            packet={packet}
            index={first + place + 2}
            isOpen={packet === opened}
            open={open}
          />
        ))}
      </div>
    </div>
  )
}

/** Keeps the opened packet in view, and returns the handler of the keys that open another. */
function useRowKeys(
  list: RefObject<HTMLElement | null>,
  { rows, opened, open }: Pick<RowsProps, 'rows' | 'opened' | 'open'>
): (event: KeyboardEvent) => void {
  const place = opened === null ? -1 : rows.indexOf(opened)
  useLayoutEffect(() => {
    const element = list.current as HTMLElement
    // The head covers one row.
    const least = (place + 2) * rowHeight - element.clientHeight
    if (place >= 0) element.scrollTop = Math.min(place * rowHeight, Math.max(element.scrollTop, least))
  }, [place])
  return (event) => {
    const firstVisible = Math.ceil((list.current?.scrollTop ?? 0) / rowHeight)
    const next =
      event.key === 'Enter' && place < 0
        ? firstVisible
        : placeAfter(event, place < 0 ? firstVisible - 1 : place, rows.length)
    const packet = rows[next ?? -1]
    if (packet !== undefined) open(packet)
  }
}

interface RowProps extends Pick<RowsProps, 'open'> {
  readonly packet: ListedPacket
  readonly index: number
  readonly isOpen: boolean
}

function Row({ packet, index, isOpen, open }: RowProps): VNode {
  const { atUs, source, destination, protocol, length, summary } = packet
  // A list that follows can move between the press and the release of a click.
  return (
    <div
      class="row"
      role="row"
      aria-rowindex={index}
      aria-selected={isOpen}
      data-protocol={protocol}
      onMouseDown={({ button }) => button === 0 && open(packet)}
    >
      {[formatPacketTime(atUs), source, destination, protocol, String(length), summary].map(
        (text, column) => (
          <span key={column} role="gridcell" title={text}>
            {text}
          </span>
        )
      )}
    </div>
  )
}

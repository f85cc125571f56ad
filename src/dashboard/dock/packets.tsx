/** The live list of the packets of a capture. Only the rows in view are drawn. */
import type { VNode } from 'preact'
import { useLayoutEffect, useMemo, useRef, useState } from 'preact/hooks'
import { filterOf } from '#packet/filter.ts'
import { type ListedPacket, maxListedPackets } from '#packet/list.ts'
import type { Capture } from '../state/captures.ts'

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
}

export function Packets({ capture, isShown }: PacketsProps): VNode {
  const [filter, setFilter] = useState('')
  const [pause, setPause] = useState<Pause | null>(null)
  const isPaused = pause?.capture === capture
  const last = useRef<readonly ListedPacket[]>([])
  if (isShown) last.current = isPaused ? pause.packets : capture.packets.read()
  const packets = last.current
  const rows = useMemo(() => packets.filter(filterOf(filter)), [packets, filter])
  const setPaused = (isWanted: boolean): void => setPause(isWanted ? { capture, packets } : null)
  return (
    <div class="packets">
      <div class="tools">
        <input
          type="search"
          aria-label="Filter packets"
          placeholder="Filter: icmp or arp, host 10.0.0.1, not port 22"
          spellcheck={false}
          value={filter}
          onInput={({ currentTarget }) => setFilter(currentTarget.value)}
        />
        <button
          class={isPaused ? 'call' : ''}
          disabled={!capture.isRunning && !isPaused}
          onClick={() => setPaused(!isPaused)}
        >
          {isPaused ? 'Resume' : 'Pause'}
        </button>
        <span class="count">
          {describeCount(capture, filter.trim() === '' ? null : rows.length)}
          {capture.problem !== '' && <span class="broken" role="alert">{` · ${capture.problem}`}</span>}
        </span>
        <button disabled={capture.bytes === 0} onClick={() => capture.save()}>
          {capture.isRunning ? 'Stop and save' : 'Save again'}
        </button>
      </div>
      <Rows rows={rows} isFollowing={!isPaused} scrolledBack={() => setPaused(capture.isRunning)} />
    </div>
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
  /** The list scrolls to each new packet. */
  readonly isFollowing: boolean
  /** Called when the user leaves the end of a list that follows. */
  readonly scrolledBack: () => void
}

function Rows({ rows, isFollowing, scrolledBack }: RowsProps): VNode {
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
  const count = Math.ceil(innerHeight / rowHeight)
  const first = Math.max(0, Math.min(Math.floor(top / rowHeight), rows.length - count))
  return (
    <div
      ref={list}
      class="rows"
      role="table"
      aria-label="Packets"
      aria-rowcount={rows.length + 1}
      tabIndex={0}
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
          <Row key={packet.number} packet={packet} index={first + place + 2} />
        ))}
      </div>
    </div>
  )
}

function Row({ packet, index }: { readonly packet: ListedPacket; readonly index: number }): VNode {
  const { atUs, source, destination, protocol, length, summary } = packet
  const time = `${new Date(atUs / 1_000).toTimeString().slice(0, 8)}.${String(atUs % 1e6).padStart(6, '0')}`
  return (
    <div class="row" role="row" aria-rowindex={index} data-protocol={protocol}>
      {[time, source, destination, protocol, String(length), summary].map((text, column) => (
        <span key={column} role="cell" title={text}>
          {text}
        </span>
      ))}
    </div>
  )
}

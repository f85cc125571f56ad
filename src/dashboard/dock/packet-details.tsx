/** An opened packet: its headers with their fields, and its bytes, in which those of the chosen field are marked. */
import type { VNode } from 'preact'
import { useId, useLayoutEffect, useMemo, useRef, useState } from 'preact/hooks'
import { counted } from '#core/base/list-first.ts'
import { decodeHeaders } from '#packet/decode.ts'
import { type Field, hex } from '#packet/layer.ts'
import type { ListedPacket } from '#packet/list.ts'
import { Icon } from '../base/icons.tsx'

const bytesPerLine = 8
/** Enough for a jumbo frame. Offloads make longer frames, which would slow the page. */
const maxShownBytes = 9_216

interface Line extends Field {
  readonly style: 'field' | 'header' | 'header broken'
}

interface DetailsProps {
  readonly packet: ListedPacket
  readonly close: () => void
}

/** Returns the place in a list to which a key leads, and consumes that key; null: it is another key. */
export function placeAfter(event: KeyboardEvent, place: number, count: number): number | null {
  const next = { ArrowUp: place - 1, ArrowDown: place + 1, Home: 0, End: count }[event.key]
  if (next === undefined) return null
  event.preventDefault()
  event.stopPropagation()
  return Math.max(0, Math.min(next, count - 1))
}

export function formatPacketTime(atUs: number): string {
  return `${new Date(atUs / 1_000).toTimeString().slice(0, 8)}.${String(atUs % 1e6).padStart(6, '0')}`
}

export function PacketDetails({ packet: { number, atUs, length, bytes }, close }: DetailsProps): VNode {
  const lines = useMemo(() => linesOf(bytes), [bytes])
  const [chosen, choose] = useState(-1)
  const id = useId()
  const root = useRef<HTMLElement>(null)
  useLayoutEffect(() => {
    for (const selector of ['mark', '[aria-selected=true]'])
      root.current?.querySelector(selector)?.scrollIntoView({ block: 'nearest' })
  }, [chosen])
  const shown = bytes.subarray(0, maxShownBytes)
  return (
    <section ref={root} class="packet" aria-label={`Packet ${number}`}>
      <p>
        <b>{`Packet ${number}`}</b>
        <span>
          {`${formatPacketTime(atUs)}, ${counted(length, 'byte')}`}
          {shown.length < length && `, the first ${shown.length} are shown`}
        </span>
        <button class="plain" aria-label="Close the packet" onClick={close}>
          <Icon name="close" />
        </button>
      </p>
      <div
        class="fields"
        role="listbox"
        aria-label="Headers"
        aria-activedescendant={chosen < 0 ? undefined : `${id}-${chosen}`}
        tabIndex={0}
        onKeyDown={(event) => choose(placeAfter(event, chosen, lines.length) ?? chosen)}
      >
        {lines.map(({ name, value, style }, place) => (
          <div
            key={place}
            id={`${id}-${place}`}
            class={style}
            role="option"
            aria-selected={place === chosen}
            onClick={() => choose(place)}
          >
            <span>{name}</span> <span>{value}</span>
          </div>
        ))}
      </div>
      <HexDump
        bytes={shown}
        marked={lines[chosen]}
        clicked={(at) => choose(lines.findLastIndex((line) => contains(line, at)))}
      />
    </section>
  )
}

function linesOf(frame: Uint8Array): Line[] {
  return decodeHeaders(frame).flatMap(({ name, start, end, isMalformed, fields }): Line[] => [
    {
      name,
      start,
      end,
      value: isMalformed ? 'malformed or truncated' : counted(end - start, 'byte'),
      style: isMalformed ? 'header broken' : 'header'
    },
    ...fields.map((field): Line => ({ ...field, style: 'field' }))
  ])
}

function contains(field: Field | undefined, at: number): boolean {
  return field !== undefined && field.start <= at && at < field.end
}

interface DumpProps {
  readonly bytes: Uint8Array
  readonly marked: Field | undefined
  readonly clicked: (at: number) => void
}

function HexDump({ bytes, marked, clicked }: DumpProps): VNode {
  const cells = (start: number, format: (byte: number) => string): VNode[] =>
    Array.from(bytes.subarray(start, start + bytesPerLine), (byte, place) => {
      const Cell = contains(marked, start + place) ? 'mark' : 'span'
      return (
        <Cell key={place} onClick={() => clicked(start + place)}>
          {format(byte)}
        </Cell>
      )
    })
  const starts = Array.from(
    { length: Math.ceil(bytes.length / bytesPerLine) },
    (_, line) => line * bytesPerLine
  )
  return (
    <div class="bytes" role="group" aria-label="Bytes" tabIndex={0}>
      {starts.map((start) => (
        <div key={start}>
          <span class="offset">{hex(start, 4)}</span>
          <span class="hex">{cells(start, (byte) => hex(byte, 2))}</span>
          <span>{cells(start, (byte) => (byte >= 32 && byte < 127 ? String.fromCharCode(byte) : '·'))}</span>
        </div>
      ))}
    </div>
  )
}

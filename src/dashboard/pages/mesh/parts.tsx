/** Small parts that the sections of the mesh page share. */
import type { VNode } from 'preact'
import { useContext, useState } from 'preact/hooks'
import type { HostRow } from '#api/results.ts'
import { formatAgo } from '#core/base/duration.ts'
import { printable } from '#core/base/printable.ts'
import { CodeSpans } from '../../base/code-spans.tsx'
import { CurrentOutage } from '../../state/outage.ts'

/** Rows that a table shows at first, and adds with each *Show more*. */
const rowsAtOnce = 50

export function Problem({ text }: { readonly text: string }): VNode | null {
  // The header names the cause of an outage once for all sections.
  const outage = useContext(CurrentOutage)
  return text === '' || text === outage?.cause ? null : (
    <p class="problem" role="alert">
      <CodeSpans text={printable(text)} />
    </p>
  )
}

/** Returns the first rows of a long table, and the button that adds further ones. */
export function useFirstRows<T>(all: readonly T[]): {
  readonly rows: readonly T[]
  readonly more: VNode | null
} {
  const [count, setCount] = useState(rowsAtOnce)
  const more =
    all.length <= count ? null : (
      <p class="more">
        <button onClick={() => setCount(count + rowsAtOnce)}>Show more</button>
        <span class="dim">{`${count} of ${all.length}`}</span>
      </p>
    )
  return { rows: all.slice(0, count), more }
}

export function Head({ names }: { readonly names: readonly string[] }): VNode {
  return (
    <thead>
      <tr>{names.map((name) => (name === '' ? <td key={name} /> : <th key={name}>{name}</th>))}</tr>
    </thead>
  )
}

export function formatRtt(rttMs: number | null): string {
  return rttMs === null ? '' : `${rttMs.toFixed(rttMs < 10 ? 1 : 0)} ms`
}

/** Returns when this host last received anything from a member; empty: not since its daemon started. */
export function lastSeenOf({ lastSeenAt, rttMs }: HostRow): string {
  if (lastSeenAt === undefined) return ''
  return rttMs === null ? formatAgo(Date.now() - Date.parse(lastSeenAt)) : 'just now'
}

/** Stores the past states of a VIOLIN in order, so that an event can show the state of its time. */
import { applyWatchRow } from '#api/changes.ts'
import type { ChangeEvent, Show, WatchRow } from '#api/results.ts'
import { nothingReserved, reserve, type Reserved } from '#picture/layout.ts'

/** Maximum number of stored states. States share their unchanged parts. */
const maxMoments = 600

export interface Moment {
  readonly at: string
  /** Time when this page received the state. The clock of the page may differ from the daemon's. */
  readonly receivedMs: number
  readonly show: Show
  /** Changes that led to this state; empty for the first state. */
  readonly events: readonly ChangeEvent[]
  /** It is the first state of a connection. */
  readonly followsGap: boolean
}

export interface History {
  readonly moments: readonly Moment[]
  readonly reserved: Reserved
}

export const emptyHistory: History = { moments: [], reserved: nothingReserved }

export function addRow(
  { moments, reserved }: History,
  row: WatchRow,
  nowMs: number,
  followsGap: boolean
): History {
  const show = applyWatchRow(moments.at(-1)?.show ?? null, row)
  const moment = { at: row.at, receivedMs: nowMs, show, events: row.events, followsGap }
  const isRelayout = row.kind === 'state' || row.events.some(({ kind }) => kind === 'move')
  return {
    moments: [...moments.slice(1 - maxMoments), moment],
    reserved: isRelayout ? reserve(reserved, show) : reserved
  }
}

/** A recent move of a vSwitch. */
export interface Trail {
  readonly lan: string
  readonly from: string
  readonly to: string
}

/** Time for which an arrow shows the move of a vSwitch. */
export const trailMs = 5_000

/**
 * Returns the moves of vSwitches within {@link trailMs} before `nowMs`. If a vLAN had no vSwitch for a while, the move
 * starts at the last host before that.
 */
export function trailsAt(moments: readonly Moment[], index: number, nowMs: number): Trail[] {
  const current = moments[index]?.show
  if (current === undefined) return []
  const trails = new Map<string, Trail>()
  for (let at = index; at > 0; at--) {
    const moment = moments[at] as Moment
    if (nowMs - moment.receivedMs > trailMs) break
    for (const { kind, lan, from } of moment.events) {
      if (kind !== 'vswitch' || lan === undefined || from === null) continue
      const to = current.lans.find(({ name }) => name === lan)?.vswitch.active
      if (to != null && to !== from && !trails.has(lan)) trails.set(lan, { lan, from, to })
    }
  }
  return [...trails.values()]
}

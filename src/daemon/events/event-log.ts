/** The latest events of this host, which `violin events` prints. Each is also a line of the daemon's log. */
import { join } from 'node:path'
import { EventClock } from '#core/base/event-clock.ts'
import type { ViolinId, WallTime } from '#core/base/ids.ts'
import type { EventRow } from '#api/results.ts'
import { type Log, silentLog } from '#core/base/log.ts'
import { isProgramEvent } from '#core/status/program-events.ts'
import { eventsFolderName } from '../local/identity.ts'
import { EventFile, type StoredEvent } from './event-file.ts'
import { type EventKind, faultKinds } from './event-kinds.ts'
import { stampText } from './stamp-text.ts'

/** Events kept of programs, and as many of all other kinds. The oldest are dropped. */
const maxEvents = 1000
/** Longest text of an event, characters. Guests and members supply parts of it. */
const maxEventText = 2_000

/** The VIOLIN that an event is about, with its name at that time. */
export interface EventSubject {
  readonly id: ViolinId
  readonly name: string
}

interface History {
  readonly events: StoredEvent[]
  readonly file: EventFile | null
}

export class EventLog {
  /** Programs can end at any rate, so their events displace only each other. */
  readonly #histories: Readonly<Record<'programs' | 'others', History>>
  readonly #clock = new EventClock()
  readonly #followers = new Set<(row: EventRow) => void>()
  readonly #log: Log

  /** Continues the events that are stored in the host's folder `dir`; null: keeps events only in memory. */
  constructor(log: Log = silentLog, dir: string | null = null) {
    this.#log = log
    const load = (subfolder: string): History => {
      const file = dir === null ? null : new EventFile(join(dir, eventsFolderName, subfolder), maxEvents)
      return { file, events: file?.load().slice(-maxEvents) ?? [] }
    }
    this.#histories = { others: load(''), programs: load('programs') }
    const { last } = this
    // Date.parse drops the microseconds.
    if (last !== null) this.observe((Date.parse(last.at) + 1) as WallTime)
  }

  /** All kept events, oldest first. */
  get #events(): StoredEvent[] {
    const { others, programs } = this.#histories
    const merged = [...others.events]
    // Each list keeps its order, even if the clock was set back.
    let index = 0
    for (const event of programs.events) {
      while (index < merged.length && (merged[index] as StoredEvent).row.at <= event.row.at) index++
      merged.splice(index++, 0, event)
    }
    return merged
  }

  get last(): EventRow | null {
    return this.#events.at(-1)?.row ?? null
  }

  /** Writes the events of this daemon to the folder, until the result is disposed. */
  store(): AsyncDisposable {
    const files = Object.values(this.#histories).map(({ file }) => file)
    for (const file of files) file?.open()
    return {
      async [Symbol.asyncDispose]() {
        for (const file of files) await file?.close()
      }
    }
  }

  /** Adds an event; `violin` is null for an event of the host itself. The events of the `affected` VIOLINs also list it. */
  add(kind: EventKind, violin: EventSubject | null, text: string, affected: readonly ViolinId[] = []): void {
    const at = stampText(this.#clock.stamp(Date.now() as WallTime))
    const row: EventRow = { at, kind, violin: violin?.name ?? null, text: text.slice(0, maxEventText) }
    const event = { row, id: violin?.id ?? null, ...(affected.length > 0 && { affected }) }
    const { events, file } = this.#histories[isProgramEvent(row) ? 'programs' : 'others']
    if (events.push(event) > maxEvents) events.shift()
    file?.append(event)
    const subject = violin === null ? '' : `${violin.name}: `
    this.#log[faultKinds.has(kind) ? 'warn' : 'info'](`[${kind}] ${subject}${row.text}`)
    for (const follower of this.#followers) follower(row)
  }

  /** Gives later events a later time than `at`, at which another host signed a record by its own clock. */
  observe(at: WallTime): void {
    this.#clock.observe(at, Date.now() as WallTime)
  }

  /** Returns the kept events of one VIOLIN, oldest first. */
  ofViolin(violin: ViolinId): readonly EventRow[] {
    return this.#events
      .filter(({ id, affected = [] }) => id === violin || affected.includes(violin))
      .map(({ row }) => row)
  }

  /**
   * Returns all kept events, oldest first; with `follow`, then also new events until the caller ends the iteration.
   * This is not a generator because a generator that waits inside `next` cannot be ended from outside.
   */
  read(follow: boolean): AsyncIterableIterator<EventRow> {
    const waiting = this.#events.map(({ row }) => row)
    let ended = false
    let wake = (): void => {}
    const follower = (row: EventRow): void => {
      // A slow reader loses the oldest events, as the log itself does.
      if (waiting.push(row) > 2 * maxEvents) waiting.shift()
      wake()
    }
    const end = (): IteratorResult<EventRow> => {
      ended = true
      this.#followers.delete(follower)
      wake()
      return { done: true, value: undefined }
    }
    if (follow) this.#followers.add(follower)
    return {
      [Symbol.asyncIterator]() {
        return this
      },
      async next() {
        for (;;) {
          const row = ended ? undefined : waiting.shift()
          if (row !== undefined) return { done: false, value: row }
          if (ended || !follow) return end()
          await new Promise<void>((resolve) => (wake = resolve))
        }
      },
      return: () => Promise.resolve(end())
    }
  }
}

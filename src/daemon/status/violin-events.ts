/**
 * Merges the events of a VIOLIN from all of its hosts, on request. The events of one host keep their order; those of
 * several hosts are merged by time, then by host. The clock of core/base/event-clock.ts gives every event a later time
 * than all events that its host already knew. So a change precedes its effects on other hosts.
 */
import * as z from 'zod'
import { isGuestHost } from '#core/layout/doors.ts'
import { hex256, type HostId, type ViolinId } from '#core/base/ids.ts'
import { printable } from '#core/base/printable.ts'
import { grantedRole } from '#core/records/sharing/access.ts'
import type { ViolinView } from '#core/records/view.ts'
import { isProgramEvent } from '#core/status/program-events.ts'
import type { EventRow } from '#api/results.ts'
import { requestTimeout } from '#mesh/limits/request-timeout.ts'
import type { EventKind } from '../events/event-kinds.ts'
import type { HostParts } from '../peers/host-parts.ts'
import { jsonProtocol } from '../local/wire.ts'

/** Maximum number of events that one host returns, so that they fit into one answer. */
const maxRows = 400
/** The events of programs take no more of these rows, unless others are left over. */
const programRows = 100
/** Maximum length of an event's text in an answer. */
const maxText = 400
const answerTimeoutMs = 2_000

/** Events of one host. */
export type HostEvents = readonly { readonly at: string; readonly kind: string; readonly text: string }[]

const question = z.strictObject({ violin: z.string().regex(hex256) })
const rows: z.ZodType<HostEvents> = z
  .array(z.strictObject({ at: z.iso.datetime(), kind: z.string().max(64), text: z.string().max(maxText) }))
  .max(maxRows)
const protocol = jsonProtocol('events', question, rows)

interface ViolinEventsParts extends HostParts<'records' | 'eventLog' | 'mesh'> {
  readonly self: HostId
  readonly nameOf: (host: HostId) => string
}

export class ViolinEvents {
  readonly #parts: ViolinEventsParts

  constructor(parts: ViolinEventsParts) {
    this.#parts = parts
    parts.records.onChange((changed) => {
      for (const record of changed) parts.eventLog.observe(record.issuedAt)
    })
    protocol.serve(parts.mesh, (request, from) => {
      const current = this.#parts.records.view.violins.get(request.violin as ViolinId)
      return Promise.resolve(
        current !== undefined && mayRead(current, from) ? this.#localEvents(current) : []
      )
    })
  }

  /** Returns the events from all hosts, followed by an event for each host that did not answer. */
  async *read(violin: ViolinView): AsyncGenerator<EventRow, void, void> {
    const hosts = mayRead(violin, this.#parts.self) ? [...violin.holders] : [this.#parts.self]
    const histories = await Promise.all(
      hosts.map(async (host) => [host, await this.#request(host, violin)] as const)
    )
    yield* mergeEvents(
      histories.flatMap(([host, history]) =>
        history === null ? [] : [{ host: this.#parts.nameOf(host), history }]
      ),
      violin.name
    )
    for (const [host, history] of histories) {
      if (history !== null) continue
      const name = this.#parts.nameOf(host)
      const text = `${name} does not answer; its events are missing`
      const kind: EventKind = 'not-reached'
      yield { at: new Date().toISOString(), kind, violin: violin.name, text, host: name }
    }
  }

  #request(host: HostId, violin: ViolinView): Promise<HostEvents | null> {
    if (host === this.#parts.self) return Promise.resolve(this.#localEvents(violin))
    const signal = requestTimeout(this.#parts.mesh, host, answerTimeoutMs)
    return protocol.ask(this.#parts.mesh, host, { violin: violin.id }, signal).catch(() => null)
  }

  #localEvents(violin: ViolinView): HostEvents {
    const all = this.#parts.eventLog.ofViolin(violin.id)
    const ofPrograms = all.filter(isProgramEvent)
    const room = Math.max(programRows, maxRows - (all.length - ofPrograms.length))
    const omitted = new Set(ofPrograms.slice(0, -room))
    const latest = all.filter((row) => !omitted.has(row)).slice(-maxRows)
    return latest.map(({ at, kind, text }) => ({ at, kind, text: text.slice(0, maxText) }))
  }
}

/**
 * Returns whether a host may read the events. Guests may not. After a VIOLIN was deleted, only its owner may, because
 * the record no longer shows which hosts are guests.
 */
function mayRead(violin: ViolinView, host: HostId): boolean {
  const { spec, ownerHosts, holders } = violin
  if (grantedRole(violin, host) !== null) return true
  return ownerHosts.includes(host) || (spec !== null && holders.has(host) && !isGuestHost(spec, host))
}

/** Merges events in the same order for all readers: by time, then by host; each host's events stay in order. */
export function mergeEvents(
  histories: readonly { readonly host: string; readonly history: HostEvents }[],
  violin: string
): readonly EventRow[] {
  const all = histories.flatMap(({ host, history }) => {
    let at = ''
    return history.map((row) => {
      // If the host's clock was set back, give later events the time of the last earlier one, so that their order
      // stays.
      at = row.at > at ? row.at : at
      return { at, kind: row.kind, violin, text: printable(row.text, maxText), host }
    })
  })
  // Sorting is stable: events with the same host and time keep their order.
  return all.toSorted((a, b) =>
    a.at < b.at ? -1 : a.at > b.at ? 1 : a.host < b.host ? -1 : a.host > b.host ? 1 : 0
  )
}

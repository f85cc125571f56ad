/** Merges the logs of a VIOLIN's machines from all hosts that may have run them. */
import { once } from 'node:events'
import { addAbortSignal, PassThrough } from 'node:stream'
import { cancellable } from '#api/cancellable.ts'
import type { LogsQuery } from '#api/contract.ts'
import type { LogLines } from '#api/results.ts'
import { asError, errorData, ViolinError } from '#core/base/errors.ts'
import type { HostId, ViolinId } from '#core/base/ids.ts'
import { includesRole } from '#core/records/sharing/grants.ts'
import type { ViolinView } from '#core/records/view.ts'
import { expectedRunner } from '#core/run/claims.ts'
import { assertUpgraded } from '../peers/older-host.ts'
import { isMachine } from '#core/spec/drivers.ts'
import type { SpecEntity } from '#core/spec/spec.ts'
import { stampText } from '../events/stamp-text.ts'
import type { MachineLine, StoredLogs } from '../files/stored-logs.ts'
import { partsOf, receiveLogs } from './log-stream.ts'
import { entityNamed, type SessionParts } from './open-session.ts'

/** A reader that follows asks new hosts, and those that it has lost, at this interval. */
const reconnectMs = 1_000

type Parts = SessionParts & { readonly logs: StoredLogs }
type Batches = AsyncGenerator<MachineLine[]>

/** Throws ViolinError, after the lines of the other hosts if one that runs a machine does not answer. */
export function readLogs(parts: Parts, query: LogsQuery): AsyncIterable<LogLines> {
  return cancellable(async function* ({ signal }) {
    using ended = new DisposableStack()
    const closed = ended.adopt(new AbortController(), (one) => one.abort())
    const reading = new Reading(parts, query, AbortSignal.any([signal, closed.signal]))
    for await (const batch of reading.batches())
      for (const lines of partsOf(batch))
        yield { lines: lines.map(({ timeUs, machine, text }) => ({ at: stampText(timeUs), machine, text })) }
  })
}

class Reading {
  readonly #parts: Parts
  readonly #query: LogsQuery
  readonly #signal: AbortSignal
  readonly #violin: ViolinId
  /** The hosts that send lines now. */
  readonly #open = new Map<HostId, Batches>()
  /** The time of the last line from each host. */
  readonly #lastUs = new Map<HostId, number>()

  constructor(parts: Parts, query: LogsQuery, signal: AbortSignal) {
    this.#parts = parts
    this.#query = query
    this.#signal = signal
    this.#violin = parts.violins.find(query.violin).id
  }

  async *batches(): Batches {
    const violin = this.#parts.violins.find(this.#violin)
    const hosts = this.#hostsIn(violin)
    const answers = await Promise.allSettled(hosts.map((host) => this.#ask(violin, host)))
    const lines = answers.flatMap((answer) => (answer.status === 'fulfilled' ? answer.value : []))
    yield lastOfEach(
      lines.sort((a, b) => a.timeUs - b.timeUs),
      this.#query.tail ?? Infinity
    )
    const runners = this.#runnersIn(violin)
    for (const [index, host] of hosts.entries()) {
      const answer = answers[index]
      if (answer?.status !== 'rejected' || !runners.has(host)) continue
      const { code, message, remedy } = errorData(answer.reason)
      // A host can return, or its machines can fail over.
      if (this.#query.follow === true && code === 'nobody-reachable') continue
      throw new ViolinError(
        code,
        `the lines on ${this.#parts.peers.nameOf(host)} are missing: ${message}`,
        remedy
      )
    }
    if (this.#query.follow === true) yield* this.#follow()
  }

  /** Yields new lines as they arrive, until the VIOLIN is deleted. */
  async *#follow(): Batches {
    const merged = new PassThrough({ objectMode: true, highWaterMark: 1, signal: this.#signal })
    const followed = new Set<HostId>()
    const followHost = async (violin: ViolinView, host: HostId): Promise<void> => {
      if (!this.#open.has(host)) merged.write(await this.#ask(violin, host))
      for await (const batch of this.#open.get(host) as Batches) {
        this.#noteLast(host, batch)
        if (!merged.write(batch)) await once(merged, 'drain', { signal: this.#signal })
      }
    }
    const followAll = (): void => {
      const violin = this.#parts.records.view.violins.get(this.#violin)
      if (violin?.spec == null) return void merged.push(null)
      for (const host of this.#hostsIn(violin).filter((one) => !followed.has(one))) {
        followed.add(host)
        void Promise.allSettled([followHost(violin, host)]).then(() => {
          this.#open.delete(host)
          followed.delete(host)
        })
      }
    }
    using _timer = setInterval(() => {
      try {
        followAll()
      } catch (error: unknown) {
        merged.destroy(asError(error))
      }
    }, reconnectMs)
    merged.setMaxListeners(0)
    followAll()
    yield* merged as AsyncIterable<MachineLine[]>
  }

  /** Returns the last lines of a host, without those that it has already sent. */
  async #ask(violin: ViolinView, host: HostId): Promise<MachineLine[]> {
    const batches = await this.#connect(violin, host)
    const { value: lines = [] } = (await batches.next()) as { value?: MachineLine[] }
    this.#open.set(host, batches)
    this.#noteLast(host, lines)
    return lines
  }

  #noteLast(host: HostId, lines: readonly MachineLine[]): void {
    this.#lastUs.set(host, Math.max(this.#lastUs.get(host) ?? 0, lines.at(-1)?.timeUs ?? 0))
  }

  async #connect(violin: ViolinView, host: HostId): Promise<Batches> {
    const { logs, peers, records, sessions } = this.#parts
    const { machine, tail, follow = false } = this.#query
    const afterUs = this.#lastUs.get(host)
    // After a break, the reader needs all lines that it has missed.
    const start = afterUs === undefined ? tail !== undefined && { tail } : { afterUs }
    const request = {
      violin: violin.name,
      logs: { ...(machine !== undefined && { machine }), ...start, follow }
    }
    if (host === this.#parts.host.identity.id) return logs.read(violin.id, request, this.#signal)
    await peers.connect(host)
    assertUpgraded(records, host, 'stores no logs')
    return receiveLogs(
      addAbortSignal(this.#signal, await sessions.openRemote(violin.id, host, request)),
      peers.nameOf(host)
    )
  }

  /** Returns the hosts to ask. As for `exec`, a host without a role reaches only the machines that it runs. */
  #hostsIn(violin: ViolinView): HostId[] {
    const { host, violins } = this.#parts
    const self = host.identity.id
    const runners = this.#runnersIn(violin)
    const runsAll = runners.size === 1 && runners.has(self)
    if (runsAll && !includesRole(violins.roleIn(violin), 'operator')) return [self]
    violins.assertRole(violin, 'operator')
    return [...new Set(this.#machinesIn(violin).flatMap(({ hosts }) => hosts))]
  }

  #runnersIn(violin: ViolinView): Set<HostId> {
    return new Set(this.#machinesIn(violin).flatMap((machine) => expectedRunner(violin.runs, machine) ?? []))
  }

  #machinesIn(violin: ViolinView): SpecEntity[] {
    const { machine } = this.#query
    return machine === undefined
      ? (violin.spec?.entities ?? []).filter(isMachine)
      : [entityNamed(violin, machine)]
  }
}

/** Returns the last lines of each machine. After a failover, several hosts have some. */
function lastOfEach(lines: readonly MachineLine[], count: number): MachineLine[] {
  const counts = new Map<string, number>()
  const kept = lines.toReversed().filter(({ machine }) => {
    const later = counts.get(machine) ?? 0
    counts.set(machine, later + 1)
    return later < count
  })
  return kept.reverse()
}

/** Requests the status of a VIOLIN from its hosts. A request can wait until the answer changes. */
import { setTimeout } from 'node:timers/promises'
import * as z from 'zod'
import { hex } from '#core/base/derive.ts'
import { hex256, type HostId, type ViolinId } from '#core/base/ids.ts'
import { requestTimeout } from '#mesh/limits/request-timeout.ts'
import { specLimits } from '#core/spec/limits.ts'
import type { Mesh } from '#mesh/contract.ts'
import { crypto } from '../local/crypto.ts'
import { type EntityStatus, type SwitchStatus, entityStatus, switchStatus, text } from '#slice/status.ts'
import type { Reconciler } from '../runtime/reconciler.ts'
import type { StartFailure } from '../runtime/start-failures.ts'
import type { Records } from '../records/records.ts'
import { encodeJson, jsonProtocol } from '../local/wire.ts'

/** Maximum time for which a request waits. */
const maxLongPollMs = 10_000
/** Time limit for a host's answer, in addition to the requested waiting time. */
const answerTimeoutMs = 2_000
/** Delay before a host that did not answer is asked again. */
const retryAfterMs = 500
/**
 * Pause after an answer. While many machines wait to boot, a status changes all the time, and takes long to send. No machine
 * starts in `perPendingMs`, so the pause ends before the last one runs.
 */
const pause = { perRowMs: 0.1, perPendingMs: 3, maxMs: 4_000 } as const

/** Status of a VIOLIN on one host. */
export interface HostStatus {
  /** Version of the VIOLIN's record on the host; 0: the host has none. */
  readonly holds: number
  /** Version with which the host configured its slice; 0: not configured yet, null: no slice runs. */
  readonly runs: number | null
  readonly trouble: string
  /** Absent or null: no start of its slice has failed. */
  readonly startFailure?: StartFailure | null
  /** Why its settings exclude the owners of the VIOLIN; absent or null: they do not. */
  readonly ownerRefusal?: string | null
  /** Why its slice does not answer, so that `entities` is outdated; absent or null: it answers. */
  readonly silence?: string | null
  /** Machines run in a slice that the previous release has started. */
  readonly needsRenewal?: boolean
  readonly entities: readonly EntityStatus[]
  readonly switches: readonly SwitchStatus[]
  /** Digest of all other fields, for requests that wait for a change. */
  readonly digest: string
}

const status: z.ZodType<HostStatus> = z.object({
  holds: z.number(),
  runs: z.number().nullable(),
  trouble: text,
  startFailure: z.object({ version: z.number(), message: text, remedy: text }).nullable().exactOptional(),
  ownerRefusal: text.nullable().exactOptional(),
  silence: text.nullable().exactOptional(),
  needsRenewal: z.boolean().exactOptional(),
  entities: z.array(entityStatus).max(specLimits.entities),
  switches: z.array(switchStatus).max(specLimits.lans),
  digest: text
})

const question = z.strictObject({
  violin: z.string().regex(hex256),
  /** Answer when the digest differs from this one, or when the waiting time ends. */
  known: text.nullable(),
  holdMs: z.number().min(0).max(maxLongPollMs)
})
const protocol = jsonProtocol('status', question, status)

export class Statuses {
  readonly #self: HostId
  readonly #records: Records
  readonly #reconciler: Reconciler
  readonly #mesh: Mesh

  constructor(self: HostId, records: Records, reconciler: Reconciler, mesh: Mesh) {
    this.#self = self
    this.#records = records
    this.#reconciler = reconciler
    this.#mesh = mesh
    protocol.serve(mesh, async (request, from, signal) => {
      const violin = request.violin as ViolinId
      const current = records.view.violins.get(violin)
      if (current !== undefined && !current.holders.has(from)) return none
      return this.#local(violin, request.known, request.holdMs, signal)
    })
  }

  /** Returns the status on one host; null: the host does not answer. */
  async of(host: HostId, violin: ViolinId, timeoutMs: number = answerTimeoutMs): Promise<HostStatus | null> {
    const signal = requestTimeout(this.#mesh, host, timeoutMs)
    return this.#ask(host, violin, null, 0, signal, timeoutMs).catch(() => null)
  }

  /** Returns the statuses on several hosts, which are asked at the same time. */
  async ofAll(hosts: Iterable<HostId>, violin: ViolinId): Promise<Map<HostId, HostStatus | null>> {
    const rows = await Promise.all(
      [...hosts].map(async (host) => [host, await this.of(host, violin)] as const)
    )
    return new Map(rows)
  }

  /**
   * Reports the statuses on several hosts: first all known ones (an empty map if there are no hosts), then all again
   * after every change of a status or of the record, until the signal aborts. With `knownStatuses`, reports only later changes.
   */
  async *follow(
    hosts: readonly HostId[],
    violin: ViolinId,
    signal: AbortSignal,
    knownStatuses?: ReadonlyMap<HostId, HostStatus | null>
  ): AsyncGenerator<ReadonlyMap<HostId, HostStatus | null>, void, void> {
    const ended = new AbortController()
    const stopped = AbortSignal.any([signal, ended.signal])
    const statuses = new Map<HostId, HostStatus | null>(knownStatuses)
    let update = Promise.withResolvers<void>()
    const poll = async (host: HostId): Promise<void> => {
      while (!stopped.aborted) {
        const knownDigest = statuses.get(host)?.digest ?? null
        const next = await this.#ask(
          host,
          violin,
          knownDigest,
          knownDigest === null ? 0 : maxLongPollMs,
          stopped
        ).catch(() => null)
        statuses.set(host, next)
        update.resolve()
        // Pause, because a host may answer at once although nothing changed.
        if (next === null || next.digest === knownDigest) await sleep(retryAfterMs, stopped)
        else await sleep(pauseAfter(next), stopped)
      }
    }
    const loops = hosts.map(poll)
    // Without hosts, no answer would trigger the first report.
    if (hosts.length === 0 && knownStatuses === undefined) update.resolve()
    stopped.addEventListener('abort', () => update.resolve(), { once: true })
    // The record may change while hosts do not answer.
    const unlisten = this.#records.onChange((changed) => {
      if (changed.some(({ kind, key }) => kind === 'violin' && key === violin)) update.resolve()
    })
    try {
      while (!stopped.aborted) {
        await update.promise
        update = Promise.withResolvers<void>()
        if (!stopped.aborted) yield new Map(statuses)
      }
    } finally {
      unlisten()
      ended.abort()
      await Promise.all(loops)
    }
  }

  #ask(
    host: HostId,
    violin: ViolinId,
    knownDigest: string | null,
    holdMs: number,
    signal: AbortSignal,
    timeoutMs: number = answerTimeoutMs
  ): Promise<HostStatus> {
    if (host === this.#self) return this.#local(violin, knownDigest, holdMs, signal)
    const bounded = AbortSignal.any([signal, requestTimeout(this.#mesh, host, holdMs + timeoutMs)])
    return protocol.ask(this.#mesh, host, { violin, known: knownDigest, holdMs }, bounded)
  }

  async #local(
    violin: ViolinId,
    knownDigest: string | null,
    holdMs: number,
    signal: AbortSignal
  ): Promise<HostStatus> {
    const now = this.#now(violin)
    if (now.digest !== knownDigest || holdMs === 0) return now
    const changed = new AbortController()
    const check = (): void => {
      if (!changed.signal.aborted && this.#now(violin).digest !== knownDigest) changed.abort()
    }
    const unwatch = this.#reconciler.violins.watch((which) => which === violin && check())
    const unlisten = this.#records.onChange(check)
    try {
      await sleep(holdMs, AbortSignal.any([signal, changed.signal]))
    } finally {
      unwatch()
      unlisten()
    }
    return this.#now(violin)
  }

  #now(violin: ViolinId): HostStatus {
    const running = this.#reconciler.violins.get(violin)
    const silence = running?.silence ?? null
    const content = {
      holds: this.#records.view.violins.get(violin)?.version ?? 0,
      runs: running === null ? null : (running.part?.version ?? 0),
      trouble: this.#records.clockIsWrong ? clockIsWrong : running?.error || (running?.delay ?? ''),
      startFailure: this.#reconciler.startFailures.of(violin),
      ownerRefusal: this.#reconciler.ownerRefusalOf(violin),
      silence,
      needsRenewal: this.#reconciler.needsRenewal(violin),
      entities: this.#reconciler.violins.entities(violin),
      switches: silence !== null ? [] : [...(running?.switches.values() ?? [])]
    }
    return { ...content, digest: hex(crypto.sha256(encodeJson(content)).subarray(0, 8)) }
  }
}

function pauseAfter({ entities, switches }: HostStatus): number {
  const pending = entities.filter(({ state }) => state === 'pending').length
  return Math.min(
    pause.maxMs,
    pause.perRowMs * (entities.length + switches.length) + pause.perPendingMs * pending
  )
}

const clockIsWrong =
  'the clock of its host is wrong; no machine starts there until it is set (timedatectl set-ntp true)'

const none: HostStatus = { holds: 0, runs: null, trouble: '', entities: [], switches: [], digest: '' }

/** Resolves after a time, or at once when the signal aborts. */
function sleep(ms: number, signal: AbortSignal): Promise<void> {
  return setTimeout(ms, undefined, { signal }).catch(() => undefined)
}

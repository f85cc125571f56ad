/** Collects reports of the slices from the hosts of a VIOLIN, such as the counters of dropped frames. */
import * as z from 'zod'
import { hex256, type HostId, type ViolinId } from '#core/base/ids.ts'
import { answerTimeout } from '#mesh/limits/answer-timeout.ts'
import type { Mesh } from '#mesh/contract.ts'
import type { Protocol } from '#mesh/protocols.ts'
import type { Records } from '../records/records.ts'
import type { Slice } from '../slices/slice.ts'
import type { Slices } from '../slices/slices.ts'
import { type JsonMessages, serveJson, requestJson } from '../local/wire.ts'
import { dropStatuses, sliceCounters, trunkStatuses } from '#slice/status.ts'

/** Time limit for an answer. A host that takes longer is missing in the result. */
const answerTimeoutMs = 2_000

const question = z.strictObject({ violin: z.string().regex(hex256) })

export const sliceReportMessages: JsonMessages = {
  drops: { question, answer: dropStatuses },
  'trunk-status': { question, answer: trunkStatuses },
  counters: { question, answer: z.array(sliceCounters).max(1) }
}

export interface SliceReportsOptions<Row> {
  readonly self: HostId
  readonly records: Records
  readonly slices: Slices
  readonly mesh: Mesh
  /** Name of the protocol, as in {@link sliceReportMessages}. */
  readonly protocol: Protocol
  readonly schema: z.ZodType<readonly Row[]>
  readonly read: (slice: Slice) => Promise<readonly Row[]>
}

export class SliceReports<Row> {
  readonly #options: SliceReportsOptions<Row>

  constructor(options: SliceReportsOptions<Row>) {
    this.#options = options
    const { mesh, protocol, records } = options
    serveJson(mesh, protocol, question, async ({ violin }, from) => {
      const isHolder = records.view.violins.get(violin as ViolinId)?.holders.has(from) ?? false
      return isHolder ? this.#local(violin as ViolinId) : []
    })
  }

  /** Returns the rows of each host; none for hosts that do not answer, such as those with an older release. */
  async of(hosts: readonly HostId[], violin: ViolinId): Promise<Map<HostId, readonly Row[]>> {
    const rows = await Promise.all(
      hosts.map(async (host) => [host, await this.#ask(host, violin).catch(() => [])] as const)
    )
    return new Map(rows)
  }

  #ask(host: HostId, violin: ViolinId): Promise<readonly Row[]> {
    const { self, mesh, protocol, schema } = this.#options
    if (host === self) return this.#local(violin)
    const signal = answerTimeout(answerTimeoutMs)
    return requestJson(mesh, host, protocol, { violin }, schema, signal)
  }

  async #local(violin: ViolinId): Promise<readonly Row[]> {
    const slice = this.#options.slices.get(violin)
    return slice === null ? [] : this.#options.read(slice)
  }
}

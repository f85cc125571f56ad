/** Gossips records. Each VIOLIN has its own topic, to which only the hosts that keep its records subscribe. */
import { ascii, hex } from '#core/base/derive.ts'
import { errorData } from '#core/base/errors.ts'
import type { HostId, ViolinId } from '#core/base/ids.ts'
import type { Log } from '#core/base/log.ts'
import { maxRecordBytes, scopeOf, type SignedRecord } from '#core/records/record.ts'
import type { Mesh, Verdict } from '#mesh/contract.ts'
import { crypto } from '../local/crypto.ts'

/** The topic of all members. */
export const meshTopic = 'mesh'

export interface RecordGossipOptions {
  readonly receive: (bytes: Uint8Array, from: HostId) => Verdict
  /** Returns whether a member would reject a handover, and blame its sender. Such meshes only synchronise them. */
  readonly hasOlderHosts: () => boolean
  readonly log: Log
}

export class RecordGossip {
  readonly #options: RecordGossipOptions
  #topics: ReadonlySet<string> = new Set()
  #mesh: Mesh | null = null

  constructor(options: RecordGossipOptions) {
    this.#options = options
  }

  attach(mesh: Mesh): void {
    this.#mesh = mesh
  }

  /** Subscribes to the topics of the mesh and of these VIOLINs, and unsubscribes from all others. */
  subscribe(violins: Iterable<ViolinId>): void {
    const mesh = this.#mesh
    if (mesh === null) return
    const topics = new Set([meshTopic, ...Array.from(violins, topicOf)])
    for (const topic of this.#topics) if (!topics.has(topic)) mesh.unsubscribe(topic)
    for (const topic of topics)
      if (!this.#topics.has(topic)) mesh.subscribe(topic, (bytes, from) => this.#options.receive(bytes, from))
    this.#topics = topics
  }

  async publish(record: SignedRecord): Promise<void> {
    if (record.bytes.length > maxRecordBytes) return
    if (record.kind === 'handover' && this.#options.hasOlderHosts()) return
    const scope = scopeOf(record)
    const topic = scope === 'mesh' ? meshTopic : topicOf(scope)
    await this.#mesh?.publish(topic, record.bytes).catch((error: unknown) => {
      this.#options.log.debug('publishing a record failed; the next synchronisation retries it', {
        reason: errorData(error).message
      })
    })
  }
}

/** Returns a VIOLIN's topic, which does not reveal the VIOLIN's id to other hosts. */
function topicOf(violin: ViolinId): string {
  return hex(crypto.sha256(ascii(`violin topic ${violin}`)).subarray(0, 16))
}

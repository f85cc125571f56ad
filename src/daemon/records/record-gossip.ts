/**
 * Gossips records. Each VIOLIN has its own topic, to which only the hosts that keep its records subscribe. A
 * VIOLIN with long records has a second one for their deltas.
 */
import { SerialQueue } from '#core/async/serial-queue.ts'
import { type GossipMessage, gossipMessageOf } from '#core/records/delta.ts'
import { ascii, hex } from '#core/base/derive.ts'
import { errorData } from '#core/base/errors.ts'
import type { HostId, ViolinId } from '#core/base/ids.ts'
import type { Log } from '#core/base/log.ts'
import { mayHaveDelta } from '#core/records/history.ts'
import { scopeOf, type SignedRecord } from '#core/records/record.ts'
import type { RecordSet } from '#core/records/set.ts'
import type { Mesh, Verdict } from '#mesh/contract.ts'
import { crypto } from '../local/crypto.ts'

/** The topic of all members. */
export const meshTopic = 'mesh'

/** Maximum number of deltas that wait for their verification. The records of further ones arrive by synchronisation. */
const maxWaitingDeltas = 256

export interface RecordGossipOptions {
  readonly set: RecordSet
  readonly receive: (message: GossipMessage, from: HostId) => Verdict | Promise<Verdict>
  readonly log: Log
}

export class RecordGossip {
  readonly #options: RecordGossipOptions
  /** True: the topic carries deltas. */
  #topics: ReadonlyMap<string, boolean> = new Map()
  #mesh: Mesh | null = null
  readonly #deltas = new SerialQueue<string>()
  #waitingDeltas = 0

  constructor(options: RecordGossipOptions) {
    this.#options = options
  }

  attach(mesh: Mesh): void {
    this.#mesh = mesh
  }

  /** Subscribes to the topics of the mesh and of the set's VIOLINs, and unsubscribes from all others. */
  subscribe(): void {
    const mesh = this.#mesh
    if (mesh === null) return
    const { set, receive } = this.#options
    const topics = new Map([[meshTopic, false]])
    for (const violin of set.violins()) {
      topics.set(topicOf(violin, false), false)
      if (set.entries(violin).some(mayHaveDelta)) topics.set(topicOf(violin, true), true)
    }
    for (const topic of this.#topics.keys()) if (!topics.has(topic)) mesh.unsubscribe(topic)
    for (const [topic, isDelta] of topics)
      if (!this.#topics.has(topic))
        mesh.subscribe(topic, (bytes, from) =>
          isDelta ? this.#receiveDelta(topic, bytes, from) : receive({ bytes, isDelta }, from)
        )
    this.#topics = topics
  }

  /** The deltas of a VIOLIN take turns, because the record that is being verified can be the base of the next one. */
  async #receiveDelta(topic: string, bytes: Uint8Array, from: HostId): Promise<Verdict> {
    if (this.#waitingDeltas >= maxWaitingDeltas) return 'ignore'
    this.#waitingDeltas++
    return this.#deltas
      .runFor(topic, () => this.#options.receive({ bytes, isDelta: true }, from))
      .finally(() => this.#waitingDeltas--)
  }

  async publish(record: SignedRecord): Promise<void> {
    const { set } = this.#options
    const message = gossipMessageOf(set, record)
    if (message === null) return
    const scope = scopeOf(record)
    const topic = scope === 'mesh' ? meshTopic : topicOf(scope, message.isDelta)
    await this.#mesh?.publish(topic, message.bytes).catch((error: unknown) => {
      this.#options.log.debug('publishing a record failed; the next synchronisation retries it', {
        reason: errorData(error).message
      })
    })
  }
}

/** Returns a VIOLIN's topic, which does not reveal the VIOLIN's id to other hosts. */
function topicOf(violin: ViolinId, isDelta: boolean): string {
  return hex(crypto.sha256(ascii(`violin ${isDelta ? 'deltas' : 'topic'} ${violin}`)).subarray(0, 16))
}

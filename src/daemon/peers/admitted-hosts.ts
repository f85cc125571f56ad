/**
 * Lists the hosts that have joined, but have published no record because their daemon has not started. Only the member that
 * admitted such a host knows of it, so other members ask.
 */
import * as z from 'zod'
import { type Chain, isInvalidChain, maxChainBytes, verifyChain } from '#core/admission/chain.ts'
import { absenceOf } from '#core/admission/ephemeral.ts'
import { hostIdOf } from '#core/admission/host-id.ts'
import { errorData } from '#core/base/errors.ts'
import type { HostId, PublicKey } from '#core/base/ids.ts'
import { isName } from '#core/base/name.ts'
import { answerTimeout } from '#mesh/limits/answer-timeout.ts'
import { asJson } from '#store/codecs.ts'
import { Table } from '#store/table.ts'
import { crypto } from '../local/crypto.ts'
import { jsonProtocol } from '../local/wire.ts'
import type { HostParts } from './host-parts.ts'

/** Members that are asked. Admins come first, because most hosts join through their inviter. */
const maxAsked = 16
/** Hosts in one answer. The asking host verifies the chain of each. */
const maxAnswered = 64
const answerTimeoutMs = 1_000

type Admission = z.infer<typeof admission>
const admission = z.object({
  /** Null: the host joined without a name. Peers of release 0.6.0 still store and send that. */
  name: z.string().refine(isName).nullable(),
  chain: z.base64().max(2 * maxChainBytes),
  at: z.number()
})
const protocol = jsonProtocol('admitted', z.strictObject({}), z.array(admission).max(maxAnswered))

export interface AdmittedHost {
  readonly id: HostId
  readonly name: string
  readonly chain: Chain
}

type Parts = HostParts<'records' | 'store' | 'mesh' | 'log'>

export class AdmittedHosts {
  readonly #parts: Parts
  readonly #table: Table<PublicKey, Admission>

  constructor(parts: Parts) {
    this.#parts = parts
    this.#table = new Table(parts.store, 'admitted', asJson(admission))
    protocol.serve(parts.mesh, async () => this.#own().slice(0, maxAnswered))
    parts.records.onChange((changed) => {
      for (const { kind, author } of changed)
        if (kind === 'host' && this.#table.has(author)) this.#store(author, undefined)
    })
  }

  add({ subject, bytes }: Chain, name: string): void {
    this.#store(subject, { name, chain: Buffer.from(bytes).toString('base64'), at: this.#parts.records.now })
  }

  /** Returns the hosts that this host and connected members have admitted. */
  async list(): Promise<AdmittedHost[]> {
    const { mesh, records } = this.#parts
    const rank = (host: HostId): number =>
      records.view.members.get(host)?.record.chain?.role === 'admin' ? 0 : 1
    const asked = mesh
      .members()
      .toSorted((a, b) => rank(a) - rank(b))
      .slice(0, maxAsked)
    const answers = await Promise.all(
      asked.map((host) => protocol.ask(mesh, host, {}, answerTimeout(answerTimeoutMs)).catch(() => []))
    )
    const hosts = [...answers.flat(), ...this.#own()].flatMap((one) => this.#awaitedHost(one) ?? [])
    return [...new Map(hosts.map((host) => [host.id, host])).values()]
  }

  /** Returns the admissions of this host, and forgets the outdated ones. */
  #own(): Admission[] {
    const current: Admission[] = []
    for (const [key, one] of this.#table.all())
      if (this.#awaitedHost(one) === null) this.#store(key, undefined)
      else current.push(one)
    return current
  }

  /** Returns null if the host has a record by now, or is no member. */
  #awaitedHost({ name, chain: text, at }: Admission): AdmittedHost | null {
    const { set, former, now } = this.#parts.records
    const chain = verifyChain(new Uint8Array(Buffer.from(text, 'base64')), set.root, crypto)
    if (isInvalidChain(chain) || chain.kind !== 'host' || set.isRevoked(chain)) return null
    const record = set.get('host', chain.subject, '') ?? former.hostOf(chain.subject)
    if (record !== null || now > at + (absenceOf(chain) ?? Infinity)) return null
    const id = hostIdOf(chain.subject)
    return { id, name: name ?? id, chain }
  }

  #store(host: PublicKey, value: Admission | undefined): void {
    this.#table
      .set(host, value, { sync: value !== undefined })
      .catch((error: unknown) =>
        this.#parts.log.warn('admission not stored', { reason: errorData(error).message })
      )
  }
}

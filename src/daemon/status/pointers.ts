/**
 * Finds VIOLINs by id or name@owner from any member. The owner's daemon publishes signed pointers in the DHT. A pointer
 * names the hosts of the VIOLIN. To a member that does not keep the VIOLIN's records, these hosts reveal only a
 * summary: state, version and hosts.
 */
import { specLimits } from '#core/spec/limits.ts'
import * as z from 'zod'
import { isHostId } from '#core/admission/host-id.ts'
import { ViolinError, errorData } from '#core/base/errors.ts'
import { hex256, type HostId, type ViolinId, type WallTime } from '#core/base/ids.ts'
import {
  type Pointer,
  idPointerKey,
  maxPointerHosts,
  namePointerKey,
  verifyPointerAt,
  pointerSupersedes,
  pointerLifeMs,
  signPointer
} from '#core/records/pointer.ts'
import type { ViolinView } from '#core/records/view.ts'
import type { Show } from '#api/results.ts'
import { answerTimeout } from '#mesh/limits/answer-timeout.ts'
import type { DeepReadonly } from '#core/base/fields.ts'
import { crypto } from '../local/crypto.ts'
import type { HostParts } from '../peers/host-parts.ts'
import { localMembership } from '../peers/host.ts'
import { findOwnerKey, signingKeyFor } from '../peers/owner-keys.ts'
import { findOwnerHost } from '../peers/peers.ts'
import { stateOf } from './show.ts'
import type { Violins } from './violins.ts'
import { jsonProtocol } from '../local/wire.ts'

/** Interval for publishing pointers again, because they expire in the DHT and its hosts change. */
const publishEveryMs: number = 3600 * 1000
const publishTimeoutMs = 10_000
const lookupTimeoutMs = 5_000
/**
 * Maximum number of connected members to ask if the DHT has no pointer. In a mesh in which every member is connected to
 * all others, this includes all.
 */
const maxAsked = 64

const question = z.strictObject({ violin: z.string().regex(hex256) })
/** Requests pointers directly from owners' hosts if the DHT has none. */
const pointerQuestion = z.strictObject({ key: z.string().max(256) })
const pointerAnswer = z.strictObject({ pointer: z.base64().max(8_192).nullable() })
/** Information that a host reveals to a member that does not keep the VIOLIN's records. */
const summary = z.strictObject({
  version: z.int(),
  state: z.enum(['starting', 'running', 'degraded', 'stopping', 'gone']),
  expiresAt: z.string().max(40),
  hosts: z.array(z.string().max(128)).max(2 * specLimits.hosts)
})
type Summary = DeepReadonly<z.infer<typeof summary>>

const findProtocol = jsonProtocol('find', question, summary)
const pointerProtocol = jsonProtocol('pointer', pointerQuestion, pointerAnswer)

function isDeleted(summary: Summary): summary is Summary & { readonly state: 'stopping' | 'gone' } {
  return summary.state === 'stopping' || summary.state === 'gone'
}

interface Parts extends HostParts<'host' | 'records' | 'mesh' | 'peers' | 'log'> {
  readonly violins: Violins
}

export class Pointers {
  readonly #parts: Parts
  readonly #timer: NodeJS.Timeout
  readonly #unlisten: () => void
  /** The hosts in the last pointer of each VIOLIN. A version with the same ones needs no new pointer. */
  readonly #published = new Map<ViolinId, string>()

  constructor(parts: Parts) {
    this.#parts = parts
    const { mesh, records } = parts
    mesh.setDhtValidator(
      (key, value) => this.#verify(key, value) !== null,
      (key, values) => this.#selectBest(key, values)
    )
    findProtocol.serve(mesh, ({ violin }) => this.#summarise(violin as ViolinId))
    pointerProtocol.serve(mesh, async ({ key }) => ({ pointer: this.#ownPointer(key) }))
    this.#unlisten = records.onChange((changed) => {
      for (const { kind, author, key } of changed) {
        if (kind !== 'violin') continue
        // Another owner publishes its own pointer under the same id.
        if (findOwnerKey(parts.host.ownerKeys, author) === null) this.#published.delete(key as ViolinId)
        else void this.#publish(key as ViolinId)
      }
    })
    this.#timer = setInterval(() => void this.publishAll(), publishEveryMs)
  }

  close(): void {
    clearInterval(this.#timer)
    this.#unlisten()
  }

  /** Publishes the pointers of all VIOLINs of this owner, deleted ones included. */
  async publishAll(): Promise<void> {
    this.#published.clear()
    for (const violin of this.#parts.records.set.violins()) await this.#publish(violin)
  }

  /**
   * Finds a VIOLIN that is unknown on this host, by id or name@owner. Null: there is no pointer to it. Throws
   * `ambiguous-name`, `revoked`, and `nobody-reachable` if none of the VIOLIN's hosts answers.
   */
  async find(nameOrId: string): Promise<Show | null> {
    const pointer = await this.#pointerTo(nameOrId)
    if (pointer === null || pointer.hosts === null) return null
    const { peers, records } = this.#parts
    if (localMembership(this.#parts.host, records) === 'revoked')
      throw new ViolinError(
        'revoked',
        `this host was revoked, so no member shows it ${pointer.name}`,
        'ask an admin of the mesh for a new invite, and join in a new folder'
      )
    const unreachable: string[] = []
    for (const host of pointer.hosts) {
      const summary = await this.#requestSummary(host, pointer.violin)
      if (summary !== null) return isDeleted(summary) ? null : this.#show(pointer, summary, unreachable)
      unreachable.push(peers.nameOf(host))
    }
    throw new ViolinError(
      'nobody-reachable',
      `${pointer.name} runs on ${unreachable.join(', ')}, and no host of these answers`,
      'try again when one of them is reachable'
    )
  }

  /**
   * Returns the progress of the deletion of a VIOLIN that is unknown on this host. Only the owner's host reports it;
   * other hosts reveal nothing to outsiders. Null: no deletion is known. Throws `ambiguous-name`, and
   * `nobody-reachable` if the owner's host does not answer.
   */
  async deletionState(nameOrId: string): Promise<'stopping' | 'gone' | null> {
    const pointer = await this.#pointerTo(nameOrId)
    if (pointer === null) return null
    const owner = pointer.chain.host as HostId
    // Always ask the owner's host, because the DHT may still have a pointer from before the deletion.
    const summary = await this.#requestSummary(owner, pointer.violin)
    if (summary !== null) return isDeleted(summary) ? summary.state : null
    if (pointer.hosts !== null) return null
    throw new ViolinError(
      'nobody-reachable',
      `${nameOrId} was deleted, but ${this.#parts.peers.nameOf(owner)} does not answer whether all hosts removed it`,
      'try again when that host is reachable'
    )
  }

  /**
   * Returns the owners' hosts of a VIOLIN that is unknown on this host, given by id, name@owner or plain name. For a
   * plain name, finds only connected hosts. Throws `ambiguous-name`.
   */
  async ownersOf(nameOrId: string): Promise<readonly HostId[]> {
    const isPlain = this.#dhtKey(nameOrId) === null
    const pointers = isPlain
      ? await Promise.all(
          this.#parts.mesh
            .members()
            .slice(0, maxAsked)
            .map((host) => this.#requestPointer(namePointerKey(nameOrId, host), `${nameOrId}@${host}`))
        )
      : [await this.#pointerTo(nameOrId)]
    return pointers.flatMap((pointer) =>
      pointer === null || pointer.hosts === null ? [] : [pointer.chain.host as HostId]
    )
  }

  async #pointerTo(nameOrId: string): Promise<Pointer | null> {
    const key = this.#dhtKey(nameOrId)
    if (key === null) return null
    const value = await this.#parts.mesh.getDhtValue(key, answerTimeout(lookupTimeoutMs)).catch(() => null)
    return (value === null ? null : this.#verify(key, value)) ?? (await this.#requestPointer(key, nameOrId))
  }

  /**
   * Requests a pointer directly if the DHT has none, because the members that store the key could withhold the pointer.
   * Asks the owner's host, or all connected members if only the id is known. The pointers are signed, so answers cannot
   * be forged.
   */
  async #requestPointer(key: string, nameOrId: string): Promise<Pointer | null> {
    const { mesh, peers, log } = this.#parts
    const owner = this.#ownerHostIn(nameOrId)
    const hosts = owner === null ? mesh.members().slice(0, maxAsked) : [owner]
    const signal = answerTimeout(lookupTimeoutMs)
    const answers = await Promise.all(
      hosts.map(async (host) => {
        try {
          await peers.connect(host)
          const { pointer } = await pointerProtocol.ask(mesh, host, { key }, signal)
          return pointer === null ? [] : [Buffer.from(pointer, 'base64')]
        } catch (error: unknown) {
          log.debug('fetching a pointer failed', { host, reason: errorData(error).message })
          return []
        }
      })
    )
    const values = answers.flat().filter((value) => this.#verify(key, value) !== null)
    const best = values[this.#selectBest(key, values)]
    return best === undefined ? null : this.#verify(key, best)
  }

  /** Returns the pointer for a key, if this owner may sign it. */
  #ownPointer(key: string): string | null {
    const { records, host } = this.#parts
    for (const current of records.view.violins.values()) {
      const keys = [namePointerKey(current.name, host.identity.id), idPointerKey(current.id)]
      if (!keys.includes(key) || findOwnerKey(host.ownerKeys, current.owner) === null) continue
      const value = this.#sign(current, records.now)
      return value === null ? null : Buffer.from(value).toString('base64')
    }
    return null
  }

  async #requestSummary(host: HostId, violin: ViolinId): Promise<Summary | null> {
    const { mesh, peers, log, host: own } = this.#parts
    if (host === own.identity.id) return null
    try {
      await peers.connect(host)
      return await findProtocol.ask(mesh, host, { violin }, answerTimeout(lookupTimeoutMs))
    } catch (error: unknown) {
      log.debug('asking for the hosts of a VIOLIN failed', { host, reason: errorData(error).message })
      return null
    }
  }

  #show(pointer: Pointer, summary: Summary, unreachable: readonly string[]): Show {
    const { peers } = this.#parts
    return {
      name: pointer.name,
      id: pointer.violin,
      owner: peers.nameOf(pointer.chain.host as HostId),
      ownerKey: pointer.author,
      state: summary.state,
      version: summary.version,
      expiresAt: summary.expiresAt,
      hosts: summary.hosts.filter(isHostId).map((host) => peers.nameOf(host)),
      lans: [],
      entities: [],
      jetways: [],
      offers: [],
      lost: null,
      stale: unreachable
    }
  }

  async #summarise(violin: ViolinId): Promise<Summary> {
    const { records, violins } = this.#parts
    const current = records.view.violins.get(violin)
    if (current === undefined)
      throw new ViolinError(
        'unknown-violin',
        'this host runs no part of the VIOLIN',
        'ask another of its hosts'
      )
    return {
      state: stateOf(current, await violins.statusesOf(current)),
      version: current.version,
      expiresAt: new Date(current.record.endsAt).toISOString(),
      hosts: current.spec === null ? [] : [...current.holders]
    }
  }

  async #publish(violin: ViolinId): Promise<void> {
    const { records, host, mesh, log } = this.#parts
    const current = records.view.violins.get(violin)
    if (current === undefined || findOwnerKey(host.ownerKeys, current.owner) === null) return
    const hosts = String(this.#hostsOf(current))
    if (this.#published.get(violin) === hosts) return
    this.#published.set(violin, hosts)
    const value = this.#sign(current, records.now)
    if (value === null) return log.debug('the membership chain is too long for a pointer', { violin })
    // Publish under the name first: a host that finds this pointer learns the id from it.
    for (const key of [namePointerKey(current.name, host.identity.id), idPointerKey(violin)]) {
      await mesh.putDhtValue(key, value, answerTimeout(publishTimeoutMs)).catch((error: unknown) => {
        this.#published.delete(violin)
        log.debug('storing a pointer in the DHT failed', { key, reason: errorData(error).message })
      })
    }
  }

  /** Returns the hosts for a pointer, this one first; null: the VIOLIN was deleted. */
  #hostsOf({ spec, holders }: ViolinView): HostId[] | null {
    const self = this.#parts.host.identity.id
    return spec === null ? null : [...new Set([self, ...holders])].slice(0, maxPointerHosts)
  }

  #sign(current: ViolinView, now: WallTime): Uint8Array | null {
    const { signer, chain } = signingKeyFor(this.#parts.host.ownerKeys, current)
    return signPointer(
      {
        founding: current.founding,
        name: current.name,
        hosts: this.#hostsOf(current),
        version: current.version,
        issuedAt: now,
        expiresAt: Math.min(now + pointerLifeMs, chain.endsAt) as WallTime
      },
      chain,
      signer
    )
  }

  /** Returns the DHT key for a complete id, or for name@owner; null: `nameOrId` is neither. */
  #dhtKey(nameOrId: string): string | null {
    if (hex256.test(nameOrId)) return idPointerKey(nameOrId as ViolinId)
    const [name = ''] = nameOrId.split('@', 1)
    const owner = this.#ownerHostIn(nameOrId)
    return owner === null || name === '' ? null : namePointerKey(name, owner)
  }

  /**
   * Returns the owner's host in name@owner; null: `nameOrId` names no host, or the host is not a member. Throws
   * `ambiguous-name`.
   */
  #ownerHostIn(nameOrId: string): HostId | null {
    const [, owner] = nameOrId.split('@', 2)
    return owner === undefined ? null : findOwnerHost(owner, this.#parts.records)
  }

  #verify(key: string, value: Uint8Array): Pointer | null {
    const { set, now } = this.#parts.records
    const pointer = verifyPointerAt(key, value, set.root, now, crypto)
    return pointer === null || set.isRevoked(pointer.chain) ? null : pointer
  }

  #selectBest(key: string, values: readonly Uint8Array[]): number {
    let best = 0
    let newest: Pointer | null = null
    for (const [index, value] of values.entries()) {
      const pointer = this.#verify(key, value)
      if (pointer === null || (newest !== null && !pointerSupersedes(pointer, newest))) continue
      best = index
      newest = pointer
    }
    return best
  }
}

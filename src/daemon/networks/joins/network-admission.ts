/**
 * Lists the networks that a member can join, and admits hosts to those of this host's owner. The mesh connection
 * authenticates the member. Without an owner, a member states its entry itself (own-entries.ts).
 */
import * as z from 'zod'
import { isHostId } from '#core/admission/host-id.ts'
import { errorData, ViolinError } from '#core/base/errors.ts'
import type { Shape } from '#core/base/fields.ts'
import { hex256, type HostId, type ViolinId } from '#core/base/ids.ts'
import type { Applicant } from '#core/networks/admissions.ts'
import { checkOfferedRoutes, maxOfferedRoutes, mayJoin } from '#core/layout/networks.ts'
import type { ViolinView } from '#core/records/view.ts'
import type { Spec } from '#core/spec/spec.ts'
import { answerTimeout } from '#mesh/limits/answer-timeout.ts'
import { jsonProtocol } from '../../local/wire.ts'
import type { HostParts } from '../../peers/host-parts.ts'
import type { ViolinEditor } from '../../violins/editor.ts'
import { memberName, ownerAway } from '../absent-owner.ts'
import { AdmissionQueue, type Admitted } from './admission-queue.ts'
import type { Violins } from '../../status/violins.ts'
import type { NetworkMemberships } from '../network-memberships.ts'
import { assertRecentHost } from '../../peers/older-host.ts'

/**
 * Maximum number of connected members to ask for their networks. In a mesh in which every member is connected to all
 * others, this includes all.
 */
const maxAsked = 64
const listTimeoutMs = 5_000
/** Time limit for the owner's host to sign a new version and to send it to all hosts. */
const joinTimeoutMs = 20_000
const maxAttempts = 3

const violinId = z.string().regex(hex256)
const noQuestion = z.strictObject({})
const offeredNetworks = z.object({
  networks: z
    .array(
      z.object({
        id: violinId,
        name: z.string().max(64),
        subnet: z.string().max(64).nullable(),
        open: z.boolean(),
        /** Present if the answering host is only a member. */
        ownedBy: z.object({ id: z.string().refine(isHostId), name: z.string().max(64) }).optional()
      })
    )
    .max(1_024)
})
const joinQuestion = z.strictObject({
  violin: violinId,
  routes: z.array(z.string().max(64)).max(maxOfferedRoutes),
  ip: z.string().max(64).exactOptional()
})

const admitted = z.object({ entity: z.string().max(64), version: z.int() } satisfies Shape<Admitted>)

const networksProtocol = jsonProtocol('networks', noQuestion, offeredNetworks)
const networkJoinProtocol = jsonProtocol('network-join', joinQuestion, admitted)

/** What a host asks for in a network. */
export type WantedEntry = Pick<Applicant, 'routes' | 'ip'>

/** A network that another member created. */
export interface OfferedNetwork {
  readonly id: ViolinId
  readonly name: string
  readonly owner: HostId
  readonly ownerName: string
  /** The owners that have answered. */
  readonly owners: readonly HostId[]
  /** The host that has its records: the owner, or another member. */
  readonly holder: HostId
  readonly subnet: string | null
  /** Whether this host can join by itself. */
  readonly open: boolean
}

export interface NetworkAdmissionParts extends HostParts<'records' | 'peers' | 'mesh'> {
  readonly self: HostId
  readonly changes: ViolinEditor
  readonly violins: Violins
  readonly memberships: NetworkMemberships
}

export class NetworkAdmission {
  readonly #parts: NetworkAdmissionParts
  readonly #queue: AdmissionQueue

  constructor(parts: NetworkAdmissionParts) {
    this.#parts = parts
    this.#queue = new AdmissionQueue(parts)
    networksProtocol.serve(parts.mesh, (_, from) => Promise.resolve(this.#networksFor(from)))
    networkJoinProtocol.serve(parts.mesh, ({ violin, ...wanted }, from) =>
      this.#admitMember(violin as ViolinId, from, wanted)
    )
  }

  /** Returns the networks of connected members. Adds the members that answer to `answered`. */
  async offered(answered: Set<HostId> = new Set()): Promise<readonly OfferedNetwork[]> {
    const { mesh, peers } = this.#parts
    const signal = answerTimeout(listTimeoutMs)
    const answers = await Promise.all(
      mesh
        .members()
        .slice(0, maxAsked)
        .map(async (holder) => {
          const answer = await networksProtocol.ask(mesh, holder, {}, signal).catch(() => null)
          if (answer !== null) answered.add(holder)
          return (answer?.networks ?? []).map(({ ownedBy, ...one }) => ({
            ...one,
            id: one.id as ViolinId,
            holder,
            owner: (ownedBy?.id ?? holder) as HostId,
            ownerName: ownedBy?.name ?? peers.nameOf(holder)
          }))
        })
    )
    // Several hosts answer for one network; the answer of an owner counts.
    return Array.from(Map.groupBy(answers.flat(), ({ id }) => id).values()).flatMap((same) => {
      const ofOwners = same.filter(({ owner, holder }) => owner === holder)
      const network = ofOwners.at(-1) ?? same.at(-1)
      return network === undefined ? [] : { ...network, owners: ofOwners.map(({ owner }) => owner) }
    })
  }

  /**
   * Joins a network through the first of its owner's hosts that admits this one. `reason`: why this needs an owner. Throws
   * ViolinError.
   */
  async request(
    id: ViolinId,
    owners: readonly HostId[],
    wanted: WantedEntry,
    reason: string
  ): Promise<Admitted> {
    const { mesh, peers, records } = this.#parts
    let refusal: unknown = null
    for (const owner of owners.toSorted((a, b) => Number(mesh.isMember(b)) - Number(mesh.isMember(a))))
      try {
        return await this.#ask(owner, { violin: id, ...wanted, routes: [...wanted.routes] })
      } catch (error: unknown) {
        if (errorData(error).code !== 'nobody-reachable') refusal ??= error
      }
    const names = owners.map((host) => memberName(peers, records.view.violins.get(id), host))
    throw refusal ?? ownerAway(reason, names)
  }

  /** Asks again if the connection ended before the answer, because a second admission changes nothing. */
  async #ask(owner: HostId, question: z.infer<typeof joinQuestion>): Promise<Admitted> {
    const { mesh, peers, records } = this.#parts
    for (let attempt = 1; ; attempt++) {
      await peers.connect(owner)
      assertRecentHost(records, owner)
      try {
        return await networkJoinProtocol.ask(mesh, owner, question, answerTimeout(joinTimeoutMs))
      } catch (error: unknown) {
        // A refusal by the owner has no cause here.
        const isCutShort = (error as Error).cause !== undefined && errorData(error).code !== 'timeout'
        if (!isCutShort || attempt === maxAttempts) throw error
      }
    }
  }

  /** Attaches a host to a network of this owner, or changes its routes there. Throws ViolinError. */
  admit(id: ViolinId, host: HostId, wanted: WantedEntry): Promise<Admitted> {
    return this.#queue.admit(id, { host, name: this.#parts.peers.nameOf(host), ...wanted })
  }

  /** Returns the networks that a member may see: those of this owner, and those that it can join without one. */
  #networksFor(from: HostId): z.infer<typeof offeredNetworks> {
    const { records, peers } = this.#parts
    const networks = [...records.view.violins.values()].flatMap((violin) => {
      const { id, name, ownerHost } = violin
      const subnet = violin.spec?.lans[0]?.subnet ?? null
      const spec = this.ownNetwork(violin)
      if (spec === null && violin.spec?.admit === 'members')
        return [
          {
            id,
            name,
            subnet,
            open: true,
            ownedBy: { id: ownerHost, name: memberName(peers, violin, ownerHost) }
          }
        ]
      if (spec === null) return []
      return [{ id, name, subnet, open: mayJoin(spec, from) }]
    })
    return { networks }
  }

  /** Returns the spec of a private network of this owner; null: the VIOLIN is none. */
  ownNetwork(violin: ViolinView | undefined): Spec | null {
    const { violins, memberships } = this.#parts
    if (violin?.spec == null || !violins.isMine(violin)) return null
    const spec = memberships.withAdmission(violin.id, violin.spec)
    return spec.admit === undefined ? null : spec
  }

  async #admitMember(id: ViolinId, from: HostId, wanted: WantedEntry): Promise<Admitted> {
    const { records, peers, self } = this.#parts
    // The host's record, with its name and release, may be missing just after a join, or outdated just after an upgrade.
    if (!records.view.members.has(from) || records.isOlderHost(from))
      await records.sync.run(from, [], answerTimeout(listTimeoutMs))
    if (!records.view.members.has(from))
      throw new ViolinError(
        'timeout',
        `${peers.nameOf(self)} has no valid record of this host`,
        'check the clock of this host, and join again'
      )
    assertRecentHost(records, from)
    const violin = records.view.violins.get(id)
    const spec = this.ownNetwork(violin)
    if (spec !== null && mayJoin(spec, from))
      return this.admit(id, from, { ...wanted, routes: checkOfferedRoutes(wanted.routes) })
    throw new ViolinError(
      'refused',
      `${violin?.name ?? 'the private network'} admits only hosts that its owner approves`,
      'repeat the command to ask for that'
    )
  }
}

/**
 * Admits hosts to the networks of this host's owner. A member sends its request to the host that created the network,
 * because only the network's owner can sign the change. The mesh connection authenticates the member.
 */
import * as z from 'zod'
import { ViolinError } from '#core/base/errors.ts'
import type { Shape } from '#core/base/fields.ts'
import { hex256, type HostId, type ViolinId } from '#core/base/ids.ts'
import { isAttached, withEntity } from '#core/layout/doors.ts'
import { checkOfferedRoutes, maxOfferedRoutes, withOfferedRoutes } from '#core/layout/networks.ts'
import { attachedEntity } from '#core/layout/attached-entity.ts'
import type { ViolinView } from '#core/records/view.ts'
import type { Spec, SpecEntity } from '#core/spec/spec.ts'
import { answerTimeout } from '#mesh/limits/answer-timeout.ts'
import type { Mesh } from '#mesh/contract.ts'
import { jsonProtocol } from '../local/wire.ts'
import type { Peers } from '../peers/peers.ts'
import type { Records } from '../records/records.ts'
import type { ViolinEditor } from '../violins/editor.ts'
import { freeName } from './attachments.ts'
import type { NetworkMemberships } from './network-memberships.ts'

/**
 * Maximum number of connected members to ask for their networks. In a mesh in which every member is connected to all
 * others, this includes all.
 */
const maxAsked = 64
const listTimeoutMs = 5_000
/** Time limit for the owner's host to sign a new version and to send it to all hosts. */
const joinTimeoutMs = 20_000

const violinId = z.string().regex(hex256)
const noQuestion = z.strictObject({})
const offeredNetworks = z.object({
  networks: z
    .array(
      z.object({
        id: violinId,
        name: z.string().max(64),
        subnet: z.string().max(64).nullable(),
        open: z.boolean()
      })
    )
    .max(1_024)
})
const joinQuestion = z.strictObject({
  violin: violinId,
  routes: z.array(z.string().max(64)).max(maxOfferedRoutes)
})

/** Result of adding a host to a network. */
export interface Admitted {
  /** The host's name in the network. */
  readonly entity: string
  /** First version of the record that contains the host. */
  readonly version: number
}
const admitted = z.object({ entity: z.string().max(64), version: z.int() } satisfies Shape<Admitted>)

const networksProtocol = jsonProtocol('networks', noQuestion, offeredNetworks)
const networkJoinProtocol = jsonProtocol('network-join', joinQuestion, admitted)

/** A network that another member created. */
export interface OfferedNetwork {
  readonly id: ViolinId
  readonly name: string
  readonly owner: HostId
  readonly subnet: string | null
  /** Whether this host can join by itself. */
  readonly open: boolean
}

export interface NetworkAdmissionParts {
  readonly self: HostId
  readonly records: Records
  readonly peers: Peers
  readonly mesh: Mesh
  readonly changes: ViolinEditor
  readonly memberships: NetworkMemberships
}

export class NetworkAdmission {
  readonly #parts: NetworkAdmissionParts

  constructor(parts: NetworkAdmissionParts) {
    this.#parts = parts
    networksProtocol.serve(parts.mesh, (_, from) => Promise.resolve(this.#networksFor(from)))
    networkJoinProtocol.serve(parts.mesh, ({ violin, routes }, from) =>
      this.#admitMember(violin as ViolinId, from, routes)
    )
  }

  /** Returns the networks of connected members. */
  async offered(): Promise<readonly OfferedNetwork[]> {
    const { mesh } = this.#parts
    const signal = answerTimeout(listTimeoutMs)
    const answers = await Promise.all(
      mesh
        .members()
        .slice(0, maxAsked)
        .map(async (owner) => {
          // Hosts of earlier releases do not support this request.
          const answer = await networksProtocol.ask(mesh, owner, {}, signal).catch(() => null)
          return (answer?.networks ?? []).map((one) => ({ ...one, id: one.id as ViolinId, owner }))
        })
    )
    return answers.flat()
  }

  /** Joins a network of another owner. Throws ViolinError `refused`, `nobody-reachable`. */
  async request({ id, owner }: OfferedNetwork, routes: readonly string[]): Promise<Admitted> {
    const { mesh, peers } = this.#parts
    await peers.connect(owner)
    const signal = AbortSignal.timeout(joinTimeoutMs)
    return networkJoinProtocol.ask(mesh, owner, { violin: id, routes }, signal)
  }

  /** Attaches a host to a network of this owner, or changes its routes there. Throws ViolinError. */
  async admit(id: ViolinId, host: HostId, routes: readonly string[]): Promise<Admitted> {
    const { changes, records, peers, self } = this.#parts
    const by = host === self ? {} : { by: host }
    const previous = records.view.violins.get(id)
    let entity = ''
    const violin = await changes.change(id, (spec) => {
      const formerEntity = entityOf(spec, host)
      const name = formerEntity?.name ?? freeName(spec, peers.nameOf(host))
      entity = name
      const [lan] = spec.lans
      if (lan === undefined)
        throw new ViolinError('unknown-lan', `${spec.name} has no vLAN`, 'add one to its file')
      if (formerEntity !== undefined) return withChanged(spec, withOfferedRoutes(formerEntity, routes))
      const attached = attachedEntity(spec, { name, driver: 'tap', lan: lan.name, host, ...by })
      return withEntity(spec, withOfferedRoutes(attached, routes))
    })
    // Hosts that are unreachable now receive the new version later.
    for await (const _ of changes.distribute(violin, previous ?? null)) continue
    return { entity, version: violin.version }
  }

  /** Returns the networks of this owner that a member may see. */
  #networksFor(from: HostId): z.infer<typeof offeredNetworks> {
    const { memberships, records } = this.#parts
    const networks = memberships.all().flatMap(([id, { admits }]) => {
      const violin = records.view.violins.get(id)
      if (admits === null || violin?.spec == null) return []
      const subnet = violin.spec.lans[0]?.subnet ?? null
      return [{ id, name: violin.name, subnet, open: this.#mayJoin(violin, from) }]
    })
    return { networks }
  }

  #mayJoin({ id, spec }: ViolinView, from: HostId): boolean {
    const admits = this.#parts.memberships.get(id)?.admits ?? null
    return (
      admits === 'members' || (admits === 'offered' && spec?.offers?.some(({ to }) => to === from) === true)
    )
  }

  async #admitMember(id: ViolinId, from: HostId, routes: readonly string[]): Promise<Admitted> {
    const { records, peers, self } = this.#parts
    const violin = records.view.violins.get(id)
    if (violin !== undefined && this.#mayJoin(violin, from))
      return this.admit(id, from, checkOfferedRoutes(routes))
    throw needsOffer(violin?.name ?? 'the private network', peers.nameOf(self), peers.nameOf(from))
  }
}

/** Returns the error for a network that admits only hosts with an offer. */
export function needsOffer(network: string, owner: string, host: string): ViolinError {
  return new ViolinError(
    'refused',
    `${network} admits only hosts that its owner approves`,
    `run on ${owner}, and then join again: violin offer ${network}/lan --to ${host}`
  )
}

function entityOf(spec: Spec, host: HostId): SpecEntity | undefined {
  return spec.entities.find((entity) => isAttached(entity) && entity.hosts[0] === host)
}

function withChanged(spec: Spec, changed: SpecEntity): Spec {
  return { ...spec, entities: spec.entities.map((one) => (one.name === changed.name ? changed : one)) }
}

/** Asks hosts for their load, which changes too quickly for records. Placement needs it before there is a plan for a dry run. */
import * as z from 'zod'
import { expectedRunner } from '#core/run/claims.ts'
import { type ResourceClaim, type Limits, freeMemoryMiB, ownerRefusal } from '#core/layout/limits.ts'
import type { HostId, ViolinId } from '#core/base/ids.ts'
import { isSoleOwner } from '#core/layout/own-namespaces.ts'
import { withoutOwnNetns } from '#core/layout/placement/own-netns.ts'
import { imageSupportOf } from '#core/layout/placement/image-needs.ts'
import type { PlacementHost } from '#core/layout/placement/placement.ts'
import { announcedOwners, type HostBody } from '#core/records/format/bodies.ts'
import { ownersOf } from '#core/records/sharing/access.ts'
import type { Member, ViolinView } from '#core/records/view.ts'
import { drivers } from '#core/spec/drivers.ts'
import { olderHostRemedy, runsOlderRelease } from '#core/spec/releases.ts'
import type { SpecEntity } from '#core/spec/spec.ts'
import { requestTimeout } from '#mesh/limits/request-timeout.ts'
import type { Mesh } from '#mesh/contract.ts'
import { accelerationOf, driversOf, missingDriversOf } from './drivers.ts'
import { currentLoad, type Host } from './host.ts'
import type { Coordinates } from './coordinates.ts'
import type { Records } from '../records/records.ts'
import { findJailProblem } from '#process/confinement/jail-gap.ts'
import { hasSubordinateIds } from '#process/ids/subordinate-ids.ts'
import { jsonProtocol } from '../local/wire.ts'
import { isEphemeral } from '#core/admission/ephemeral.ts'
import { type Unchosen, unchosenKind } from '#core/layout/placement/unchosen-hosts.ts'
import { cameByNetworkInvite } from '#core/admission/network-invite.ts'

const answerTimeoutMs = 1_500
/** Time for an answer before a placement: a busy host answers late, and without an answer it gets no entities. */
const placementTimeoutMs = 10_000

const question = z.strictObject({})
/** Load of one host. */
export interface Load {
  /** Number of entities that run or will run on the host. */
  readonly entities: number
  /** Runnable processes for each processor. */
  readonly load: number
  /** Memory that machines of the requesting owner may still use. */
  readonly ownerFreeMiB: number
  /** Its settings exclude that owner. */
  readonly excludesOwner?: true
}

const load: z.ZodType<Load> = z.strictObject({
  entities: z.number(),
  load: z.number(),
  ownerFreeMiB: z.number(),
  excludesOwner: z.literal(true).exactOptional()
})

const loadProtocol = jsonProtocol('load', question, load)

export class Loads {
  readonly #host: Host
  readonly #records: Records
  readonly #mesh: Mesh
  readonly #limits: () => Limits
  readonly #coordinates: Coordinates

  constructor(host: Host, records: Records, mesh: Mesh, limits: () => Limits, coordinates: Coordinates) {
    this.#limits = limits
    this.#coordinates = coordinates
    this.#host = host
    this.#records = records
    this.#mesh = mesh
    loadProtocol.serve(mesh, (_question, from) => Promise.resolve(this.#localLoad(from)))
  }

  /** Returns the load of each host; null: the host does not answer. */
  async ofAll(
    hosts: readonly HostId[],
    timeoutMs: number = answerTimeoutMs
  ): Promise<ReadonlyMap<HostId, Load | null>> {
    const self = this.#host.identity.id
    const loadOf = (host: HostId): Promise<Load | null> =>
      host === self
        ? Promise.resolve(this.#localLoad(self))
        : loadProtocol
            .ask(this.#mesh, host, {}, requestTimeout(this.#mesh, host, timeoutMs))
            .catch(() => null)
    return new Map(await Promise.all(hosts.map(async (host) => [host, await loadOf(host)] as const)))
  }

  /** Returns members as input for the placement; without `hosts`, all of them. */
  async placementHosts(hosts?: readonly HostId[]): Promise<PlacementHost[]> {
    const members = [...this.#records.view.members.values()].filter(
      ({ host }) => hosts === undefined || hosts.includes(host)
    )
    const coordinatesOf = members.map(({ host }) => this.#coordinates.of(host))
    // Requests to hosts without a connection fail at once.
    const loads = await this.ofAll(
      members.map(({ host }) => host),
      placementTimeoutMs
    )
    const coordinates = await Promise.all(coordinatesOf)
    return members.map((member, i) => {
      const { host, body } = member
      const load = loads.get(host) ?? null
      const why = this.#unavailableWhy(body, load)
      return {
        id: host,
        name: body.name,
        available: why === '',
        unavailableWhy: why,
        isSilent: load === null && !body.left && !body.draining,
        left: body.left,
        unchosen: this.#unchosenKind(member),
        excludesOwner: load?.excludesOwner === true,
        ...(why === runsOlderRelease && { upgradeRemedy: olderHostRemedy(body.name, body.software) }),
        ...this.#driversOf(body),
        images: imageSupportOf(body),
        acceleration: accelerationOf(body),
        freeMemoryMiB: load?.ownerFreeMiB ?? 0,
        load: load?.entities ?? 0,
        coordinate: coordinates[i] ?? null
      }
    })
  }

  /** Returns the result of {@link placementHosts} with the drivers that one VIOLIN can use; null: a new one. */
  forViolin(violin: ViolinView | null, hosts: readonly PlacementHost[]): readonly PlacementHost[] {
    const self = this.#host.identity.id
    // The signer of the next version owns a VIOLIN that is not shared.
    if (violin?.sharing == null || this.#limits().netns !== 'own') return hosts
    if (isSoleOwner(ownersOf(violin, this.#records.view, self))) return hosts
    return hosts.map((host) => (host.id === self ? withoutOwnNetns(host) : host))
  }

  #unchosenKind(member: Member): Unchosen | undefined {
    const host = {
      id: member.host,
      ownerKeys: announcedOwners(member.body).map(({ key }) => key),
      isEphemeral: isEphemeral(member.record.chain),
      hasNetworkInvite: cameByNetworkInvite(member.record.chain)
    }
    return unchosenKind(host, this.#host.identity.id, this.#limits())
  }

  /** Returns the empty text for a host that can get entities. */
  #unavailableWhy({ host, left, draining }: HostBody, load: Load | null): string {
    if (left) return 'has left the mesh'
    if (this.#records.isOlderHost(host)) return runsOlderRelease
    if (draining) return 'is draining'
    return load === null ? 'does not answer' : ''
  }

  /** This host's record can lag behind a driver that has just become available. */
  #driversOf(
    body: HostBody
  ): Pick<
    PlacementHost,
    | 'drivers'
    | 'missingDrivers'
    | 'hasSubordinateIds'
    | 'sharesUsr'
    | 'runsPreviousRelease'
    | 'isUnjailed'
    | 'jailRemedy'
  > {
    if (body.host !== this.#host.identity.id)
      return {
        drivers: driversOf(body),
        missingDrivers: missingDriversOf(body),
        hasSubordinateIds: this.#records.hasCapability(body.host, 'subordinateIds'),
        sharesUsr: this.#records.hasCapability(body.host, 'sharedUsr'),
        runsPreviousRelease: !this.#records.hasCapability(body.host, 'thisRelease'),
        isUnjailed: this.#records.hasCapability(body.host, 'withoutJail')
      }
    const missingDrivers = this.#host.missingDrivers()
    return {
      drivers: drivers.filter((driver) => !missingDrivers.has(driver)),
      missingDrivers,
      hasSubordinateIds: hasSubordinateIds(),
      sharesUsr: this.#host.sharesUsr(),
      isUnjailed: this.#host.runsWithoutJail(),
      jailRemedy: findJailProblem()?.remedy
    }
  }

  /** Returns the entities that run or will run on this host, according to its records. */
  localClaims(): ResourceClaim[] {
    return [...this.#records.view.violins.values()].flatMap((violin) => {
      const { id, spec } = violin
      const entities = spec?.entities.filter((entity) => this.#runsHere(id, entity)) ?? []
      return entities.length === 0
        ? []
        : [{ violin: id, ...ownersOf(violin, this.#records.view, this.#host.identity.id), entities }]
    })
  }

  #localLoad(asking: HostId): Load {
    const claims = this.localClaims()
    // The VIOLIN is not signed yet, so the usual key of the host counts here. The reconciler checks the real keys later.
    const key = this.#records.view.members.get(asking)?.body.owner?.key
    const owner = {
      owners: key === undefined ? [] : [key],
      ownerHost: asking,
      self: this.#host.identity.id,
      unjailedOn: this.#host.runsWithoutJail() ? this.#host.identity.id : undefined
    }
    return {
      entities: claims.reduce((sum, claim) => sum + claim.entities.length, 0),
      load: currentLoad(),
      ownerFreeMiB: freeMemoryMiB(claims, owner, this.#limits()),
      ...(ownerRefusal(owner, this.#limits()) !== null && { excludesOwner: true })
    }
  }

  /** Returns whether this host runs or will run an entity, according to its records. */
  #runsHere(violin: ViolinId, entity: SpecEntity): boolean {
    return expectedRunner(this.#records.view.runs.get(violin) ?? new Map(), entity) === this.#host.identity.id
  }
}

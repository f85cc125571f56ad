/**
 * Manages the private networks of this host (`violin network`). Such a network is a VIOLIN with one vLAN, to which its
 * members stay attached across restarts. Joins and leaves networks, and applies the names and routes from their
 * records.
 */
import { randomInt } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { setTimeout } from 'node:timers/promises'
import { errorData, ViolinError } from '#core/base/errors.ts'
import type { HostId, ViolinId } from '#core/base/ids.ts'
import { isName } from '#core/base/name.ts'
import { overlaps, parseNetwork } from '#core/ip/networks.ts'
import type { HostsRow } from '#core/doors/hosts-file.ts'
import {
  acceptableRoutes,
  checkOfferedRoutes,
  checkSubnet,
  entryOf,
  networkTopology,
  offeredRoutes,
  subnetOf,
  withoutAttachedHosts
} from '#core/layout/networks.ts'
import { namesOf } from '#core/layout/addresses.ts'
import type { ViolinView } from '#core/records/view.ts'
import { isDeepEqual } from '#core/spec/equality.ts'
import type { Spec, SpecRoute } from '#core/spec/spec.ts'
import type { NetworkOptions } from '#api/contract.ts'
import type { Progress } from '#api/results.ts'
import { setAcceptedRoutes } from '../doors/accepted-routes.ts'
import { assertNoOverlap, ownRoutes } from '../doors/attached.ts'
import { assertHasDriver } from '../peers/drivers.ts'
import { type AttachmentsParts, type Attachments } from './attachments.ts'
import type { ViolinEditor } from '../violins/editor.ts'
import { type Admitted, needsOffer, type NetworkAdmission, type OfferedNetwork } from './network-admission.ts'
import type { NetworkMembership, NetworkMemberships } from './network-memberships.ts'
import type { NetworkNames } from './network-names.ts'
import { type Joined, NetworkRepair } from './network-repair.ts'

/** Time limit for creating or deleting a network's VIOLIN. */
const timeoutMs = 30_000
/**
 * Time limit for finding a network. It gives a daemon that has just started enough time to connect to other members.
 */
const findTimeoutMs = 15_000
const findAgainMs = 500
/** Interval at which a failed update of the names and routes is repeated, and routes leave a dead member. */
const updateAgainMs = 5_000
/** Maximum number of random subnets to try. */
const maxSubnetTries = 64
/** Domain of the members' full names, HOST.NETWORK.violin. */
const domain = 'violin'

export interface NetworksParts extends AttachmentsParts {
  readonly attachments: Attachments
  readonly admission: NetworkAdmission
  readonly memberships: NetworkMemberships
  readonly names: NetworkNames
  readonly changes: ViolinEditor
}

/** Options of this host in a network. */
type Options = Pick<NetworkMembership, 'routes' | 'acceptsRoutes'>
const noOptions: Options = { routes: [], acceptsRoutes: false }

interface Member extends Joined {
  readonly row: NetworkMembership
}

export class Networks {
  readonly #parts: NetworksParts
  readonly #unlisten: readonly (() => void)[]
  readonly #timer: NodeJS.Timeout
  /** The last update from the records; never rejects. */
  #updating: Promise<void> = Promise.resolve()
  #isUpdateDue = false
  /** Why the last update failed; null: it succeeded. */
  #failure: string | null = null
  readonly #repair: NetworkRepair
  /** The accepted routes of the last update, by network. */
  #routes: readonly (readonly SpecRoute[])[] = []

  constructor(parts: NetworksParts) {
    this.#parts = parts
    const { memberships, doors, records, reconciler } = parts
    for (const [id, { entity, routes }] of memberships.all())
      if (entity !== null) doors.reserve(id, entity, { reach: routes, isLeased: true })
    this.#repair = new NetworkRepair(parts, () => this.#joined())
    this.#unlisten = [records.onChange(() => this.update()), reconciler.violins.watch(() => this.update())]
    this.#timer = setInterval(() => {
      this.#repair.check()
      const routes = this.#joined().map((one) => this.#routesOf(one))
      if (this.#failure !== null || !isDeepEqual(routes, this.#routes)) void this.#updateNow()
    }, updateAgainMs)
    // The last daemon of this host may have ended before it could remove the names of a network.
    void this.#updateNow()
  }

  close(): void {
    clearInterval(this.#timer)
    this.#repair.close()
    for (const unlisten of this.#unlisten) unlisten()
  }

  /** Creates a network and attaches this host. Throws ViolinError. */
  async *create(
    request: NetworkOptions & { readonly name: string; readonly subnet?: string; readonly approve?: boolean }
  ): AsyncGenerator<Progress, void, void> {
    const { name, approve = false } = request
    const { changes, memberships, violins, host, records } = this.#parts
    assertHasDriver(host, 'tap')
    if (!isName(name))
      throw new ViolinError(
        'usage',
        `${JSON.stringify(name)} is not a valid name`,
        'use letters a-z, digits and hyphens'
      )
    const options = this.#optionsOf(request, null)
    const mine = (violin: ViolinView): boolean =>
      violin.name === name && violin.spec !== null && violins.isMine(violin)
    if ([...records.view.violins.values()].some(mine))
      throw new ViolinError(
        'name-taken',
        `you already have a VIOLIN ${name}`,
        `join it: violin network join ${name}`
      )
    const subnet = request.subnet === undefined ? await freeSubnet() : checkSubnet(request.subnet)
    await assertNoOverlap({ name, subnet }, true)
    const topology = networkTopology(name, subnet, approve ? 'approved' : 'members')
    for await (const row of changes.apply(topology, false, timeoutMs)) if (row.kind === 'warning') yield row
    const violin = violins.findOwned(name)
    const admits = approve ? 'offered' : 'members'
    await memberships.set(violin.id, { entity: null, version: violin.version, admits, ...options })
    yield { kind: 'step', text: `created the private network ${name}, ${subnet}` }
    yield* this.#enter(violin.id, name, options, [])
  }

  /** Attaches this host to a network, or changes its options there. Throws ViolinError. */
  async *join(request: NetworkOptions & { readonly name?: string }): AsyncGenerator<Progress, void, void> {
    const { memberships, host, peers, violins } = this.#parts
    assertHasDriver(host, 'tap')
    const known = this.#known(request.name)
    if (known !== null) {
      const options = this.#optionsOf(request, memberships.get(known.id) ?? null)
      return yield* this.#enter(known.id, known.name, options, violins.isMine(known) ? [] : known.ownerHosts)
    }
    const options = this.#optionsOf(request, null)
    const network = await this.#find(request.name)
    if (!network.open) throw needsOffer(network.name, peers.nameOf(network.owner), host.identity.name)
    await assertNoOverlap(
      {
        name: network.name,
        ...(network.subnet === null ? {} : { subnet: network.subnet })
      },
      true
    )
    yield {
      kind: 'step',
      text: `found the private network ${network.name} of ${peers.nameOf(network.owner)}`
    }
    yield* this.#enter(network.id, network.name, options, [network.owner])
  }

  /**
   * Detaches this host from a network. Deletes the network if it belongs to this host's owner and has no other member.
   * Throws ViolinError.
   */
  async *leave(name: string): AsyncGenerator<Progress, void, void> {
    const { memberships, doors, attachments, changes, violins } = this.#parts
    const violin = this.#known(name) ?? knownNetworks(this.#parts).find((one) => one.name === name) ?? null
    const row = violin === null ? undefined : (memberships.get(violin.id) ?? this.#restoredRow(violin))
    if (violin === null || row === undefined)
      throw new ViolinError(
        'not-running-here',
        `this host is in no private network ${name}`,
        'see `violin network list`'
      )
    const isMine = violins.isMine(violin)
    const others = (violin.spec?.entities ?? []).filter((entity) => entity.name !== row.entity)
    if (row.entity !== null) doors.release(violin.id, row.entity)
    if (isMine && others.length === 0) {
      for await (const one of changes.delete(violin.id, timeoutMs)) if (one.kind === 'warning') yield one
      await memberships.delete(violin.id)
    } else {
      await memberships.set(violin.id, { ...row, ...noOptions, entity: null })
      if (row.entity !== null) {
        const failure = await attachments.remove(violin.id, row.entity).then(
          () => null,
          (error: unknown) => errorData(error).message
        )
        // The daemon removes the stale entry at its next start.
        if (failure !== null) yield { kind: 'warning', text: `the others still list this host: ${failure}` }
      }
    }
    await this.#updateNow()
    if (this.#failure !== null)
      yield {
        kind: 'warning',
        text: `the names or routes of the private network are still here: ${this.#failure}; the daemon tries again every ${updateAgainMs / 1_000} s`
      }
    const rest =
      isMine && others.length > 0
        ? `; ${others.length} other members keep it until \`violin delete ${name}\``
        : ''
    yield { kind: 'done', text: `this host left the private network ${violin.name}${rest}` }
  }

  /** Returns the membership of a host that only the record still knows as a member. */
  #restoredRow({ spec, version }: ViolinView): NetworkMembership | undefined {
    const entry = entryOf(spec, this.#parts.host.identity.id)
    return entry === undefined ? undefined : { entity: entry.name, version, admits: null, ...noOptions }
  }

  /**
   * Leaves all networks, because this host leaves the mesh. This also removes the members' names from the hosts file.
   */
  async *leaveAll(): AsyncGenerator<Progress, void, void> {
    for (const [id, { entity }] of this.#parts.memberships.all())
      if (entity !== null)
        for await (const row of this.leave(id)) yield row.kind === 'done' ? { ...row, kind: 'step' } : row
  }

  /** Returns why this host is not attached to a network of which it is a member; null: it is attached. */
  detachedReason(id: ViolinId, entity: string): string | null {
    return this.#repair.detachedReason(id, entity)
  }

  /** Applies the current records: the members' names, the routes, and whether this host is still a member. */
  update(): void {
    this.#repair.check()
    if (this.#isUpdateDue || this.#parts.memberships.all().length === 0) return
    this.#isUpdateDue = true
    void this.#updateNow()
  }

  #updateNow(): Promise<void> {
    this.#updating = this.#updating.then(async () => {
      this.#isUpdateDue = false
      try {
        await this.#dropRemoved()
        await this.#parts.names.write(this.#hostsRows())
        await this.#updateRoutes()
        this.#failure = null
      } catch (error: unknown) {
        const { message } = errorData(error)
        if (message !== this.#failure) this.#parts.eventLog.add('network-failed', null, message)
        this.#failure = message
      }
    })
    return this.#updating
  }

  /** Forgets networks that were deleted, or whose record no longer lists this host. */
  async #dropRemoved(): Promise<void> {
    const { memberships, records, doors, eventLog, host } = this.#parts
    for (const [id, { entity, version, admits }] of memberships.all()) {
      const violin = records.view.violins.get(id)
      if (
        entity === null &&
        admits === null &&
        entryOf(violin?.spec ?? null, host.identity.id) === undefined
      ) {
        await memberships.delete(id)
        continue
      }
      // A missing or outdated record may still be on its way.
      if (violin === undefined || violin.version < version) continue
      const isIn = violin.spec?.entities.some(({ name }) => name === entity) === true
      if (violin.spec !== null && (entity === null || isIn)) continue
      if (entity !== null) doors.release(id, entity)
      await memberships.delete(id)
      const why = violin.spec === null ? 'it was deleted' : 'its owner removed this host'
      eventLog.add('network-left', violin, `this host is no longer in the private network: ${why}`)
    }
  }

  #hostsRows(): readonly HostsRow[] {
    // Without the interface, packets to these addresses would take the default route.
    if (this.#parts.records.set.isRevoked(this.#parts.host.chain)) return []
    const reachable = this.#joined().filter(({ violin }) => !this.#repair.hasFailed(violin.id))
    return reachable.flatMap(({ violin, entity }) =>
      namesOf(this.#withoutFormerMembers(violin)).map(({ name, ip }) => ({
        address: ip,
        name: `${name}.${violin.name}.${domain}`,
        // Do not redefine this host's own short name.
        short: name === entity ? null : name
      }))
    )
  }

  async #updateRoutes(): Promise<void> {
    const { doors } = this.#parts
    const all = this.#joined()
    this.#routes = all.map((one) => this.#routesOf(one))
    for (const [index, { violin, entity }] of all.entries()) {
      const device = doors.deviceOf(violin.id, entity)
      // The kernel accepts no route through an interface without its address.
      if (device !== null && doors.blockedReason(violin.id, entity) === '')
        await setAcceptedRoutes(device, this.#routes[index] ?? [])
    }
  }

  #routesOf({ violin, entity, row }: Member): readonly SpecRoute[] {
    const isDead = (host: HostId): boolean => this.#parts.peers.stateOf(host) === 'dead'
    return row.acceptsRoutes ? acceptableRoutes(this.#withoutFormerMembers(violin), entity, isDead) : []
  }

  /** The record lists a former member until its owner has signed the next version. */
  #withoutFormerMembers({ spec }: ViolinView): Spec {
    return withoutAttachedHosts(spec as Spec, (host) => this.#parts.peers.isFormerMember(host))
  }

  /** Returns the networks to which this host is attached, sorted by name. */
  #joined(): Member[] {
    const { memberships, records } = this.#parts
    return memberships
      .all()
      .flatMap(([id, row]) => {
        const violin = records.view.violins.get(id)
        return violin?.spec == null || row.entity === null ? [] : [{ violin, entity: row.entity, row }]
      })
      .toSorted((a, b) => (a.violin.name < b.violin.name ? -1 : 1))
  }

  /**
   * Returns a network that this host has joined or its owner has, given by name or id. Without a name, returns the
   * network if there is only one. Any member can list this host in a network, so that alone does not count.
   */
  #known(name: string | undefined): ViolinView | null {
    const { memberships, violins } = this.#parts
    const named = knownNetworks(this.#parts)
      .filter((violin) => memberships.get(violin.id) !== undefined || violins.isMine(violin))
      .filter((violin) => name === undefined || violin.name === name || violin.id === name)
    return named.length === 1 ? (named[0] as ViolinView) : null
  }

  /** Finds a network of a connected member, or one that lists this host. Throws ViolinError `unknown-violin`, `ambiguous-name`. */
  async #find(wanted: string | undefined): Promise<OfferedNetwork> {
    const { admission, peers, mesh } = this.#parts
    const [name, owner] = wanted?.split('@', 2) ?? []
    const end = performance.now() + findTimeoutMs
    for (;;) {
      const offered = await admission.offered()
      const listing = knownNetworks(this.#parts)
        .filter(({ id }) => !offered.some((one) => one.id === id) && this.#known(id) === null)
        .map(({ id, name, ownerHost, spec }) => ({
          id,
          name,
          owner: ownerHost,
          subnet: spec?.lans[0]?.subnet ?? null,
          open: true
        }))
      const all = [...offered, ...listing]
      const isLate = performance.now() > end
      // A host that has just joined the mesh may not know the names of the other members yet.
      if (!isLate && all.some(({ owner: host }) => peers.nameOf(host) === host)) {
        await setTimeout(findAgainMs)
        continue
      }
      const named = all.filter(
        (one) =>
          (name === undefined ? one.open : one.name === name) &&
          (owner === undefined || peers.nameOf(one.owner) === owner)
      )
      if (named.length === 1) return named[0] as OfferedNetwork
      if (named.length > 1) throw severalNetworks(named, (host) => peers.nameOf(host))
      if (isLate || (all.length > 0 && mesh.members().length > 0)) {
        const names = all.map((one) => one.name).join(', ')
        throw new ViolinError(
          'unknown-violin',
          `no connected member has ${name === undefined ? 'a private network' : `the private network ${name}`}`,
          names === ''
            ? 'start a host of its owner, or create one: violin network create NAME'
            : `choose one of ${names}`
        )
      }
      await setTimeout(findAgainMs)
    }
  }

  /** Adds this host to a network, and waits until it is attached. `owners`: the hosts to ask; none: it is its own. */
  async *#enter(
    id: ViolinId,
    name: string,
    options: Options,
    owners: readonly HostId[]
  ): AsyncGenerator<Progress, void, void> {
    const { memberships, doors, reconciler, attachments } = this.#parts
    const formerMembership = memberships.get(id)
    const { entity, version } = await this.#admit(id, options.routes, owners)
    const admits = formerMembership?.admits ?? null
    await memberships.set(id, { entity, version, admits, ...options })
    doors.reserve(id, entity, { reach: options.routes, isLeased: true })
    reconciler.reconcile()
    for (const joined of this.#joined()) if (joined.violin.id === id) await this.#repair.repair(joined)
    yield { kind: 'waiting', text: `attaching this host to ${name}` }
    const never = new AbortController().signal
    const attached = await attachments.waitAttached(id, entity, never, formerMembership?.entity === entity)
    await this.#updateNow()
    const place = attached === null ? '' : `: ${attached.ips.join(', ')} on ${attached.device}`
    yield { kind: 'done', text: `this host is ${entity} in the private network ${name}${place}` }
  }

  /** Returns this host's entry with these routes. Needs no owner if the record has it already. */
  #admit(id: ViolinId, routes: readonly string[], owners: readonly HostId[]): Promise<Admitted> | Admitted {
    const { admission, records, host } = this.#parts
    const violin = records.view.violins.get(id)
    const entry = entryOf(violin?.spec ?? null, host.identity.id)
    if (violin !== undefined && entry !== undefined && isDeepEqual(offeredRoutes(entry), routes))
      return { entity: entry.name, version: violin.version }
    return owners.length === 0
      ? admission.admit(id, host.identity.id, routes)
      : admission.request(id, owners, routes)
  }

  #optionsOf({ routes, acceptRoutes }: NetworkOptions, formerOptions: Options | null): Options {
    const offered = routes === undefined ? (formerOptions?.routes ?? []) : checkOfferedRoutes(routes)
    if (offered.length > 0 && readFileSync('/proc/sys/net/ipv4/ip_forward', 'latin1').trim() !== '1')
      throw new ViolinError(
        'refused',
        'IP forwarding is disabled on this host, so the other members cannot reach the network behind it',
        'enable it: echo net.ipv4.ip_forward=1 >/etc/sysctl.d/60-violin.conf; sysctl --system'
      )
    return { routes: offered, acceptsRoutes: acceptRoutes ?? formerOptions?.acceptsRoutes ?? false }
  }
}

/** Returns the private networks that this host has joined, that its owner has, or whose record lists it. */
export function knownNetworks({
  records,
  memberships,
  violins,
  host
}: Pick<NetworksParts, 'records' | 'memberships' | 'violins' | 'host'>): ViolinView[] {
  return [...records.view.violins.values()].filter((violin) => {
    const { id, spec } = violin
    if (spec?.admit === undefined) return spec !== null && memberships.get(id) !== undefined
    return violins.isMine(violin) || entryOf(spec, host.identity.id) !== undefined
  })
}

/** Returns the error for several matching networks. Lists them with their owners if their names are not unique. */
function severalNetworks(networks: readonly OfferedNetwork[], nameOf: (host: HostId) => string): ViolinError {
  const isUnique = new Set(networks.map(({ name }) => name)).size === networks.length
  const choices = networks.map(({ name, owner }) => (isUnique ? name : `${name}@${nameOf(owner)}`))
  return new ViolinError(
    'ambiguous-name',
    `the members of this mesh have ${networks.length} such private networks`,
    `name one, as in \`violin network join ${choices[0]}\`: ${choices.join(', ')}`
  )
}

/** Returns a random subnet that does not overlap with any route of this host. Throws ViolinError `refused`. */
async function freeSubnet(): Promise<string> {
  const ownNetworks = (await ownRoutes('-4')).flatMap(({ to }) => parseNetwork(to) ?? [])
  for (let attempt = 0; attempt < maxSubnetTries; attempt++) {
    const subnet = subnetOf(randomInt(2 ** 32))
    const network = parseNetwork(subnet)
    if (network !== null && !ownNetworks.some((one) => overlaps(one, network))) return subnet
  }
  throw new ViolinError(
    'refused',
    'this host has routes to all of 10.0.0.0/8',
    'choose one: --subnet 172.20.1.0/24'
  )
}

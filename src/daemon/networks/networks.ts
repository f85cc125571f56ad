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
  networkTopology,
  subnetOf
} from '#core/layout/networks.ts'
import { namesOf } from '#core/layout/addresses.ts'
import type { ViolinView } from '#core/records/view.ts'
import type { NetworkOptions } from '#api/contract.ts'
import type { Progress } from '#api/results.ts'
import { retryNotice } from '#slice/contract.ts'
import { setAcceptedRoutes } from '../doors/accepted-routes.ts'
import { assertNoOverlap, ownRoutes } from '../doors/attached.ts'
import { assertHasDriver } from '../peers/drivers.ts'
import { type AttachmentsParts, type Attachments } from './attachments.ts'
import type { ViolinEditor } from '../violins/editor.ts'
import { needsOffer, type NetworkAdmission, type OfferedNetwork } from './network-admission.ts'
import type { NetworkMembership, NetworkMemberships } from './network-memberships.ts'
import type { NetworkNames } from './network-names.ts'

/** Time limit for creating or deleting a network's VIOLIN. */
const timeoutMs = 30_000
/**
 * Time limit for finding a network. It gives a daemon that has just started enough time to connect to other members.
 */
const findTimeoutMs = 15_000
const findAgainMs = 500
/** Interval at which a failed update of the names and routes is repeated. */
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

export class Networks {
  readonly #parts: NetworksParts
  readonly #unlisten: readonly (() => void)[]
  readonly #timer: NodeJS.Timeout
  /** The last update from the records; never rejects. */
  #updating: Promise<void> = Promise.resolve()
  #isUpdateDue = false
  /** Why the last update failed; null: it succeeded. */
  #failure: string | null = null
  /** Why attaching this host to a network last failed. The reason stays during further attempts. */
  readonly #attachFailures = new Map<ViolinId, string>()

  constructor(parts: NetworksParts) {
    this.#parts = parts
    const { memberships, doors, records, reconciler } = parts
    for (const [id, { entity, routes }] of memberships.all())
      if (entity !== null) doors.reserve(id, entity, { reach: routes, isLeased: true })
    this.#unlisten = [records.onChange(() => this.update()), reconciler.violins.watch(() => this.update())]
    this.#timer = setInterval(() => {
      if (this.#failure !== null) void this.#updateNow()
    }, updateAgainMs)
    // The last daemon of this host may have ended before it could remove the names of a network.
    void this.#updateNow()
  }

  close(): void {
    clearInterval(this.#timer)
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
    await assertNoOverlap({ name, subnet })
    const topology = networkTopology(name, subnet)
    for await (const row of changes.apply(topology, false, timeoutMs)) if (row.kind === 'warning') yield row
    const violin = violins.findOwned(name)
    const admits = approve ? 'offered' : 'members'
    await memberships.set(violin.id, { entity: null, version: violin.version, admits, ...options })
    yield { kind: 'step', text: `created the private network ${name}, ${subnet}` }
    yield* this.#enter(violin.id, name, options, null)
  }

  /** Attaches this host to a network, or changes its options there. Throws ViolinError. */
  async *join(request: NetworkOptions & { readonly name?: string }): AsyncGenerator<Progress, void, void> {
    const { memberships, host, peers } = this.#parts
    assertHasDriver(host, 'tap')
    const knownNetwork = this.#known(request.name)
    if (knownNetwork !== null) {
      const row = memberships.get(knownNetwork.id) as NetworkMembership
      const owner = {
        id: knownNetwork.id,
        name: knownNetwork.name,
        owner: knownNetwork.ownerHost,
        subnet: null,
        open: true
      }
      const isMine = this.#parts.violins.isMine(knownNetwork)
      return yield* this.#enter(
        knownNetwork.id,
        knownNetwork.name,
        this.#optionsOf(request, row),
        isMine ? null : owner
      )
    }
    const options = this.#optionsOf(request, null)
    const network = await this.#find(request.name)
    if (!network.open) throw needsOffer(network.name, peers.nameOf(network.owner), host.identity.name)
    await assertNoOverlap({
      name: network.name,
      ...(network.subnet === null ? {} : { subnet: network.subnet })
    })
    yield {
      kind: 'step',
      text: `found the private network ${network.name} of ${peers.nameOf(network.owner)}`
    }
    yield* this.#enter(network.id, network.name, options, network)
  }

  /**
   * Detaches this host from a network. Deletes the network if it belongs to this host's owner and has no other member.
   * Throws ViolinError.
   */
  async *leave(name: string): AsyncGenerator<Progress, void, void> {
    const { memberships, doors, attachments, changes, violins } = this.#parts
    const violin = this.#known(name)
    const row = violin === null ? undefined : memberships.get(violin.id)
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
      if (isMine) await memberships.set(violin.id, { ...row, entity: null })
      else await memberships.delete(violin.id)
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
    if (this.#parts.doors.deviceOf(id, entity) !== null) return null
    return this.#attachFailures.get(id) ?? 'its interface is not open yet'
  }

  /** Applies the current records: the members' names, the routes, and whether this host is still a member. */
  update(): void {
    this.#noteAttachFailures()
    if (this.#isUpdateDue || this.#parts.memberships.all().length === 0) return
    this.#isUpdateDue = true
    void this.#updateNow()
  }

  #noteAttachFailures(): void {
    const joined = this.#joined()
    for (const id of this.#attachFailures.keys())
      if (!joined.some(({ violin }) => violin.id === id)) this.#attachFailures.delete(id)
    for (const { violin, entity } of joined) {
      const running = this.#parts.reconciler.violins.get(violin.id)
      const status = running?.entities.get(entity)
      if (running !== null && running.error !== '') this.#attachFailures.set(violin.id, running.error)
      else if (status?.state === 'failed')
        this.#attachFailures.set(violin.id, status.reason.replace(retryNotice, ''))
      else if (status?.state === 'running') this.#attachFailures.delete(violin.id)
    }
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

  /** Forgets networks that were deleted, or whose owner removed this host. */
  async #dropRemoved(): Promise<void> {
    const { memberships, records, doors, eventLog } = this.#parts
    for (const [id, { entity, version }] of memberships.all()) {
      const violin = records.view.violins.get(id)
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
    const reachable = this.#joined().filter(({ violin }) => !this.#attachFailures.has(violin.id))
    return reachable.flatMap(({ violin, entity }) =>
      namesOf(violin.spec as NonNullable<ViolinView['spec']>).map(({ name, ip }) => ({
        address: ip,
        name: `${name}.${violin.name}.${domain}`,
        // Do not redefine this host's own short name.
        short: name === entity ? null : name
      }))
    )
  }

  async #updateRoutes(): Promise<void> {
    const { doors } = this.#parts
    for (const { violin, entity, row } of this.#joined()) {
      const device = doors.deviceOf(violin.id, entity)
      if (device === null) continue
      await setAcceptedRoutes(
        device,
        row.acceptsRoutes && violin.spec !== null ? acceptableRoutes(violin.spec, entity) : []
      )
    }
  }

  /** Returns the networks to which this host is attached, sorted by name. */
  #joined(): { readonly violin: ViolinView; readonly entity: string; readonly row: NetworkMembership }[] {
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
   * Returns a network that this host created or joined, given by name or id. Without a name, returns the network if
   * there is only one.
   */
  #known(name: string | undefined): ViolinView | null {
    const { memberships, records } = this.#parts
    const joinedNetworks = memberships.all().flatMap(([id]) => records.view.violins.get(id) ?? [])
    const named = joinedNetworks.filter(
      (violin) => name === undefined || violin.name === name || violin.id === name
    )
    return named.length === 1 ? (named[0] as ViolinView) : null
  }

  /** Finds a network of a connected member. Throws ViolinError `unknown-violin`, `ambiguous-name`. */
  async #find(wanted: string | undefined): Promise<OfferedNetwork> {
    const { admission, peers, mesh } = this.#parts
    const [name, owner] = wanted?.split('@', 2) ?? []
    const end = performance.now() + findTimeoutMs
    for (;;) {
      const all = await admission.offered()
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
          names === '' ? 'create one: violin network create NAME' : `choose one of ${names}`
        )
      }
      await setTimeout(findAgainMs)
    }
  }

  /**
   * Adds this host to a network, and waits until it is attached. `from`: the network to request from another owner;
   * null: the network belongs to this host's owner.
   */
  async *#enter(
    id: ViolinId,
    name: string,
    options: Options,
    from: OfferedNetwork | null
  ): AsyncGenerator<Progress, void, void> {
    const { admission, memberships, doors, reconciler, attachments, host } = this.#parts
    const self: HostId = host.identity.id
    const formerMembership = memberships.get(id)
    const { entity, version } =
      from === null
        ? await admission.admit(id, self, options.routes)
        : await admission.request(from, options.routes)
    const admits = formerMembership?.admits ?? null
    await memberships.set(id, { entity, version, admits, ...options })
    doors.reserve(id, entity, { reach: options.routes, isLeased: true })
    reconciler.reconcile()
    yield { kind: 'waiting', text: `attaching this host to ${name}` }
    const never = new AbortController().signal
    const attached = await attachments.waitAttached(id, entity, never, formerMembership?.entity === entity)
    await this.#updateNow()
    const place = attached === null ? '' : `: ${attached.ips.join(', ')} on ${attached.device}`
    yield { kind: 'done', text: `this host is ${entity} in the private network ${name}${place}` }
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

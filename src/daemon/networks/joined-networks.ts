/** Keeps this host attached to its private networks, and applies the names and routes from their records. */
import type { Diagnosis } from '#core/base/diagnosis.ts'
import { networkSubject } from '#core/status/problems/networks.ts'
import { type Problem, problemOf } from '#core/status/problems/problem.ts'
import { canUseRoute, hiddenWayWarnings, permittedOffers } from '#core/access/routes.ts'
import { isAtSite } from '#core/access/sites.ts'
import type { ViolinId } from '#core/base/ids.ts'
import type { InstalledRoute } from '#api/results.ts'
import { exitProbe } from '#core/networks/exits.ts'
import type { ForwardSide } from '#core/doors/forward-rules.ts'
import type { HostsRow } from '#core/doors/hosts-file.ts'
import { domainOf, type OwnerNames, zoneOf } from '#core/doors/zone.ts'
import { hostsRows, usedNames } from '#core/names/owner-names.ts'
import { localSubnets, routePairs } from '#core/networks/mapped-routes.ts'
import { reachableNames } from '#core/networks/network-ipv6.ts'
import {
  isWithin,
  joinedSubnets,
  lanOfMember,
  subnetsOfLan,
  withJoinedAddresses
} from '#core/networks/joined-subnets.ts'
import { describeMove } from '#core/networks/next-hop.ts'
import { acceptableRoutes, type RouteCandidate, type RouteMove } from '#core/networks/routers.ts'
import {
  entryOf,
  offeredRoutes,
  ownAddress,
  routesToOtherLans,
  withoutAttachedHosts
} from '#core/layout/networks.ts'
import { addressOf, namesOf } from '#core/layout/addresses.ts'
import { addressesOf } from '#core/networks/stated-entries.ts'
import type { ViolinView } from '#core/records/view.ts'
import { isDeepEqual } from '#core/spec/equality.ts'
import type { Spec } from '#core/spec/spec.ts'
import type { Sources } from '../dns/answers.ts'
import type { NamedLink, NameService } from './name-service.ts'
import { routesThrough } from '../doors/attached.ts'
import { ip } from '../doors/tools.ts'
import { isForwarding } from '../local/ip-forwarding.ts'
import { readChoice } from '../exits/guard.ts'
import type { AttachmentsParts } from '../attach/attachments.ts'
import { portRanges } from '../local/ports.ts'
import { ReconcileLoop } from '../local/reconcile-loop.ts'
import {
  type ForwardStep,
  type ForwardPlan,
  MemberForwarding,
  type OpenPortal,
  type PortalRoutes
} from './member-forwarding.ts'
import { type NetworkMembership, type NetworkMemberships, reservationOf } from './network-memberships.ts'
import type { NetworkNames } from './network-names.ts'
import type { OwnEntries } from './own-entries.ts'
import { type Joined, NetworkRepair } from './network-repair.ts'

/** Interval at which a failed update of the names and routes is repeated, and probes start or pause. */
export const updateAgainMs = 5_000

interface Parts extends Pick<
  AttachmentsParts,
  'host' | 'records' | 'doors' | 'peers' | 'reconciler' | 'eventLog'
> {
  readonly dir: string
  readonly memberships: NetworkMemberships
  readonly names: NetworkNames
  readonly nameService: NameService
  readonly entries: Pick<OwnEntries, 'pending'>
}

/** The steps of an update. A failed step stops no other. */
type Step = 'memberships' | 'names' | 'interfaces' | ForwardStep

interface Member extends Joined {
  readonly row: NetworkMembership
  /** The name that the network had at the join. A later one could take the domain of another network. */
  readonly network: string
}

export class JoinedNetworks {
  readonly #parts: Parts
  readonly #unlisten: readonly (() => void)[]
  readonly #timer: NodeJS.Timeout
  /** Stays open, so that an update that was requested before `close` still removes names. */
  readonly #loop: ReconcileLoop<Step> = new ReconcileLoop(
    () => this.#applyRecords(),
    (failure) => this.#parts.eventLog.add('network-failed', null, failure)
  )
  readonly #repair: NetworkRepair
  /** The last name of each address, by network. */
  readonly #namesByAddress = new Map<ViolinId, Map<string, string>>()
  /** The owner's names for the clients of this host's portal and exit, since the last update. */
  readonly #sharedNames = new Map<ViolinId, OwnerNames>()
  /** The open portals of this host. */
  readonly #portals = new Map<ViolinId, OpenPortal>()
  /** The candidates for routes at the last update. */
  #candidates: readonly (readonly RouteCandidate[])[] = []
  readonly #forwarding = new MemberForwarding(
    this.#loop,
    () => this.update(),
    (host) => this.#parts.peers.isDeathConfirmed(host)
  )

  constructor(parts: Parts) {
    this.#parts = parts
    const { memberships, doors, records, reconciler, peers } = parts
    for (const [id, row] of memberships.all())
      if (row.entity !== null) doors.reserve(id, row.entity, reservationOf(row))
    this.#repair = new NetworkRepair(parts, () => this.#joined())
    this.#unlisten = [
      records.onChange(() => this.update()),
      reconciler.violins.watch(() => this.update()),
      peers.onStateChange(() => this.#updateIfOutdated())
    ]
    this.#timer = setInterval(() => {
      this.#repair.check()
      void this.#forwarding.check()
      void parts.nameService.update()
      this.#updateIfOutdated()
    }, updateAgainMs)
    // The last daemon of this host may have ended before it could remove the names of a network.
    void this.updateNow()
  }

  /** Why the last update failed; null: it succeeded. */
  get failure(): string | null {
    const [step] = this.#loop.failedSubjects
    return step === undefined ? null : this.#loop.failureOf(step)
  }

  /** Whether the interface of each joined network is open. */
  get hasAllInterfaces(): boolean {
    const { memberships, doors } = this.#parts
    return memberships
      .all()
      .every(([id, { entity }]) => entity === null || doors.deviceOf(id, entity) !== null)
  }

  /** Returns the parts of a network that do not work for this host. */
  failuresOf(id: ViolinId): Problem[] {
    const { memberships, records, doors } = this.#parts
    const row = memberships.get(id)
    if (row?.entity == null) return []
    const violin = records.view.violins.get(id)
    const subject = networkSubject(violin?.name ?? id)
    const device = doors.deviceOf(id, row.entity) ?? ''
    const failed = (step: Step, what: string, remedy = 'see `violin doctor`'): Problem[] => {
      const failure = this.#loop.failureOf(step)
      return failure === null
        ? []
        : [problemOf('network-degraded', subject, { detail: `${what}: ${failure}`, remedy })]
    }
    const routers = (violin?.spec?.entities ?? []).filter((entity) =>
      this.#forwarding.hasFailed(device, ownAddress(entity) ?? '')
    )
    const disabled = problemOf('forwarding-disabled', subject, {
      detail: `IP forwarding is disabled, so this host does not route ${row.routes.join(', ')}`,
      remedy: 'enable it: sysctl net.ipv4.ip_forward=1'
    })
    return [
      ...failed('memberships', 'cannot store the membership'),
      ...failed(
        'names',
        'cannot write names to the hosts file',
        'make it writable, or use none: violin settings set hostsFile null'
      ),
      ...failed('interfaces', 'cannot update the interface'),
      ...failed(`routes ${device}`, 'cannot install the accepted routes'),
      ...failed(`filter ${device}`, 'cannot load the filter for sites and containers'),
      ...(row.routes.length === 0 || isForwarding('ipv4') ? [] : [disabled]),
      ...routers.map((router) =>
        problemOf('router-silent', subject, {
          detail: `${router.name}, a router of ${offeredRoutes(router).join(', ')}, answers no probe`,
          remedy: `run \`violin status\` on ${router.name}`
        })
      )
    ]
  }

  /** Returns the accepted routes that hide a way of this host. */
  routeWarningsOf(id: ViolinId): Diagnosis[] {
    const member = this.#joined().find(({ violin }) => violin.id === id)
    if (member === undefined) return []
    const diverted = this.#forwarding.diverted.get(this.#parts.doors.deviceOf(id, member.entity) ?? '')
    if (diverted === undefined) return []
    return hiddenWayWarnings(member.violin.spec as Spec, diverted, member.row.confirmedRoutes ?? [])
  }

  close(): void {
    clearInterval(this.#timer)
    this.#forwarding.close()
    this.#repair.close()
    for (const unlisten of this.#unlisten) unlisten()
  }

  /** Returns why this host is not attached to a network of which it is a member; null: it is attached. */
  detachedReason(id: ViolinId, entity: string): string | null {
    return this.#repair.detachedReason(id, entity)
  }

  /** Returns which names of a network this host and its containers cannot look up, and why. */
  nameWarnings(id: ViolinId): Diagnosis[] {
    const { nameService, doors } = this.#parts
    const member = this.#joined().find(({ violin }) => violin.id === id)
    if (member === undefined) return []
    const failure = nameService.failureOf(doors.deviceOf(id, member.entity) ?? '')
    const unused = this.#ownerNames(member).warnings
    return [...(failure === null ? [] : [failure]), ...unused, ...nameService.containerWarnings()]
  }

  /** Adds the owner's names to what a client of this host's portal or exit can look up. */
  withOwnerNames(id: ViolinId, client: string, sources: Sources): Sources {
    const { nameService, doors } = this.#parts
    const member = this.#joined().find(({ violin }) => violin.id === id)
    if (member?.violin.spec?.dns === undefined) return sources
    // A client can use routes that this host does not accept.
    const owner =
      this.#sharedNames.get(id) ??
      this.#ownerNames(member, [...this.#routesOf(member), ...acceptableRoutes(member.violin.spec, '')]).names
    this.#sharedNames.set(id, owner)
    const forwardTo = nameService.forwardForOthers(doors.deviceOf(id, member.entity), client)
    return { ...sources, zone: { ...sources.zone, owner }, forwardTo }
  }

  /** Starts choosing routers for the devices of a portal; null: it has closed. */
  setPortal(id: ViolinId, portal: OpenPortal | null): void {
    if (portal === null) this.#portals.delete(id)
    else this.#portals.set(id, portal)
    this.update()
  }

  /** Returns the routes for the devices of a portal; undefined: this host has no interface from which to probe. */
  portalRoutes(id: ViolinId): PortalRoutes | undefined {
    const entity = this.#parts.memberships.get(id)?.entity ?? ''
    return this.#forwarding.portals.get(this.#parts.doors.deviceOf(id, entity) ?? '')
  }

  /** Returns the routes that lead into a network, as the kernel has them. Throws ViolinError. */
  async installedRoutes(id: ViolinId, entity: string): Promise<readonly InstalledRoute[]> {
    const device = this.#parts.doors.deviceOf(id, entity)
    const isProbe = isWithin([exitProbe.network])
    const routes = device === null ? [] : await routesThrough(device)
    return routes.flatMap(({ to, via }) =>
      via !== '' && isProbe(to) ? [] : { to, via: via === '' ? null : via }
    )
  }

  /** Returns what this host forwards on an interface. */
  forwardSideOf(device: string): ForwardSide | undefined {
    return this.#forwarding.sides.get(device)
  }

  /** Joins the subnets of a version that was applied on this host. */
  async acceptSubnets({ id, name, spec }: ViolinView): Promise<void> {
    await this.#setJoined(id, name, subnetsOfLan(lanOfMember(spec, this.#parts.host.identity.id)))
  }

  /** Restores the interface of a network, or opens it again. Throws ViolinError while its subnet clashes. */
  async repair(id: ViolinId): Promise<void> {
    for (const joined of this.#joined()) if (joined.violin.id === id) await this.#repair.repair(joined)
  }

  /** Applies the current records: the members' names, the routes, and whether this host is still a member. */
  update(): void {
    this.#repair.check()
    if (this.#parts.memberships.all().length > 0) void this.updateNow()
  }

  /** As {@link update}; resolves when that is done. Never rejects. */
  updateNow(): Promise<void> {
    this.#sharedNames.clear()
    return this.#loop.update()
  }

  #updateIfOutdated(): void {
    if (this.failure !== null || !isDeepEqual(this.#allCandidates(), this.#candidates)) void this.updateNow()
  }

  async #applyRecords(): Promise<void> {
    await this.#loop.attempt('memberships', async () => {
      await this.#storeJoined()
      await this.#followRenames()
      await this.#dropRemoved()
    })
    await Promise.all([
      this.#loop.attempt('names', async () => this.#parts.names.write(this.#hostsRows())),
      this.#loop.attempt('interfaces', async () => {
        const serving = this.#parts.nameService.update(this.#namedLinks())
        await this.#updateRoutes()
        await this.#forgetNeighbours()
        await serving
      })
    ])
  }

  /** Stores what a membership still lacks, so that no later version can replace it. */
  async #storeJoined(): Promise<void> {
    await Promise.all(this.#joined().map((one) => this.#setJoined(one.violin.id, one.network, one.subnets)))
  }

  async #setJoined(id: ViolinId, network: string, subnets: readonly string[]): Promise<void> {
    const { memberships, doors, reconciler } = this.#parts
    const former = memberships.get(id)
    if (former?.entity == null) return
    const row = { ...former, network, subnets }
    if (isDeepEqual(former, row)) return
    doors.reserve(id, former.entity, reservationOf(row))
    await memberships.set(id, row)
    reconciler.reconcile()
  }

  /** Attaches this host under the name that the records give it. */
  async #followRenames(): Promise<void> {
    const { memberships, doors, reconciler, host } = this.#parts
    for (const { violin, entity, row } of this.#joined()) {
      const name = entryOf(violin.spec, host.identity.id)?.name ?? entity
      if (name === entity || violin.version < row.version) continue
      doors.release(violin.id, entity)
      doors.reserve(violin.id, name, reservationOf(row))
      await memberships.set(violin.id, { ...row, entity: name })
      reconciler.reconcile()
    }
  }

  /** Clears the neighbour cache for addresses whose member has another name, from which its MAC is derived. */
  async #forgetNeighbours(): Promise<void> {
    for (const { violin, entity } of this.#joined()) {
      const device = this.#parts.doors.deviceOf(violin.id, entity)
      const known = this.#namesByAddress.getOrInsert(violin.id, new Map())
      for (const { name, ip: address } of namesOf(violin.spec as Spec)) {
        if (device !== null && (known.get(address) ?? name) !== name)
          await ip([`neighbour flush to ${address} dev ${device}`])
        known.set(address, name)
      }
    }
  }

  /** Forgets networks that were deleted, or whose record no longer lists this host. */
  async #dropRemoved(): Promise<void> {
    const { memberships, records, doors, eventLog, host, entries } = this.#parts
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
      // After a conflict, this host is about to state another entry.
      const isIn =
        entryOf(violin.spec, host.identity.id) !== undefined || (entries.pending(id) ?? 'left') !== 'left'
      if (violin.spec !== null && (entity === null || isIn)) continue
      if (entity !== null) doors.release(id, entity)
      await memberships.delete(id)
      this.#namesByAddress.delete(id)
      const removal = records.set.isRevoked(host.chain)
        ? 'this host was revoked'
        : 'its owner removed this host'
      const why = violin.spec === null ? 'it was deleted' : removal
      eventLog.add('network-left', violin, `this host is no longer in the private network: ${why}`)
    }
  }

  #hostsRows(): readonly HostsRow[] {
    return this.#reachable().flatMap((member) =>
      hostsRows(
        this.#namesOf(member),
        this.#ownerNames(member).names,
        domainOf(member.network),
        member.entity
      )
    )
  }

  #ownerNames(member: Member, routes = this.#routesOf(member)): ReturnType<typeof usedNames> {
    const { violin, network, subnets, row } = member
    // Only the others reach a site under a mapped prefix.
    const site = localSubnets(row).filter((one) => row.routes.includes(one))
    const routed = [...subnets, ...site, ...routes.map(({ to }) => to)]
    const rows = violin.spec?.dns === undefined ? [] : this.#namesOf(member)
    return usedNames(violin.spec as Spec, rows, { network, domains: row.domains ?? [], routed })
  }

  #namedLinks(): readonly NamedLink[] {
    const { doors } = this.#parts
    return this.#reachable().flatMap((member) => {
      const { violin, entity } = member
      const device = doors.deviceOf(violin.id, entity)
      const address = this.#ownAddress(member)
      if (device === null || address === undefined) return []
      return {
        device,
        address,
        zone: {
          ...zoneOf({ ...(violin.spec as Spec), name: member.network }, this.#namesOf(member)),
          owner: this.#ownerNames(member).names
        },
        usesExit: readChoice(this.#parts.dir)?.violin === violin.id
      }
    })
  }

  #ownAddress({ violin, subnets }: Member): string | undefined {
    const entry = entryOf(violin.spec, this.#parts.host.identity.id)
    const nic = entry === undefined ? undefined : withJoinedAddresses(entry, subnets).nics[0]
    return nic === undefined ? undefined : addressOf(nic, false)
  }

  /** Returns the networks that get names. Without the interface, packets to their addresses would take the default route. */
  #reachable(): readonly Member[] {
    if (this.#parts.records.set.isRevoked(this.#parts.host.chain)) return []
    return this.#joined().filter(({ violin }) => !this.#repair.hasFailed(violin.id))
  }

  /** Returns the names whose addresses lead into the network. Others would send a program to any host of the Internet. */
  #namesOf(member: Member): ReturnType<typeof namesOf> {
    const { records } = this.#parts
    const { violin, subnets } = member
    const isRouted = isWithin([...subnets, ...this.#routesOf(member).map(({ to }) => to)])
    return reachableNames(this.#withoutFormerMembers(violin), (host) =>
      records.hasCapability(host, 'ipv6Off')
    ).filter(({ ip: address }) => isRouted(address))
  }

  async #updateRoutes(): Promise<void> {
    const { doors, host } = this.#parts
    this.#candidates = this.#allCandidates()
    const plans = this.#joined().flatMap((member) => {
      const { violin, entity, row, subnets } = member
      const device = doors.deviceOf(violin.id, entity)
      const entry = entryOf(violin.spec, host.identity.id)
      const address = this.#ownAddress(member)
      // The kernel accepts no route through an interface without its address.
      if (
        device === null ||
        entry === undefined ||
        address === undefined ||
        doors.blockedReason(violin.id, entity) !== ''
      )
        return []
      const routes = routePairs(row)
      const isOpen = (route: string): boolean =>
        row.siteToSite === true && isAtSite(violin.spec?.access, route, host.identity.id)
      return {
        device,
        address,
        subnets,
        routes,
        addresses: addressesOf(withJoinedAddresses(entry, subnets)),
        site: routes.flatMap(({ local, offered }) => (isOpen(offered) ? local : [])),
        acceptable: this.#routesOf(member),
        lastRoutes: row.lastRoutes ?? [],
        onRoutes: this.#routeRecorder(violin),
        portal: this.#portalOf(member),
        ownPorts: portRanges(host.identity)
      }
    })
    await this.#forwarding.apply(plans)
  }

  /** Returns a function that logs the moves of a network's routes, and stores the routes of this host. */
  #routeRecorder(violin: ViolinView): ForwardPlan['onRoutes'] {
    const { eventLog, memberships } = this.#parts
    const log = (subject: string, move: RouteMove): void =>
      eventLog.add(
        'route-moved',
        violin,
        describeMove(`${subject} to ${move.subnet}`, move, violin.spec as Spec)
      )
    return (lastRoutes, moves) => {
      for (const move of moves.host) log('the route', move)
      for (const move of moves.devices) log('the route of devices', move)
      return memberships.remember(violin.id, { lastRoutes })
    }
  }

  #routesOf({ violin, entity, row, subnets }: Member): readonly RouteCandidate[] {
    if (!row.acceptsRoutes) return []
    const entry = entryOf(violin.spec, this.#parts.host.identity.id)
    const isJoined = isWithin(subnets)
    const offers = this.#offersIn(violin, entity).filter(
      ({ to }) => entry !== undefined && canUseRoute(violin.spec?.access, entry, to)
    )
    return [...(entry === undefined ? [] : routesToOtherLans(entry)), ...offers].filter(({ via }) =>
      isJoined(via)
    )
  }

  /** Devices also use this host as a router. It cannot probe itself, but it knows whether it forwards. */
  #portalOf(member: Member): ForwardPlan['portal'] {
    const { violin, entity, subnets } = member
    const portal = this.#portals.get(violin.id)
    if (portal === undefined) return null
    const side = this.forwardSideOf(this.#parts.doors.deviceOf(violin.id, entity) ?? '')
    const offers = this.#offersIn(violin, '').map((offer) => {
      if (offer.via === this.#ownAddress(member))
        return { ...offer, canBeProbed: false, isDead: !isForwarding('ipv4') || side?.hasLostLan === true }
      return isWithin(subnets)(offer.via) ? offer : { ...offer, canBeProbed: false }
    })
    return { ...portal, offers }
  }

  #allCandidates(): (readonly RouteCandidate[])[] {
    return this.#joined().flatMap((member) => [this.#routesOf(member), this.#portalOf(member)?.offers ?? []])
  }

  /** Returns the permitted routes of all members but one. */
  #offersIn(violin: ViolinView, except: string): RouteCandidate[] {
    const { peers } = this.#parts
    return permittedOffers(this.#withoutFormerMembers(violin), except).map((offer) => ({
      ...offer,
      isDead: peers.stateOf(offer.host) === 'dead'
    }))
  }

  /** The record lists a former member until its owner has signed the next version. */
  #withoutFormerMembers({ spec }: ViolinView): Spec {
    return withoutAttachedHosts(spec as Spec, (host) => this.#parts.peers.isFormerMember(host))
  }

  /** Returns the networks to which this host is attached, sorted by name. */
  #joined(): Member[] {
    const { memberships, records, host } = this.#parts
    return memberships
      .all()
      .flatMap(([id, row]) => {
        const violin = records.view.violins.get(id)
        if (violin?.spec == null || row.entity === null) return []
        const subnets = joinedSubnets(row.subnets, lanOfMember(violin.spec, host.identity.id))
        return [{ violin, entity: row.entity, row, subnets, network: row.network ?? violin.name }]
      })
      .toSorted((a, b) => (a.violin.name < b.violin.name ? -1 : 1))
  }
}

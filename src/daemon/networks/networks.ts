/**
 * Creates, joins and leaves private networks (`violin network`). Such a network is a VIOLIN with one vLAN, to which its
 * members stay attached across restarts.
 */
import { randomInt } from 'node:crypto'
import { setTimeout } from 'node:timers/promises'
import { warningRows } from '#api/diagnoses.ts'
import { forbiddenRouteWarnings } from '#core/access/routes.ts'
import { overlapWarnings } from '#core/access/sites.ts'
import { ViolinError } from '#core/base/errors.ts'
import type { HostId, ViolinId } from '#core/base/ids.ts'
import { isName } from '#core/base/name.ts'
import { overlaps, parseNetwork } from '#core/ip/networks.ts'
import { devicesOnlyAt } from '#core/networks/devices.ts'
import { missingVswitch } from '#core/access/bind.ts'
import { isDevice, withoutEntity } from '#core/layout/doors.ts'
import { checkSubnet, entryOf, networkTopology, routeOffers, subnetOf } from '#core/layout/networks.ts'
import { isPrivate, lanOfMember, subnetsOfLan } from '#core/networks/joined-subnets.ts'
import { type MemberOptions, memberOptionsOf, noOptions } from '#core/networks/join-options.ts'
import { assertMappedOutside } from '#core/networks/mapped-routes.ts'
import { uniqueLocalPrefix, withIpv6 } from '#core/networks/network-ipv6.ts'
import { checkAcceptedDomains } from '#core/names/owner-names.ts'
import { isIpv6 } from '#core/layout/addresses.ts'
import type { Spec } from '#core/spec/spec.ts'
import type { ViolinView } from '#core/records/view.ts'
import type { JoinNetworkRequest } from '#api/contract.ts'
import type { Request } from '#api/methods.ts'
import type { Progress } from '#api/results.ts'
import { isIpv6Off } from '#syscalls/sockets/interfaces.ts'
import { assertNoOverlap, ownRoutes } from '../doors/attached.ts'
import { isForwarding } from '../local/ip-forwarding.ts'
import { assertHasDriver } from '../peers/drivers.ts'
import type { AttachmentsParts, Attachments } from '../attach/attachments.ts'
import type { ViolinEditor } from '../violins/editor.ts'
import type { Topologies } from '../violins/topologies.ts'
import type { NetworkAdmission } from './joins/network-admission.ts'
import type { SentRequests } from './joins/sent-requests.ts'
import { assertUsableSubnets } from './joins/usable-subnets.ts'
import {
  type NetworkMembership,
  type NetworkMemberships,
  reservationOf,
  siteWarnings
} from './network-memberships.ts'
import { enterNetwork, exitNetwork, fetchNetwork } from './entry-changes.ts'
import type { OwnEntries } from './own-entries.ts'
import type { ExitUpkeep } from './exit-upkeep.ts'
import { findNetwork, joinedOrOwned, knownNetworks } from './find-network.ts'
import { type JoinedNetworks, updateAgainMs } from './joined-networks.ts'

/** Time limit for creating, changing or deleting a network's VIOLIN. */
const timeoutMs = 30_000
/** Maximum number of random subnets to try. */
const maxSubnetTries = 64
const askAgainMs = 100

export interface NetworksParts extends AttachmentsParts {
  readonly attachments: Attachments
  readonly admission: NetworkAdmission
  readonly sentRequests: Pick<SentRequests, 'assertApproved'>
  readonly memberships: NetworkMemberships
  readonly joined: JoinedNetworks
  readonly changes: ViolinEditor
  readonly topologies: Topologies
  readonly entries: OwnEntries
  readonly portals: { withdraw(violin: ViolinId): Promise<void> }
  readonly exits: Pick<ExitUpkeep, 'withdraw'>
}

export class Networks {
  readonly #parts: NetworksParts

  constructor(parts: NetworksParts) {
    this.#parts = parts
  }

  /** Creates a network and attaches this host. Throws ViolinError. */
  async *create(request: Request<'createNetwork'>): AsyncGenerator<Progress, void, void> {
    const { name, approve = false, ipv6 = true } = request
    const { topologies, memberships, violins, host, records } = this.#parts
    assertHasDriver(host, 'tap')
    if (!isName(name))
      throw new ViolinError(
        'usage',
        `${JSON.stringify(name)} is not a valid name`,
        'use letters a-z, digits and hyphens'
      )
    const options = optionsOf(request, null)
    const mine = (violin: ViolinView): boolean =>
      violin.name === name && violin.spec !== null && violins.isMine(violin)
    if ([...records.view.violins.values()].some(mine))
      throw new ViolinError(
        'name-taken',
        `you already have a VIOLIN ${name}`,
        `join it: violin network join ${name}`
      )
    // The names of the members of both networks would be the same.
    if (knownNetworks(this.#parts).some((one) => one.name === name))
      throw new ViolinError(
        'name-taken',
        `this host is in another owner's network ${name}`,
        'choose another name'
      )
    const subnet = request.subnet === undefined ? await freeSubnet() : checkSubnet(request.subnet)
    await assertUsableSubnets({ name, subnet }, options)
    const topology = networkTopology(
      name,
      subnet,
      approve ? 'approved' : 'members',
      ipv6 ? randomPrefix() : undefined
    )
    for await (const row of topologies.apply(topology, false, timeoutMs))
      if (row.kind === 'warning') yield row
    const violin = violins.findOwned(name)
    const admits = approve ? 'offered' : 'members'
    await memberships.set(violin.id, { entity: null, version: violin.version, admits, ...options })
    yield { kind: 'step', text: `created the private network ${name}, ${subnet}` }
    yield* this.#enter(violin.id, name, options, [])
  }

  /** Attaches this host to a network, or changes its options there. Throws ViolinError. */
  async *join(request: JoinNetworkRequest): AsyncGenerator<Progress, void, void> {
    const { memberships, host, violins, records } = this.#parts
    assertHasDriver(host, 'tap')
    const known = this.#knownFor(request)
    const confirmsRoutes = request.acceptRoutes ?? request.siteToSite === true
    if (known !== null) {
      const options = optionsOf(request, memberships.get(known.id) ?? null)
      const owners = violins.isMine(known) ? [] : violins.actingOwners(known)
      const keepsSubnets = request.name === undefined
      return yield* this.#enter(known.id, known.name, options, owners, { keepsSubnets, confirmsRoutes })
    }
    const options = optionsOf(request, null)
    const network = await findNetwork(this.#parts, request)
    const { name, subnet } = network
    await assertUsableSubnets({ name, ...(subnet === null ? {} : { subnet }) }, options)
    await this.#parts.sentRequests.assertApproved(network, request)
    yield {
      kind: 'step',
      text: `found the private network ${network.name} of ${network.ownerName}`
    }
    await using _held = records.hold(network.id)
    const fetched = await fetchNetwork(this.#parts, network)
    yield* this.#enter(
      network.id,
      network.name,
      options,
      fetched === null ? [network.owner] : violins.actingOwners(fetched),
      { confirmsRoutes }
    )
  }

  /** Returns the network of a request, if this host has joined or owns it. */
  #knownFor(request: JoinNetworkRequest): ViolinView | null {
    const { name, invitedTo } = request
    if (invitedTo !== undefined) {
      const invited = knownNetworks(this.#parts).find(({ id }) => id.startsWith(invitedTo))
      return invited === undefined ? null : joinedOrOwned(this.#parts, invited.id)
    }
    // A repeated join with an invite to the mesh changes nothing, also if this host is in further networks by now.
    const isPlain = Object.keys(request).length === 0
    return joinedOrOwned(this.#parts, isPlain ? this.#joined()[0]?.id : name)
  }

  /** Returns whether this host has joined the network of a request; if that names none, any. */
  hasJoined({ name, invitedTo }: JoinNetworkRequest): boolean {
    if (invitedTo !== undefined) return this.#joined().some(({ id }) => id.startsWith(invitedTo))
    return this.#joined().some((violin) => name === undefined || name === violin.name || name === violin.id)
  }

  #joined(): ViolinView[] {
    return knownNetworks(this.#parts).filter(({ id }) => this.#parts.memberships.get(id)?.entity != null)
  }

  /**
   * Detaches this host from a network. Deletes the network if it belongs to this host's owner and has no other member.
   * Throws ViolinError.
   */
  async *leave(name: string): AsyncGenerator<Progress, void, void> {
    const { memberships, doors, topologies, violins } = this.#parts
    const violin =
      joinedOrOwned(this.#parts, name) ?? knownNetworks(this.#parts).find((one) => one.name === name) ?? null
    const row = violin === null ? undefined : (memberships.get(violin.id) ?? this.#restoredRow(violin))
    if (violin === null || row === undefined)
      throw new ViolinError(
        'not-running-here',
        `this host is in no private network ${name}`,
        'see `violin network list`'
      )
    const isMine = violins.isMine(violin)
    const others = (violin.spec?.entities ?? []).filter(
      (entity) => entity.name !== row.entity && !isDevice(entity)
    )
    const lost = devicesOnlyAt(violin.spec, this.#parts.host.identity.id)
    await this.#parts.exits.withdraw(violin.id)
    await this.#parts.portals.withdraw(violin.id)
    for (const device of lost)
      yield {
        kind: 'warning',
        text: `the device ${device.name} leaves with this host, which is its only portal`
      }
    const missing =
      others.length === 0 ? null : missingVswitch(withoutEntity(violin.spec as Spec, row.entity ?? ''))
    if (missing !== null)
      yield {
        kind: 'warning',
        text: `the other members lose contact: ${missing} now; an owner must name one`
      }
    if (row.entity !== null) doors.release(violin.id, row.entity)
    if (isMine && others.length === 0) {
      for await (const one of topologies.delete(violin.id, timeoutMs)) if (one.kind === 'warning') yield one
      await memberships.delete(violin.id)
    } else {
      const { version, admits } = row
      await memberships.set(violin.id, { version, admits, ...noOptions, offersExit: false, entity: null })
      const warning = row.entity === null ? null : await exitNetwork(this.#parts, violin, row.entity)
      if (warning !== null) yield { kind: 'warning', text: warning }
    }
    await this.#parts.joined.updateNow()
    if (this.#parts.joined.failure !== null)
      yield {
        kind: 'warning',
        text: `the names or routes of the private network are still here: ${this.#parts.joined.failure}; the daemon tries again every ${updateAgainMs / 1_000} s`
      }
    for (const text of await doors.firewalls.leftovers()) yield { kind: 'warning', text }
    const rest =
      isMine && others.length > 0
        ? `; ${others.length} other members keep it until \`violin down ${name}\``
        : ''
    yield { kind: 'done', text: `this host left the private network ${violin.name}${rest}` }
  }

  /** Gives the members and devices of a network IPv6 addresses, unless they have some. Throws ViolinError. */
  async *enableIpv6(name: string): AsyncGenerator<Progress, void, void> {
    const { changes, violins, memberships, joined } = this.#parts
    const before = violins.findOwned(name)
    if (!knownNetworks(this.#parts).some(({ id }) => id === before.id))
      throw new ViolinError('usage', `${name} is not a private network`, 'add `ipv6:` to a vLAN of its file')
    const violin = await changes.change(before.id, (spec) => withIpv6(spec, randomPrefix()))
    yield* changes.distribute(violin, before)
    const entity = memberships.get(violin.id)?.entity ?? null
    if (entity !== null && !isIpv6Off()) await this.#waitForIpv6(violin, entity)
    await joined.updateNow()
    yield { kind: 'done', text: `the private network ${violin.name} has IPv6: ${violin.spec?.lans[0]?.ipv6}` }
  }

  /** Waits until this host's interface has been opened again with IPv6. Throws ViolinError. */
  async #waitForIpv6({ id, name }: ViolinView, entity: string): Promise<void> {
    const deadline = AbortSignal.timeout(timeoutMs)
    while (!deadline.aborted) {
      const attached = await this.#parts.attachments.waitAttached(id, entity, deadline, true)
      if (attached?.ips.some(isIpv6) === true) return
      await setTimeout(askAgainMs)
    }
    throw new ViolinError('timeout', `this host has no IPv6 address in ${name} yet`, 'see `violin events`')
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

  /**
   * Adds this host to a network, and waits until it is attached. `owners`: the hosts to ask; none: it is its own.
   * `keepsSubnets`: a member does not accept changed subnets. `confirmsRoutes`: the operator accepts the present offers.
   */
  async *#enter(
    id: ViolinId,
    name: string,
    options: MemberOptions,
    owners: readonly HostId[],
    { keepsSubnets = false, confirmsRoutes = false } = {}
  ): AsyncGenerator<Progress, void, void> {
    const { memberships, doors, reconciler, attachments, records, host } = this.#parts
    const formerMembership = memberships.get(id)
    assertMappedOutside(options, records.view.violins.get(id)?.spec?.lans[0]?.subnet)
    const wanted = { routes: options.routes, ...(options.ip === undefined ? {} : { ip: options.ip }) }
    const { entity, version } = await enterNetwork(this.#parts, id, wanted, owners)
    const admits = formerMembership?.admits ?? null
    const entered = records.view.violins.get(id)?.spec ?? null
    const lan = lanOfMember(entered, host.identity.id)
    const offers = entered === null ? [] : routeOffers(entered, entity).map(({ to, via }) => ({ to, via }))
    const confirmed = confirmsRoutes ? { confirmedRoutes: offers } : {}
    // Without the record, the first version that arrives decides.
    const isAccepted = lan !== undefined && !(keepsSubnets && formerMembership?.subnets !== undefined)
    const accepted = isAccepted ? { network: name, subnets: subnetsOfLan(lan) } : {}
    const device = doors.deviceOf(id, entity)
    // A member must not lose its working subnet for one that clashes.
    if (isAccepted && device !== null) await assertNoOverlap(lan, true, device)
    const row = { ...formerMembership, entity, version, admits, ...options, ...accepted, ...confirmed }
    await memberships.set(id, row)
    doors.reserve(id, entity, reservationOf(row))
    // A door that is just opening has the former routes, and must close before this command looks at it.
    await doors.waitIdle(id)
    reconciler.reconcile()
    await this.#parts.joined.repair(id)
    yield { kind: 'waiting', text: `attaching this host to ${name}` }
    const never = new AbortController().signal
    const attached = await attachments.waitAttached(id, entity, never, formerMembership?.entity === entity)
    await this.#parts.joined.updateNow()
    for (const subnet of (memberships.get(id)?.subnets ?? []).filter((one) => !isPrivate(one)))
      yield {
        kind: 'warning',
        text: `the traffic of this host to the public addresses ${subnet} now goes to ${name}; to undo: violin network leave ${name}`
      }
    const spec = records.view.violins.get(id)?.spec
    if (spec != null)
      yield* warningRows([
        ...overlapWarnings(spec, entity),
        ...forbiddenRouteWarnings(spec, entity),
        ...siteWarnings(row, spec, host.identity.id)
      ])
    yield* warningRows(this.#parts.joined.failuresOf(id))
    yield* warningRows(await doors.firewalls.problems(id))
    const place =
      attached === null
        ? ''
        : `: ${attached.ips.filter((one) => !isIpv6(one)).join(', ')} on ${attached.device}`
    yield { kind: 'done', text: `this host is ${entity} in the private network ${name}${place}` }
  }
}

/** Throws ViolinError. */
function optionsOf(request: JoinNetworkRequest, former: MemberOptions | null): MemberOptions {
  const options = memberOptionsOf(request, former, isForwarding('ipv4'))
  return { ...options, domains: checkAcceptedDomains(options.domains ?? []) }
}

function randomPrefix(): string {
  return uniqueLocalPrefix(randomInt(2 ** 40))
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

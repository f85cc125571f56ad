/**
 * Maintains the connections to members, and reports the state of each host. Addresses come from records and from former
 * connections.
 */
import { isHostId, publicKeyOf } from '#core/admission/host-id.ts'
import { ViolinError, errorData } from '#core/base/errors.ts'
import type { HostId } from '#core/base/ids.ts'
import type { Log } from '#core/base/log.ts'
import { findHost } from '#core/layout/placement/find-host.ts'
import { answerTimeout } from '#mesh/limits/answer-timeout.ts'
import type { Mesh } from '#mesh/contract.ts'
import type { Store } from '#store/contract.ts'
import type { HostRow } from '#api/results.ts'
import { isRevoking } from '#core/records/revocation/revocations.ts'
import type { EventLog } from '../events/event-log.ts'
import { type Host, localMembership } from './host.ts'
import type { Records } from '../records/records.ts'
import { dropAddressesOfLeft, storeAddresses, withLastGood } from './known-peers.ts'
import { Coordinates } from './coordinates.ts'
import { LivenessMonitor } from './liveness.ts'

/**
 * Up to this number of members, every member is connected to all others. In a larger mesh, members are connected to
 * their neighbours in a ring.
 */
const maxFullMesh = 64
/** Interval for closing connections to hosts that are no longer members. */
const checkEveryMs = 60_000
/** Interval for dialling a lost host whose entities this host may have to start. */
const redialAfterMs = 4_000
const dialTimeoutMs = 5_000
/** Maximum number of remembered names of revoked hosts. */
const maxFormerNames = 1_024

interface PeersOptions {
  readonly host: Host
  readonly records: Records
  readonly store: Store
  readonly mesh: Mesh
  readonly eventLog: EventLog
  readonly log: Log
}

export class Peers {
  readonly #options: PeersOptions
  readonly coordinates: Coordinates
  readonly #self: HostId
  readonly #dialling = new Map<HostId, Promise<void>>()
  readonly #diallingDirectly = new Set<HostId>()
  /** Non-members whose connections are being closed, so that each is reported once. */
  readonly #closing = new Set<HostId>()
  readonly #liveness: LivenessMonitor
  readonly #dialledAt = new Map<HostId, number>()
  /** Names of hosts revoked since this daemon's start. */
  readonly #formerNames = new Map<HostId, string>()
  readonly #checkTimer: NodeJS.Timeout

  constructor(options: PeersOptions) {
    this.#options = options
    const { identity } = options.host
    this.#self = identity.id
    this.coordinates = new Coordinates(options.mesh, () => options.records.isQuiet)
    this.#checkTimer = setInterval(() => this.#disconnectNonMembers(), checkEveryMs)
    this.#liveness = new LivenessMonitor({
      records: options.records,
      mesh: options.mesh,
      eventLog: options.eventLog,
      log: options.log,
      self: identity.id,
      signer: identity.host,
      nameOf: (host) => this.nameOf(host),
      connect: (host) => this.connect(host),
      dialDirectly: (host) => this.#dialDirectly(host)
    })
    options.mesh.on((event) => {
      if (event.kind === 'member-connected') void this.#saveAddresses(event.peer, event.addresses)
    })
    options.records.onChange((changed) => {
      const hosts = changed.filter((record) => record.kind === 'host')
      if (changed.some(isRevoking)) {
        for (const { body } of hosts) this.#saveFormerName(body.host, body.name)
        this.#disconnectNonMembers()
      }
      for (const { body } of hosts) this.#connectInSmallMesh(body.host)
      // The expiry of an ephemeral host is reported without a record.
      if (changed.length === 0 || hosts.some(({ body }) => options.records.membership.hasLeft(body.host)))
        this.#dropAddressesOfLeft()
    })
    this.#dropAddressesOfLeft()
  }

  close(): void {
    clearInterval(this.#checkTimer)
    this.coordinates.close()
    this.#liveness.close()
  }

  isConnected(host: HostId): boolean {
    return host === this.#self || this.#options.mesh.isMember(host)
  }

  /** Connects to a member unless it is connected. Throws ViolinError `nobody-reachable`, `revoked`. */
  async connect(host: HostId): Promise<void> {
    if (this.isConnected(host)) return
    if (localMembership(this.#options.host, this.#options.records) === 'revoked')
      throw new ViolinError(
        'revoked',
        `this host was revoked: ${this.nameOf(host)} rejects its records`,
        'ask an admin of the mesh for a new invite, and join in a new folder'
      )
    return this.#dialling.getOrInsertComputed(host, () =>
      this.#dial(host).finally(() => this.#dialling.delete(host))
    )
  }

  /**
   * Connects to the members with these names or ids, directly or through a relay, and ignores failures. Skips members
   * that are known to be down, so that a command does not wait for them.
   */
  async connectNamed(namesOrIds: readonly string[]): Promise<void> {
    const wanted = new Set(namesOrIds)
    const named = [...this.#options.records.view.members.values()].filter(
      ({ host, body }) => wanted.has(host) || wanted.has(body.name)
    )
    const living = named.filter(({ host }) => !['dead', 'left'].includes(this.stateOf(host)))
    await Promise.allSettled(living.map(({ host }) => this.connect(host)))
  }

  /** Connects to the peer of a trunk in the background. In a small mesh a common neighbour relays the keys instead. */
  connectForTrunk(host: HostId): void {
    if (this.#options.records.view.members.size <= maxFullMesh || this.stateOf(host) === 'dead') return
    this.connect(host).catch((error: unknown) =>
      this.#options.log.debug('host not reached', { host, reason: errorData(error).message })
    )
  }

  /** Returns the display name of a host, also of a former member; its id if no name is known. */
  nameOf(host: HostId): string {
    return this.#options.records.nameOf(host) ?? this.#formerNames.get(host) ?? host
  }

  isRevoked(host: HostId): boolean {
    return this.#options.records.membership.revokedAmong([host]).size > 0
  }

  /** Returns whether a host left the mesh or was revoked. */
  isFormerMember(host: HostId): boolean {
    return this.stateOf(host) === 'left' || this.isRevoked(host)
  }

  /** Returns whether no regular job should search for a host (see {@link LivenessMonitor.isAwaited}). */
  isAwaited(host: HostId): boolean {
    return this.#liveness.isAwaited(host)
  }

  /** See {@link LivenessMonitor.isDeathConfirmed}. Never rejects. */
  isDeathConfirmed(host: HostId): Promise<boolean> {
    return this.#liveness.isDeathConfirmed(host)
  }

  /** See {@link LivenessMonitor.onStateChange}. */
  onStateChange(listener: () => void): () => void {
    return this.#liveness.onStateChange(listener)
  }

  stateOf(host: HostId): HostRow['state'] {
    const { view, former, membership } = this.#options.records
    const member = view.members.get(host)
    if (member?.body.left ?? membership.hasDeparted(host)) return 'left'
    const key = member === undefined && !this.isConnected(host) ? publicKeyOf(host) : null
    if (key !== null && former.hostOf(key) !== null && !this.isRevoked(host)) return 'dead'
    return this.#liveness.stateOf(host)
  }

  /**
   * Whether this host lost contact with over a third of the watched hosts at once. It then assumes that it is
   * partitioned, and takes over no entities.
   */
  get isolated(): boolean {
    return this.#liveness.isolated
  }

  /** Factor for time-outs and delays while this daemon is short of processor time. */
  get slowdown(): number {
    return this.#liveness.slowdown
  }

  /**
   * Returns for how long this host has had no contact with another host over libp2p. Null: the two are in contact, or
   * this host disagrees with reports that the other one is lost. If the other host was never connected, the time counts
   * from this daemon's start. Also dials the other host if it is not connected.
   */
  lostForMs(host: HostId): number | null {
    const lostForMs = this.#liveness.lostForMs(host)
    if (lostForMs === null) return null
    const now = performance.now()
    const isTried = this.isConnected(host) || now - (this.#dialledAt.get(host) ?? -Infinity) < redialAfterMs
    if (!isTried && this.#options.records.view.members.has(host)) {
      this.#dialledAt.set(host, now)
      this.connect(host).catch((error: unknown) =>
        this.#options.log.debug('host not reached', { host, reason: errorData(error).message })
      )
    }
    return this.#liveness.stateOf(host) === 'dead' ? lostForMs : null
  }

  async #dial(host: HostId): Promise<void> {
    const { records, store, mesh } = this.#options
    const announced = records.view.members.get(host)?.body.addresses ?? []
    try {
      await mesh.connect(host, withLastGood(store, host, announced), answerTimeout(dialTimeoutMs))
    } catch (error: unknown) {
      throw new ViolinError(
        'nobody-reachable',
        `${this.nameOf(host)} cannot be reached: ${errorData(error).message}`,
        'check that `violin daemon` runs there and that its port is reachable'
      )
    }
  }

  /**
   * Closes connections to hosts that were revoked, whose membership expired or that lost their slot. Such hosts cannot
   * connect again.
   */
  #disconnectNonMembers(): void {
    const members = this.#options.mesh.members().filter((peer) => !this.#closing.has(peer))
    const { membership, view } = this.#options.records
    const revoked = membership.revokedAmong(members)
    for (const peer of members) {
      const name = this.nameOf(peer)
      if (revoked.has(peer)) this.#options.eventLog.add('host-revoked', null, `${name} was revoked`)
      else if (view.displaced.has(peer)) {
        const holder = membership.slotHolderOf(peer)
        const by = holder === null ? 'another host' : this.nameOf(holder)
        this.#options.eventLog.add('host-displaced', null, `${name} lost its invite slot to ${by}`)
      } else if (this.#hasLapsed(peer))
        this.#options.eventLog.add('host-lapsed', null, `the membership of ${name} expired`)
      else continue
      this.#closing.add(peer)
      this.#options.mesh
        .hangUp(peer)
        .catch((error: unknown) =>
          this.#options.log.debug('closing a connection failed', { peer, reason: errorData(error).message })
        )
        .finally(() => this.#closing.delete(peer))
    }
  }

  #hasLapsed(peer: HostId): boolean {
    const key = publicKeyOf(peer)
    const chain = key === null ? null : this.#options.records.membership.chainOf(key)
    return chain !== null && chain.endsAt <= this.#options.records.now
  }

  /**
   * Dials a new member if the mesh is small. Does not use relays: if all members were behind NATs, one relay could not
   * serve every pair. Only connections that liveness or a request needs are relayed.
   */
  #connectInSmallMesh(host: HostId): void {
    if (this.#options.records.view.members.size <= maxFullMesh) this.#dialDirectly(host)
  }

  #dialDirectly(host: HostId): void {
    const member = this.#options.records.view.members.get(host)
    if (member === undefined || member.body.left || this.isConnected(host)) return
    if (this.#dialling.has(host) || this.#diallingDirectly.has(host)) return
    const addresses = withLastGood(this.#options.store, host, member.body.addresses)
    if (addresses.length === 0 || localMembership(this.#options.host, this.#options.records) === 'revoked')
      return
    this.#diallingDirectly.add(host)
    this.#options.mesh
      .dial(addresses, answerTimeout(dialTimeoutMs))
      .catch((error: unknown) =>
        this.#options.log.debug('member not reached', { host, reason: errorData(error).message })
      )
      .finally(() => this.#diallingDirectly.delete(host))
  }

  /** Remembers the names of revoked hosts, whose records are gone. */
  #saveFormerName(host: HostId, name: string): void {
    this.#formerNames.set(host, name)
    const [oldest] = this.#formerNames.keys()
    if (this.#formerNames.size > maxFormerNames && oldest !== undefined) this.#formerNames.delete(oldest)
  }

  #dropAddressesOfLeft(): void {
    // After a failure, the addresses only cause needless dials.
    dropAddressesOfLeft(this.#options.store, this.#options.records).catch(() => undefined)
  }

  async #saveAddresses(peer: HostId, dialled: readonly string[]): Promise<void> {
    try {
      await storeAddresses(this.#options.store, peer, dialled, await this.#options.mesh.addressesOf(peer))
    } catch (error: unknown) {
      this.#options.log.debug('storing the address of a peer failed', {
        peer,
        reason: errorData(error).message
      })
    }
  }
}

/** Finds a member by name or id. Throws ViolinError `unknown-host`, `ambiguous-name`. */
export function findMember(
  nameOrId: string,
  { membership }: Records
): { readonly id: HostId; readonly name: string } {
  return findHost(
    nameOrId,
    membership.hostRecords().map(({ body }) => ({ id: body.host, name: body.name, left: body.left }))
  )
}

/**
 * Returns the host that OWNER means in NAME@OWNER, given by name or id; null: no member has that name. Throws
 * ViolinError `ambiguous-name` if several hosts have that name, because each may own a VIOLIN that this host does not
 * know.
 */
export function findOwnerHost(nameOrId: string, records: Records): HostId | null {
  if (isHostId(nameOrId)) return nameOrId
  const isNamed = records.membership.hostRecords().some(({ body }) => body.name === nameOrId)
  return isNamed ? findMember(nameOrId, records).id : null
}

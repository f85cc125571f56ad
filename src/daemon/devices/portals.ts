/**
 * Keeps the portals of this host as the operator's permissions and the owners' records say. A portal admits the keys of
 * the devices that list this host. It reports a device that sends while its port is on another portal.
 */
import { permittedOffers } from '#core/access/routes.ts'
import { ascii, hex } from '#core/base/derive.ts'
import { errorData, ViolinError } from '#core/base/errors.ts'
import type { HostId, ViolinId } from '#core/base/ids.ts'
import { type Zone, zoneOf } from '#core/doors/zone.ts'
import { namesOf } from '#core/layout/addresses.ts'
import { type DeviceEntity, devicesOf, exitOfDevice } from '#core/networks/devices.ts'
import { anyExit, type Exit, exitsOf } from '#core/networks/exits.ts'
import { reachableNames } from '#core/networks/network-ipv6.ts'
import { describeMove, type ProbeHistory } from '#core/networks/next-hop.ts'
import { chooseRoutes } from '#core/networks/routers.ts'
import { entryOf } from '#core/layout/networks.ts'
import { addressesOf } from '#core/networks/stated-entries.ts'
import { isDeepEqual } from '#core/spec/equality.ts'
import type { Spec, SpecRoute } from '#core/spec/spec.ts'
import { portalPassage } from '#core/doors/firewalls/network-passages.ts'
import type { FirewallCheck } from '../doors/firewalls/firewall-check.ts'
import type { Forward, Sources } from '../dns/answers.ts'
import { Forwarder, hostUpstreams } from '../dns/forwarder.ts'
import type { DevicePorts, Door, DoorPlan } from '../doors/door.ts'
import type { EventKind } from '../events/event-kinds.ts'
import { crypto } from '../local/crypto.ts'
import { ReconcileLoop } from '../local/reconcile-loop.ts'
import type { HostParts } from '../peers/host-parts.ts'
import type { Reconciler } from '../runtime/reconciler.ts'
import { base64Key, portalKeys } from './keys.ts'
import { DeviceExit } from './device-exit.ts'
import { Portal } from './portal.ts'
import { isFree, type PortalPermission, PortalPermissions } from './portal-permissions.ts'
import type { PeerState } from './wireguard.ts'

/** Interval at which a portal looks for devices whose port is elsewhere, and for failed exits. */
export const arrivalCheckMs = 1_000
/** Interval at which it stores the endpoints of devices, and retries what has failed. */
const upkeepMs = 10_000

export interface PortalsParts extends HostParts<
  'host' | 'records' | 'store' | 'settings' | 'peers' | 'eventLog'
> {
  readonly reconciler: Reconciler
  /** This host as a member of private networks. */
  readonly member: () => {
    withOwnerNames(violin: ViolinId, client: string, sources: Sources): Sources
    setPortal(
      violin: ViolinId,
      portal: (Pick<Portal, 'bytes' | 'hasConnections'> & { lastRoutes: () => readonly SpecRoute[] }) | null
    ): void
    portalRoutes(violin: ViolinId): { routes: readonly SpecRoute[]; probed: readonly string[] } | undefined
  }
  readonly firewalls: FirewallCheck
  readonly exits: () => {
    isExit(violin: ViolinId): boolean
    historyOf(violin: ViolinId, exit: Exit): ProbeHistory | null
    forwardAt(violin: ViolinId, exit: HostId, client: string): Forward
  }
}

interface Running {
  readonly portal: Portal
  readonly port: number
  /** The spec of the last update. */
  spec?: Spec
  /** The routes to sites of the last update. */
  routes: readonly SpecRoute[]
  readonly exit: DeviceExit
  /** Bytes from each device at the last check; infinite if it had its port here. */
  receivedBytes: Map<string, number>
  /** Devices without a port here that have sent since then. */
  arrived: Set<string>
}

export class Portals implements DevicePorts {
  readonly permissions: PortalPermissions
  readonly #parts: PortalsParts
  readonly #running = new Map<ViolinId, Running>()
  readonly #forwarder: Forwarder
  /** Emptied whenever a record changes. */
  readonly #zones = new Map<ViolinId, Zone>()
  readonly #unlisten: () => void
  #upkeepAt = 0
  readonly #loop = new ReconcileLoop<ViolinId>(
    () => this.#updateAll(),
    (failure, violin) => this.#log(violin, 'door-failed', failure)
  )

  constructor(parts: PortalsParts) {
    this.#parts = parts
    this.permissions = new PortalPermissions(parts.store)
    this.#forwarder = new Forwarder(() => hostUpstreams(parts.settings.dnsServers))
    parts.firewalls.declare(() =>
      Array.from(this.#running, ([violin, { port }]) => ({ ...portalPassage(port), violin }))
    )
    this.#unlisten = parts.records.onChange(() => {
      this.#zones.clear()
      this.#updateSoon()
    })
    this.#updateSoon()
  }

  isPermitted(violin: ViolinId): boolean {
    return this.#specOf(violin) !== null
  }

  hasArrived(violin: ViolinId, device: string): boolean {
    return this.#running.get(violin)?.arrived.has(device) === true
  }

  openPort(violin: ViolinId, plan: DoorPlan): Promise<Door> {
    const { name } = plan.entity
    return this.#loop.queue.run(async () => {
      const { portal, arrived, receivedBytes } = await this.#require(violin)
      const tap = await portal.openPort(plan)
      arrived.delete(name)
      receivedBytes.set(name, Infinity)
      this.#updateSoon()
      return {
        tap,
        device: plan.device,
        text: `this host is the portal of ${addressesOf(plan.entity).join(', ')}`,
        // The slice notices the loss of the TAP, and requests the door again.
        broken: new Promise(() => undefined),
        close: () => this.#loop.queue.run(() => portal.closePort(name))
      }
    })
  }

  /** Opens a portal, or changes its settings. Keeps the former ones if that fails. Throws ViolinError. */
  permit(violin: ViolinId, wanted: Partial<Pick<PortalPermission, 'port' | 'announce'>>): Promise<void> {
    return this.#loop.queue.run(async () => {
      const former = this.permissions.get(violin)
      const port = wanted.port ?? former?.port ?? (await this.permissions.freePort())
      if (port !== former?.port) await assertFree(port)
      await this.permissions.set(violin, { announce: null, endpoints: {}, ...former, ...wanted, port })
      try {
        await this.#require(violin)
      } catch (error: unknown) {
        await this.permissions.set(violin, former)
        throw error
      } finally {
        this.#updateSoon()
        this.#parts.reconciler.reconcile()
      }
    })
  }

  /** Closes a portal if it is open, and forgets it. Throws errors of the store. */
  withdraw(violin: ViolinId): Promise<void> {
    return this.#loop.queue.run(async () => {
      if (this.permissions.get(violin) === undefined) return
      await this.permissions.set(violin, undefined)
      this.#parts.reconciler.reconcile()
      await this.#stop(violin)
    })
  }

  /** Applies the current record, and returns the state of each admitted key. Throws ViolinError if the portal does not work. */
  peersOf(violin: ViolinId): Promise<ReadonlyMap<string, PeerState>> {
    return this.#loop.queue.run(async () => (await this.#require(violin)).portal.wireguard.peers())
  }

  /** Returns whether the kernel runs the WireGuard of an open portal. */
  isInKernel(violin: ViolinId): boolean {
    return this.#running.get(violin)?.portal.wireguard.isInKernel === true
  }

  async close(): Promise<void> {
    void this.#loop.close()
    this.#unlisten()
    await this.#loop.queue.run(async () => {
      for (const [violin, { portal }] of this.#running) {
        // Without the endpoints, devices only reconnect later.
        await this.#storeEndpoints(violin, portal).catch(() => undefined)
        await this.#stop(violin)
      }
    })
  }

  /** Returns the spec of a VIOLIN whose portal may be open; null: it may not. */
  #specOf(violin: ViolinId): Spec | null {
    const { records, host } = this.#parts
    const spec = records.view.violins.get(violin)?.spec ?? null
    if (spec === null || this.permissions.get(violin) === undefined) return null
    const isOutside = spec.admit !== undefined && entryOf(spec, host.identity.id) === undefined
    return isOutside || records.set.isRevoked(host.chain) ? null : spec
  }

  #devicesIn(spec: Spec | null): readonly DeviceEntity[] {
    return devicesOf(spec).filter(({ hosts }) => hosts.includes(this.#parts.host.identity.id))
  }

  #updateSoon(): void {
    if (this.permissions.violins().length > 0) void this.#loop.update()
  }

  async #updateAll(): Promise<void> {
    // The interval counts from the end of an update, and runs only while this host has a portal.
    this.#loop.repeat(null)
    const isUpkeep = performance.now() >= this.#upkeepAt
    if (isUpkeep) this.#upkeepAt = performance.now() + upkeepMs
    for (const violin of this.permissions.violins())
      await this.#update(violin, isUpkeep).catch((error: unknown) => {
        const { message, remedy } = errorData(error)
        this.#loop.setFailure(violin, `the portal does not work: ${message}; ${remedy}`)
      })
    if (this.permissions.violins().length > 0) this.#loop.repeat(arrivalCheckMs)
  }

  async #update(violin: ViolinId, isUpkeep: boolean): Promise<void> {
    const { records, reconciler } = this.#parts
    const spec = this.#specOf(violin)
    if (spec === null) {
      await this.#stop(violin)
      const view = records.view.violins.get(violin)
      const isOver = view === undefined ? records.missingRecordGraceMs(violin) <= 0 : view.spec === null
      if (isOver && !records.clockIsWrong) await this.permissions.set(violin, undefined)
      return
    }
    if (this.#loop.failureOf(violin) !== null && !this.#running.has(violin) && !isUpkeep) return
    const running = await this.#require(violin)
    if (running.spec !== spec) await running.portal.setNames(namesOf(spec))
    running.spec = spec
    await this.#findArrivals(running, spec)
    this.#loop.setFailure(violin, null)
    await this.#storeNextHops(violin, running)
    if (!isUpkeep) return
    for (const { name } of this.#devicesIn(spec))
      if (reconciler.failureOf(violin, name) !== null) reconciler.retry(violin, name)
    await this.#storeEndpoints(violin, running.portal)
  }

  /** Returns a portal that matches its permission and the record. Throws ViolinError, SyscallError. */
  async #require(violin: ViolinId): Promise<Running> {
    const permission = this.permissions.get(violin)
    if (permission === undefined || !this.isPermitted(violin) || this.#loop.isClosed)
      throw new ViolinError('refused', 'the portal is closed', 'open it: violin network portal open NAME')
    if (this.#running.get(violin)?.port !== permission.port) await this.#stop(violin)
    const running = this.#running.get(violin) ?? (await this.#start(violin, permission.port))
    const spec = this.#specOf(violin)
    const devices = this.#devicesIn(spec)
    const peers = new Map(devices.map((entity) => [base64Key(entity.device.key), addressesOf(entity)]))
    try {
      await running.portal.setPeers(peers, permission.endpoints)
      if (spec !== null) {
        await this.#setSiteRoutes(violin, spec, running)
        await this.#setExits(violin, spec, running)
      }
    } catch (error: unknown) {
      // It might still admit a device that was removed.
      await this.#stop(violin)
      throw error
    }
    return running
  }

  async #setSiteRoutes(violin: ViolinId, spec: Spec, running: Running): Promise<void> {
    const chosen = this.#parts.member().portalRoutes(violin)
    // Without an interface this host cannot probe, so only the end of an offer moves a route.
    const unprobed = chooseRoutes(chosen === undefined ? permittedOffers(spec, '') : [], running.routes)
    running.routes = chosen?.routes ?? unprobed.routes
    await running.portal.setSiteRoutes(running.routes)
    await running.portal.countTraffic(chosen?.probed ?? [])
    for (const move of unprobed.moves)
      this.#log(violin, 'route-moved', describeMove(`the route of devices to ${move.subnet}`, move, spec))
  }

  async #setExits(violin: ViolinId, spec: Spec, { portal, exit }: Running): Promise<void> {
    const devices = this.#devicesIn(spec)
    const isNeeded = devices.some(({ device }) => device.exit === anyExit)
    const move = await exit.update(isNeeded ? exitsOf(spec) : [])
    for (const { name, device } of devices)
      await portal.setExit(name, exitOfDevice(spec, device, exit.address))
    if (move !== null) this.#log(violin, 'route-moved', describeMove('the exit of devices', move, spec))
  }

  async #start(violin: ViolinId, port: number): Promise<Running> {
    const { identity } = this.#parts.host
    await assertFree(port)
    const portal = await Portal.open({
      name: `vwg${hex(crypto.sha256(ascii(`violin portal ${identity.id} ${violin}`)).subarray(0, 6))}`,
      port,
      privateKey: portalKeys(identity.hostSeed, violin).privateKey,
      sourcesFor: (client) => this.#sourcesFor(violin, client)
    })
    const last = this.permissions.get(violin)
    const exit = new DeviceExit(last?.exit, {
      self: identity.id,
      wireguard: portal.wireguard,
      isExit: () => this.#parts.exits().isExit(violin),
      historyOf: (other) => this.#parts.exits().historyOf(violin, other)
    })
    const running: Running = {
      portal,
      port,
      routes: last?.routes ?? [],
      exit,
      receivedBytes: new Map(),
      arrived: new Set()
    }
    this.#running.set(violin, running)
    this.#parts.member().setPortal(violin, {
      bytes: () => portal.bytes(),
      hasConnections: (subnet) => portal.hasConnections(subnet),
      lastRoutes: () => running.routes
    })
    void portal.wireguard.broken.then((why) =>
      this.#loop.queue.run(async () => {
        if (this.#running.get(violin) !== running) return
        this.#log(violin, 'door-broke', `the portal failed: ${why}`)
        await this.#stop(violin)
      })
    )
    this.#log(violin, 'door-open', `the portal is open on UDP port ${port}`)
    return running
  }

  async #stop(violin: ViolinId): Promise<void> {
    const running = this.#running.get(violin)
    if (running === undefined) return
    this.#running.delete(violin)
    if (!this.#loop.isClosed) this.#parts.member().setPortal(violin, null)
    await running.portal.close()
    this.#log(violin, 'door-shut', 'the portal is closed')
  }

  /** Counts only what arrived after the port had left, because earlier packets would take it back. */
  async #findArrivals(running: Running, spec: Spec): Promise<void> {
    const { portal, receivedBytes: before } = running
    const elsewhere = this.#devicesIn(spec).filter(({ name }) => !portal.hasPort(name))
    const peers = elsewhere.length === 0 ? null : await portal.wireguard.peers()
    running.receivedBytes = new Map(this.#devicesIn(spec).map(({ name }) => [name, Infinity]))
    running.arrived = new Set()
    for (const { name, device } of elsewhere) {
      const { receivedBytes = 0, handshakeAt = null } = peers?.get(base64Key(device.key)) ?? {}
      // Until a handshake is complete, the bytes may be a replay of its first message.
      const bytes = handshakeAt === null ? 0 : receivedBytes
      running.receivedBytes.set(name, bytes)
      if (bytes > (before.get(name) ?? 0)) running.arrived.add(name)
    }
    if (running.arrived.size > 0) this.#parts.reconciler.reconcile()
  }

  async #storeEndpoints(violin: ViolinId, portal: Portal): Promise<void> {
    const known = [...(await portal.wireguard.peers())].flatMap(([key, { endpoint }]) =>
      endpoint === null ? [] : [[key, endpoint] as const]
    )
    const permission = this.permissions.get(violin)
    if (permission === undefined) return
    const next = { ...permission, endpoints: Object.fromEntries(known) }
    if (!isDeepEqual(permission, next)) await this.permissions.set(violin, next)
  }

  async #storeNextHops(violin: ViolinId, { routes, exit }: Running): Promise<void> {
    const permission = this.permissions.get(violin)
    if (permission === undefined) return
    const { exit: _, ...others } = permission
    const next = { ...others, routes, ...(exit.address !== undefined && { exit: exit.address }) }
    // A full disk must not stop the upkeep. The next update tries again.
    if (!isDeepEqual(permission, next)) await this.permissions.set(violin, next).catch(() => undefined)
  }

  /** A device with an exit has its other names resolved there, so that no query leaves this host. */
  #sourcesFor(violin: ViolinId, client: string): Sources | null {
    const spec = this.#specOf(violin)
    const entity = this.#devicesIn(spec).find((one) => addressesOf(one).includes(client))
    if (spec === null || entity === undefined) return null
    const exit = exitOfDevice(spec, entity.device, this.#running.get(violin)?.exit.address)
    const viaExit: Forward =
      exit === null ? () => Promise.resolve(null) : this.#parts.exits().forwardAt(violin, exit.host, client)
    const via = entity.device.exit === undefined ? undefined : viaExit
    const hasIpv6Off = (host: HostId): boolean => this.#parts.records.hasCapability(host, 'ipv6Off')
    const zone = this.#zones.getOrInsertComputed(violin, () => zoneOf(spec, reachableNames(spec, hasIpv6Off)))
    return this.#parts.member().withOwnerNames(violin, client, {
      zone,
      forward: this.#forwarder.forClient(client, via)
    })
  }

  #log(violin: ViolinId, kind: EventKind, text: string): void {
    const { records, eventLog } = this.#parts
    eventLog.add(
      kind,
      { id: violin, name: records.view.violins.get(violin)?.name ?? violin.slice(0, 12) },
      text
    )
  }
}

async function assertFree(port: number): Promise<void> {
  if (!(await isFree(port)))
    throw new ViolinError(
      'port-taken',
      `UDP port ${port} of this host is in use`,
      'choose another: violin network portal open NAME --port PORT'
    )
}

/**
 * Opens and closes the doors of this host. A slice requests the TAP of a door. The door opens only if the VIOLIN's
 * record and this host's operator permit it. For an attached host, a command or a network must also have reserved the
 * entity. A door that is no longer permitted closes at once, even if the slice does not cooperate. The door
 * of a private network has a lease (lease.ts), within which the next daemon adopts it.
 */
import { SerialQueue } from '#core/async/serial-queue.ts'
import { findByName } from '#core/base/find-by-name.ts'
import { isMachine } from '#core/spec/drivers.ts'
import { ascii, hex, macOf } from '#core/base/derive.ts'
import { isAttached, isDevice, openJetways } from '#core/layout/doors.ts'
import { attachedPrefix, jetwayPrefix } from '#core/doors/interface-names.ts'
import { choosePorts, type WantedPort } from '#core/doors/port-choice.ts'
import { errorData, ViolinError } from '#core/base/errors.ts'
import type { HostId, ViolinId } from '#core/base/ids.ts'
import { jetwayPermissionOf, type Limits } from '#core/layout/limits.ts'
import {
  addressRefusal,
  asJoinedLan,
  attachRemedy,
  joinedSubnets,
  lanOfMember,
  withAgreedRoutes,
  withJoinedAddresses
} from '#core/networks/joined-subnets.ts'
import { addressOf } from '#core/layout/addresses.ts'
import { isDeepEqual } from '#core/spec/equality.ts'
import { hostAddressOf, hostInterfaceOf } from '#core/spec/host-interface.ts'
import { isSamePort } from '#core/spec/published-port.ts'
import { ownersOf } from '#core/records/sharing/access.ts'
import type { ViolinView } from '#core/records/view.ts'
import type { Spec, SpecEntity } from '#core/spec/spec.ts'
import type { SliceEvent } from '#slice/status.ts'
import * as z from 'zod'
import { crypto } from '../local/crypto.ts'
import type { EventKind } from '../events/event-kinds.ts'
import type { EventLog } from '../events/event-log.ts'
import type { Records } from '../records/records.ts'
import { adoptAttached, openAttached } from './attached.ts'
import { openBridge } from './bridge.ts'
import type { AdoptedDoor, DevicePorts, Door, DoorPlan } from './door.ts'
import type { Store } from '#store/contract.ts'
import { AgreedAddresses } from './agreed-addresses.ts'
import { FirewallCheck } from './firewalls/firewall-check.ts'
import { openHostInterface } from './host-interface.ts'
import { Lease } from './lease.ts'
import { openNat } from './nat.ts'
import { assertPortsFree, findFreePort, openPorts, probePort, publishedPorts } from './ports.ts'
import { ipJson } from './tools.ts'
import { isOwnJetway } from '#core/spec/own-jetways.ts'
import { openInternet } from './internet.ts'

type Wanted = Extract<SliceEvent, { kind: 'tap-wanted' }>

export interface DoorsParts {
  readonly self: HostId
  readonly records: Records
  readonly store: Store
  readonly limits: () => Limits
  /** Returns whether this host was revoked. */
  readonly isRevoked: () => boolean
  readonly eventLog: EventLog
  /** The host's own folder. */
  readonly folder: string
  readonly ownPorts: DoorPlan['ownPorts']
  /** Absent: this host is no portal. */
  readonly portals?: () => DevicePorts
}

type Side = Pick<DoorPlan, 'entity' | 'lan'>

/** The descriptors of a door that its slice receives. */
type Descriptors = Pick<Door, 'tap' | 'leasePipe'>

export interface Reservation {
  /** Networks of this host that the vLAN can reach through the door. */
  readonly reach: readonly string[]
  /** Whether the door outlives this daemon, within a lease, as that of a private network does. */
  readonly isLeased: boolean
  /** The subnets to which this host has agreed; absent: a membership has stored none. */
  readonly subnets?: readonly string[]
  /** The destinations of the entity's routes to which `violin attach` has agreed. */
  readonly routes?: readonly string[]
}

interface OpenDoor extends AdoptedDoor {
  /** Settings whose change closes the door, so that the slice opens it again. */
  readonly settings: DoorSettings
}

interface DoorSettings {
  /** Networks that the door may reach. */
  readonly reach: readonly string[]
  /** Ports of this host that it publishes. */
  readonly ports: readonly string[]
  /** The subnets that it may install; null: it does not attach this host. */
  readonly subnets: readonly string[] | null
  /** The address that a jetway gives this host; null: none. */
  readonly address: string | null
}

const linkNames = z.array(z.object({ ifname: z.string() }))

export class Doors {
  readonly agreed: AgreedAddresses
  readonly firewalls: FirewallCheck
  readonly #parts: DoorsParts
  readonly #open = new Map<string, OpenDoor>()
  /** The interface of each attached entity, from its choice until its door is removed. */
  readonly #devices = new Map<string, string>()
  /** The reason for each open door that passes no traffic. */
  readonly #blocked = new Map<string, string>()
  /** Addresses that this host got through open doors. */
  readonly #assigned = new Map<string, readonly string[]>()
  #notifyChange: (violin: ViolinId) => void = () => undefined
  /** Operations on one door run one after the other. */
  readonly #queue = new SerialQueue<string>()
  /** Attached entities that a command or a network of this host reserved. */
  readonly #reserved = new Map<string, Reservation>()

  constructor(parts: DoorsParts) {
    this.#parts = parts
    this.agreed = new AgreedAddresses(parts.store)
    this.firewalls = new FirewallCheck((problem) => parts.eventLog.add('door-broke', null, problem))
  }

  /**
   * Adopts the doors that an earlier daemon left open, and closes those that it would not open in the same way now.
   * Must run after the networks reserved their entities, and before a slice can request a door.
   */
  async adopt(): Promise<void> {
    for (const lease of await Lease.renewAll(this.#parts.folder))
      // A failure is logged, and must not keep the daemon from starting.
      await this.#inTurn(lease.key, () => this.#adoptOrEnd(lease)).catch(() => undefined)
  }

  /** Lets this host attach to a vLAN as an entity, until {@link release}. */
  reserve(violin: ViolinId, entity: string, reservation: Reservation): void {
    this.#reserved.set(keyOf(violin, entity), reservation)
  }

  isReserved(violin: ViolinId, entity: string): boolean {
    return this.#reserved.has(keyOf(violin, entity))
  }

  release(violin: ViolinId, entity: string): void {
    this.#reserved.delete(keyOf(violin, entity))
  }

  /**
   * Returns whether this host may run an entity. An attached entity must be reserved on a host that is not revoked, and a
   * jetway must be open. Only this host's owner can have own jetways or name interfaces here. A device needs an open
   * portal. Other entities may always run.
   */
  mayRun(violin: ViolinView, entity: SpecEntity): boolean {
    if (isMachine(entity)) return true
    if (isDevice(entity)) return this.#parts.portals?.().isPermitted(violin.id) === true
    const needsOwner = isOwnJetway(entity.jetway) || hostInterfaceOf(entity) !== undefined
    const { self, records } = this.#parts
    if (needsOwner && (!violin.ownerHosts.includes(self) || records.consents.isWithheld(violin))) return false
    if (isAttached(entity)) return this.isReserved(violin.id, entity.name) && !this.#parts.isRevoked()
    return violin.spec !== null && openJetways(violin.spec).has(entity.name)
  }

  /** As {@link DevicePorts.hasArrived}. */
  hasArrived(violin: ViolinId, entity: string): boolean {
    return this.#parts.portals?.().hasArrived(violin, entity) === true
  }

  /** Returns the interface of an entity's open door; null: it is closed. */
  deviceOf(violin: ViolinId, entity: string): string | null {
    return this.#open.get(keyOf(violin, entity))?.device ?? null
  }

  /** Returns why an entity's open door passes no traffic; empty: traffic passes. */
  blockedReason(violin: ViolinId, entity: string): string {
    return this.#blocked.get(keyOf(violin, entity)) ?? ''
  }

  /** Returns the addresses that an entity's open door gave to this host, with their prefix lengths. */
  assignedAddresses(violin: ViolinId, entity: string): readonly string[] {
    return this.#assigned.get(keyOf(violin, entity)) ?? []
  }

  /** Calls back when {@link blockedReason} or {@link assignedAddresses} changed. */
  onChange(listener: (violin: ViolinId) => void): void {
    this.#notifyChange = listener
  }

  /** Returns the addresses of this host on an attached vLAN; null: the door is closed, or of another kind. */
  addressesOf(violin: ViolinId, entity: string): Promise<readonly string[]> | null {
    return this.#open.get(keyOf(violin, entity))?.addresses ?? null
  }

  /**
   * Opens the door that a slice requests, after closing it if it was open. The caller owns the descriptors.
   * Returns null if the entity is not a door.
   */
  open(violin: ViolinId, request: Wanted): Promise<Descriptors> | null {
    const entity = this.#parts.records.view.violins
      .get(violin)
      ?.spec?.entities.find(({ name }) => name === request.entity)
    if (entity === undefined || isMachine(entity)) return null
    return this.#inTurn(keyOf(violin, entity.name), async () => {
      await this.#shut(violin, entity.name)
      return this.#openNow(violin, request)
    })
  }

  /**
   * Throws ViolinError `port-taken` if a published port of a new version is in use, except by the VIOLIN's current
   * version.
   */
  async assertPortsFree(violin: ViolinId | null, spec: Spec): Promise<void> {
    const open = [...this.#open].flatMap(([key, { settings }]) =>
      publishedPorts(settings.ports).map((port) => ({ key, port }))
    )
    const isOwn = (key: string): boolean => key.startsWith(`${violin} `)
    const wanted = spec.entities.flatMap(({ jetway }) =>
      jetway?.enabled === true ? publishedPorts(jetway.ports) : []
    )
    for (const port of wanted) {
      const other = open.find((one) => !isOwn(one.key) && isSamePort(one.port, port))
      if (other === undefined) continue
      const [id, jetway] = partsOf(other.key)
      const name = `${this.#parts.records.view.violins.get(id)?.name}/${jetway}`
      throw new ViolinError(
        'port-taken',
        `port ${port.port} of this host already leads to ${other.port.entity} of ${name}`,
        `publish another port, or close that one: violin jetway off ${name}`
      )
    }
    await assertPortsFree(
      wanted.filter((port) => !open.some((one) => isOwn(one.key) && isSamePort(one.port, port)))
    )
  }

  /** Returns the ports of this host for a new version of a VIOLIN; null: a new VIOLIN. Throws ViolinError `refused`. */
  async choosePorts(violin: ViolinView | null, wanted: readonly WantedPort[]): Promise<number[]> {
    // A jetway that is opening has bound its ports already.
    if (violin !== null) await this.waitIdle(violin.id)
    const own = [...this.#open].flatMap(([key, { settings }]) =>
      partsOf(key)[0] === violin?.id ? publishedPorts(settings.ports) : []
    )
    return choosePorts(wanted, {
      current: violin?.spec?.entities.flatMap(({ jetway }) => publishedPorts(jetway?.ports)) ?? [],
      probe: async (port) => (own.some((one) => isSamePort(one, port)) ? 'free' : probePort(port)),
      findFree: findFreePort
    })
  }

  /** Closes all doors of a VIOLIN except the given ones, and those whose settings changed. */
  closeExcept(violin: ViolinId, entities: ReadonlySet<string>): void {
    for (const key of this.#keys()) {
      const [owner, name] = partsOf(key)
      const door = this.#open.get(key)
      const isKept =
        entities.has(name) &&
        (door === undefined || isDeepEqual(door.settings, this.#settingsOf(violin, name)))
      if (owner === violin && !isKept) void this.#inTurn(key, () => this.#shut(violin, name))
    }
  }

  /** Gives the interface of an open door its addresses again. Throws ViolinError. */
  restore(violin: ViolinId, entity: string): Promise<void> {
    const key = keyOf(violin, entity)
    return this.#inTurn(key, async () => this.#open.get(key)?.restore?.())
  }

  /** Resolves when all operations for a VIOLIN are done. */
  async waitIdle(violin: ViolinId): Promise<void> {
    const keys = this.#queue.busyKeys().filter((key) => key.startsWith(`${violin} `))
    await Promise.all(keys.map((key) => this.#queue.settled(key)))
  }

  /** Closes all doors, except those with a lease: these stay open for the next daemon. */
  async close(): Promise<void> {
    await this.firewalls.close()
    for (const key of this.#keys())
      void this.#inTurn(key, () => {
        const release = this.#open.get(key)?.release
        if (release === undefined) return this.#shut(...partsOf(key))
        this.#open.delete(key)
        return release()
      })
    await Promise.all(this.#queue.busyKeys().map((key) => this.#queue.settled(key)))
  }

  async #adoptOrEnd(lease: Lease): Promise<void> {
    const [violin, name] = partsOf(lease.key)
    const permitted = this.#permitted(violin, name)
    const settings = this.#settingsOf(violin, name)
    const plan = {
      device: lease.device,
      mac: macOf(crypto, violin, name, permitted?.entity.nics[0]?.name ?? ''),
      leaseKey: lease.key,
      reach: settings.reach,
      ownPorts: this.#parts.ownPorts,
      onBlocked: (why: string) => this.#setBlocked(violin, name, why)
    }
    const side = permitted === null ? null : this.#asJoined(violin, permitted)
    const isRefused = side === null || side instanceof ViolinError
    const door = isRefused ? null : await adoptAttached({ ...side, ...plan }, lease)
    if (door === null) {
      await lease.end()
      return this.#log(violin, 'door-shut', `${name} is closed: ${lease.device} could not be adopted`)
    }
    this.#devices.set(lease.key, lease.device)
    this.#open.set(lease.key, { ...door, settings })
    this.#log(violin, 'door-open', `${name} stayed open without a daemon: ${door.text}`)
  }

  async #openNow(violin: ViolinId, request: Wanted): Promise<Descriptors> {
    const permitted = this.#permitted(violin, request.entity)
    if (permitted === null)
      throw new ViolinError('refused', `${request.entity} is closed on this host`, 'see `violin show`')
    const side = this.#asJoined(violin, permitted)
    if (side instanceof ViolinError) throw side
    const { entity, lan } = side
    const key = keyOf(violin, entity.name)
    const digest = crypto.sha256(ascii(`violin door ${this.#parts.self} ${key}`))
    const settings = this.#settingsOf(violin, entity.name)
    if (settings.address !== null && !(await this.agreed.has(violin, settings.address)))
      throw new ViolinError(
        'refused',
        `this host has not agreed to the address ${settings.address}`,
        'run `violin up FILE` on it'
      )
    const plan: DoorPlan = {
      entity,
      lan,
      folder: this.#parts.folder,
      ownPorts: this.#parts.ownPorts,
      leaseKey: this.#reserved.get(key)?.isLeased === true ? key : null,
      device: isAttached(entity)
        ? await this.#chooseDevice(key)
        : `${jetwayPrefix}${hex(digest.subarray(0, 5))}`,
      firewalls: this.firewalls,
      mac: request.mac,
      mtu: request.mtu,
      offload: request.offload === true,
      reach: settings.reach,
      addressOf: (machine) => this.#addressOf(violin, machine, lan.name),
      onBlocked: (why) => this.#setBlocked(violin, entity.name, why),
      onAddresses: (addresses) => {
        this.#assigned.set(key, addresses)
        this.#notifyChange(violin)
      }
    }
    const portals = isDevice(entity) ? this.#parts.portals?.() : undefined
    const door = await (portals?.openPort(violin, plan) ??
      openDoor(plan, new DataView(digest.buffer, digest.byteOffset).getUint32(8)))
    this.#open.set(key, Object.assign(door, { settings }))
    void door.broken.then((why) => this.#onBroken(violin, entity.name, door, why))
    this.#log(violin, 'door-open', `${entity.name} is open: ${door.text}`)
    return door
  }

  /**
   * Returns the first free name of `violin0`, `violin1` and so on. A door that lost its interface keeps the name until it
   * is closed, because closing it removes any interface of that name.
   */
  async #chooseDevice(key: string): Promise<string> {
    const links = linkNames.parse(await ipJson('link')).map(({ ifname }) => ifname)
    this.#devices.delete(key)
    const usedNames = new Set([...links, ...this.#devices.values()])
    let number = 0
    while (usedNames.has(`${attachedPrefix}${number}`)) number++
    this.#devices.set(key, `${attachedPrefix}${number}`)
    return `${attachedPrefix}${number}`
  }

  /** Returns the entity if its door may be open; null: it may not. */
  #permitted(violin: ViolinId, name: string): Side | null {
    const view = this.#parts.records.view.violins.get(violin)
    const entity = findByName(view?.spec?.entities ?? [], name)
    const isPlacedHere = entity !== undefined && view !== undefined && entity.hosts.includes(this.#parts.self)
    const lan = view?.spec?.lans.find((one) => one.name === entity?.nics[0]?.lan)
    const reach = view && this.#permissionOf(view)?.reach
    const isPermitted =
      isPlacedHere &&
      this.mayRun(view, entity) &&
      (entity.jetway === undefined || isOwnJetway(entity.jetway) || reach !== undefined) &&
      (hostInterfaceOf(entity) === undefined || reach?.includes('host') === true)
    return isPermitted && lan !== undefined ? { entity, lan } : null
  }

  /** Limits an attachment to the subnets and routes to which this host has agreed, or returns why it cannot open. */
  #asJoined(violin: ViolinId, { entity, lan }: Side): Side | ViolinError {
    const { subnets } = this.#settingsOf(violin, entity.name)
    if (subnets === null || !isAttached(entity)) return { entity, lan }
    const name = this.#parts.records.view.violins.get(violin)?.name ?? ''
    const { isLeased, routes = [] } = this.#reserved.get(keyOf(violin, entity.name)) ?? {}
    const routed = withAgreedRoutes(entity, routes)
    const refusal = addressRefusal(
      name,
      entity,
      subnets,
      isLeased === true ? undefined : attachRemedy(name, lan.name)
    )
    return refusal ?? { entity: withJoinedAddresses(routed, subnets), lan: asJoinedLan(lan, subnets) }
  }

  #permissionOf(violin: ViolinView): ReturnType<typeof jetwayPermissionOf> {
    const { records, self, limits } = this.#parts
    return jetwayPermissionOf(ownersOf(violin, records.view, self), limits())
  }

  #settingsOf(violin: ViolinId, entity: string): DoorSettings {
    const view = this.#parts.records.view.violins.get(violin)
    const permission = view === undefined ? null : this.#permissionOf(view)
    const door = findByName(view?.spec?.entities ?? [], entity)
    const reserved = this.#reserved.get(keyOf(violin, entity))
    const lan = lanOfMember(view?.spec ?? null, this.#parts.self)
    return {
      reach: reserved?.reach ?? permission?.reach ?? [],
      ports: door?.jetway?.ports ?? [],
      address: (door && hostAddressOf(door)) ?? null,
      subnets:
        reserved?.isLeased === true ? joinedSubnets(reserved.subnets, lan) : (reserved?.subnets ?? null)
    }
  }

  /** Returns the current address of a machine on a vLAN, IPv4 if it has one; null: none. */
  #addressOf(violin: ViolinId, machine: string, lan: string): string | null {
    const entities = this.#parts.records.view.violins.get(violin)?.spec?.entities ?? []
    const nic = entities.find(({ name }) => name === machine)?.nics.find((one) => one.lan === lan)
    return nic === undefined ? null : (addressOf(nic, false) ?? addressOf(nic, true) ?? null)
  }

  async #shut(violin: ViolinId, name: string): Promise<void> {
    const key = keyOf(violin, name)
    const door = this.#open.get(key)
    if (door === undefined) return
    this.#open.delete(key)
    this.#blocked.delete(key)
    await door.close()
    // DHCP may have assigned an address meanwhile.
    this.#assigned.delete(key)
    this.#log(violin, 'door-shut', `${name} is closed`)
  }

  #setBlocked(violin: ViolinId, name: string, why: string): void {
    const key = keyOf(violin, name)
    if (why === this.blockedReason(violin, name)) {
      // An interface that was disabled for a moment has lost the routes of its private network.
      if (this.#reserved.get(key)?.isLeased === true) this.#notifyChange(violin)
      return
    }
    if (why === '') this.#blocked.delete(key)
    else this.#blocked.set(key, why)
    const text = why === '' ? `${name} is open again` : `${name} passes no traffic: ${why}`
    this.#log(violin, why === '' ? 'door-open' : 'door-broke', text)
    this.#notifyChange(violin)
  }

  /** Closes a failed door. Its TAP is then gone, and so the slice restarts the entity. */
  #onBroken(violin: ViolinId, name: string, door: AdoptedDoor, why: string): void {
    if (this.#open.get(keyOf(violin, name)) !== door) return
    this.#log(violin, 'door-broke', `${name} failed: ${why}`)
    void this.#inTurn(keyOf(violin, name), () => this.#shut(violin, name))
  }

  #inTurn<T>(key: string, work: () => Promise<T>): Promise<T> {
    const turn = this.#queue.runFor(key, work)
    turn.catch((error: unknown) =>
      this.#parts.eventLog.add('door-failed', null, `${key.split(' ')[1]}: ${errorData(error).message}`)
    )
    void this.#queue.settled(key).then(() => this.#keys().has(key) || this.#devices.delete(key))
    return turn
  }

  /** Returns the keys of the doors that are open or have an operation. */
  #keys(): ReadonlySet<string> {
    return new Set([...this.#open.keys(), ...this.#queue.busyKeys()])
  }

  #log(violin: ViolinId, kind: EventKind, text: string): void {
    const name = this.#parts.records.view.violins.get(violin)?.name ?? violin.slice(0, 12)
    this.#parts.eventLog.add(kind, { id: violin, name }, text)
  }
}

function keyOf(violin: ViolinId, entity: string): string {
  return `${violin} ${entity}`
}

function partsOf(key: string): [violin: ViolinId, entity: string] {
  const [violin, entity = ''] = key.split(' ')
  return [violin as ViolinId, entity]
}

function openDoor(plan: DoorPlan, randomNumber: number): Promise<Door> {
  const mode = plan.entity.jetway?.mode
  if (mode === undefined) return openAttached(plan)
  if (mode === 'ports') return openPorts(plan)
  const name = hostInterfaceOf(plan.entity)
  if (name !== undefined) return openHostInterface(plan, name)
  if (mode === 'bridge') return openBridge(plan)
  return plan.entity.jetway?.toInternet === true
    ? openInternet(plan, randomNumber)
    : openNat(plan, randomNumber)
}

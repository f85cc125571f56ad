/**
 * Opens and closes the doors of this host. A slice requests the TAP of a door. The door opens only if the VIOLIN's
 * record and this host's operator permit it. For an attached host, a command or a network must also have reserved the
 * entity. A door that is no longer permitted closes at once, even if the slice does not cooperate.
 */
import { isMachine } from '#core/spec/drivers.ts'
import { ascii, hex } from '#core/base/derive.ts'
import { isAttached, openJetways } from '#core/layout/doors.ts'
import { attachedPrefix, jetwayPrefix } from '#core/doors/firewall-conflicts.ts'
import { errorData, ViolinError } from '#core/base/errors.ts'
import type { HostId, ViolinId } from '#core/base/ids.ts'
import { jetwayPermissionOf, type Limits } from '#core/layout/limits.ts'
import { addressOf } from '#core/layout/addresses.ts'
import { isDeepEqual } from '#core/spec/equality.ts'
import { isSamePort } from '#core/spec/published-port.ts'
import type { ViolinView } from '#core/records/view.ts'
import type { Spec, SpecEntity } from '#core/spec/spec.ts'
import type { SliceEvent } from '#slice/status.ts'
import * as z from 'zod'
import { crypto } from '../local/crypto.ts'
import type { EventKind } from '../events/event-kinds.ts'
import type { EventLog } from '../events/event-log.ts'
import type { Records } from '../records/records.ts'
import { openAttached } from './attached.ts'
import { openBridge } from './bridge.ts'
import type { Door, DoorPlan } from './door.ts'
import { openNat } from './nat.ts'
import { assertPortsFree, openPorts, publishedPorts } from './ports.ts'
import { ipJson } from './tools.ts'

type Wanted = Extract<SliceEvent, { kind: 'tap-wanted' }>

export interface DoorsParts {
  readonly self: HostId
  readonly records: Records
  readonly limits: () => Limits
  readonly eventLog: EventLog
  /** The host's own folder. */
  readonly folder: string
  readonly ownPorts: DoorPlan['ownPorts']
}

interface OpenDoor extends Door {
  /** Settings whose change closes the door, so that the slice opens it again. */
  readonly settings: DoorSettings
}

interface DoorSettings {
  /** Networks that the door may reach. */
  readonly reach: readonly string[]
  /** Ports of this host that it publishes. */
  readonly ports: readonly string[]
}

const linkNames = z.array(z.object({ ifname: z.string() }))

export class Doors {
  readonly #parts: DoorsParts
  readonly #open = new Map<string, OpenDoor>()
  /** The reason for each open door that passes no traffic. */
  readonly #blocked = new Map<string, string>()
  /** Addresses that this host got through open doors. */
  readonly #assigned = new Map<string, readonly string[]>()
  #notifyChange: (violin: ViolinId) => void = () => undefined
  /** The last operation on each door; never rejects. Operations on one door run one after the other. */
  readonly #turns = new Map<string, Promise<unknown>>()
  /**
   * Attached entities that a command or a network of this host reserved, with the networks of this host that they can
   * reach.
   */
  readonly #reserved = new Map<string, readonly string[]>()

  constructor(parts: DoorsParts) {
    this.#parts = parts
  }

  /**
   * Lets this host attach to a vLAN as an entity, until {@link release}. `reach`: networks of this host that the vLAN
   * can reach through it.
   */
  reserve(violin: ViolinId, entity: string, reach: readonly string[] = []): void {
    this.#reserved.set(keyOf(violin, entity), reach)
  }

  isReserved(violin: ViolinId, entity: string): boolean {
    return this.#reserved.has(keyOf(violin, entity))
  }

  release(violin: ViolinId, entity: string): void {
    this.#reserved.delete(keyOf(violin, entity))
  }

  /**
   * Returns whether this host may run an entity. An attached entity must be reserved, and a jetway must be open. Only
   * this host's owner can publish ports here. Other entities may always run.
   */
  mayRun(violin: ViolinView, entity: SpecEntity): boolean {
    if (isMachine(entity)) return true
    if (entity.jetway?.mode === 'ports' && !violin.ownerHosts.includes(this.#parts.self)) return false
    if (isAttached(entity)) return this.#reserved.has(keyOf(violin.id, entity.name))
    return violin.spec !== null && openJetways(violin.spec).has(entity.name)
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
   * Opens the door that a slice requests, after closing it if it was open. The caller owns the TAP's descriptor.
   * Returns null if the entity is not a door.
   */
  open(violin: ViolinId, request: Wanted): Promise<number> | null {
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
      const [id, jetway] = other.key.split(' ') as [ViolinId, string]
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

  /** Closes all doors of a VIOLIN except the given ones, and those whose settings changed. */
  closeExcept(violin: ViolinId, entities: ReadonlySet<string>): void {
    for (const key of this.#turns.keys()) {
      const [owner, name = ''] = key.split(' ')
      const door = this.#open.get(key)
      const isKept =
        entities.has(name) &&
        (door === undefined || isDeepEqual(door.settings, this.#settingsOf(violin, name)))
      if (owner === violin && !isKept) void this.#inTurn(key, () => this.#shut(violin, name))
    }
  }

  /** Resolves when all operations for a VIOLIN are done. */
  async waitIdle(violin: ViolinId): Promise<void> {
    await Promise.all([...this.#turns].flatMap(([key, turn]) => (key.startsWith(`${violin} `) ? [turn] : [])))
  }

  /** Closes all doors. */
  async close(): Promise<void> {
    for (const key of this.#turns.keys()) this.closeExcept(key.split(' ')[0] as ViolinId, new Set())
    await Promise.all(this.#turns.values())
  }

  async #openNow(violin: ViolinId, request: Wanted): Promise<number> {
    const { entity, lan } = this.#authorise(violin, request.entity)
    const key = keyOf(violin, entity.name)
    const digest = crypto.sha256(ascii(`violin door ${this.#parts.self} ${key}`))
    const settings = this.#settingsOf(violin, entity.name)
    const plan: DoorPlan = {
      entity,
      lan,
      folder: this.#parts.folder,
      ownPorts: this.#parts.ownPorts,
      device: isAttached(entity) ? await freeName() : `${jetwayPrefix}${hex(digest.subarray(0, 5))}`,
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
    const door = await openDoor(plan, new DataView(digest.buffer, digest.byteOffset).getUint32(8))
    this.#open.set(key, Object.assign(door, { settings }))
    void door.broken.then((why) => this.#onBroken(violin, entity.name, door, why))
    this.#log(violin, 'door-open', `${entity.name} is open: ${door.text}`)
    return door.tap
  }

  /** Returns the entity if its door may be open. Throws ViolinError `refused`. */
  #authorise(violin: ViolinId, name: string): Pick<DoorPlan, 'entity' | 'lan'> {
    const view = this.#parts.records.view.violins.get(violin)
    const entity = view?.spec?.entities.find((one) => one.name === name)
    const isPlacedHere = entity !== undefined && view !== undefined && entity.hosts[0] === this.#parts.self
    const lan = view?.spec?.lans.find((one) => one.name === entity?.nics[0]?.lan)
    const isPermitted =
      isPlacedHere &&
      this.mayRun(view, entity) &&
      (isAttached(entity) || entity.jetway?.mode === 'ports' || this.#permissionOf(view) !== null)
    if (isPermitted && lan !== undefined) return { entity, lan }
    throw new ViolinError('refused', `${name} is closed on this host`, 'see `violin show`')
  }

  #permissionOf({ founding, ownerHost }: ViolinView): ReturnType<typeof jetwayPermissionOf> {
    return jetwayPermissionOf({ owners: founding.owners, ownerHost }, this.#parts.limits())
  }

  #settingsOf(violin: ViolinId, entity: string): DoorSettings {
    const view = this.#parts.records.view.violins.get(violin)
    const permission = view === undefined ? null : this.#permissionOf(view)
    const jetway = view?.spec?.entities.find(({ name }) => name === entity)?.jetway
    return {
      reach: this.#reserved.get(keyOf(violin, entity)) ?? permission?.reach ?? [],
      ports: jetway?.ports ?? []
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
    if (why === this.blockedReason(violin, name)) return
    if (why === '') this.#blocked.delete(key)
    else this.#blocked.set(key, why)
    const text = why === '' ? `${name} is open again` : `${name} passes no traffic: ${why}`
    this.#log(violin, why === '' ? 'door-open' : 'door-broke', text)
    this.#notifyChange(violin)
  }

  /** Closes a failed door. Its TAP is then gone, and so the slice restarts the entity. */
  #onBroken(violin: ViolinId, name: string, door: Door, why: string): void {
    if (this.#open.get(keyOf(violin, name)) !== door) return
    this.#log(violin, 'door-broke', `${name} failed: ${why}`)
    void this.#inTurn(keyOf(violin, name), () => this.#shut(violin, name))
  }

  #inTurn<T>(key: string, work: () => Promise<T>): Promise<T> {
    const turn = (this.#turns.get(key) ?? Promise.resolve()).then(work)
    const settled: Promise<void> = turn.then(
      () => this.#endTurn(key, settled),
      (error: unknown) => {
        this.#parts.eventLog.add('door-failed', null, `${key.split(' ')[1]}: ${errorData(error).message}`)
        this.#endTurn(key, settled)
      }
    )
    this.#turns.set(key, settled)
    return turn
  }

  #endTurn(key: string, turn: Promise<void>): void {
    if (this.#turns.get(key) === turn && !this.#open.has(key)) this.#turns.delete(key)
  }

  #log(violin: ViolinId, kind: EventKind, text: string): void {
    const name = this.#parts.records.view.violins.get(violin)?.name ?? violin.slice(0, 12)
    this.#parts.eventLog.add(kind, { id: violin, name }, text)
  }
}

function keyOf(violin: ViolinId, entity: string): string {
  return `${violin} ${entity}`
}

function openDoor(plan: DoorPlan, randomNumber: number): Promise<Door> {
  const mode = plan.entity.jetway?.mode
  if (mode === undefined) return openAttached(plan)
  if (mode === 'ports') return openPorts(plan)
  return mode === 'nat' ? openNat(plan, randomNumber) : openBridge(plan)
}

/** Returns the first free name of `violin0`, `violin1` and so on. */
async function freeName(): Promise<string> {
  const usedNames = new Set(linkNames.parse(await ipJson('link')).map(({ ifname }) => ifname))
  let number = 0
  while (usedNames.has(`${attachedPrefix}${number}`)) number++
  return `${attachedPrefix}${number}`
}

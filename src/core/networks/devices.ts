/** Adds devices to a VIOLIN and changes them. A device enters a vLAN by WireGuard, through a portal. Pure. */
import type { Diagnosis } from '../base/diagnosis.ts'
import { ViolinError } from '../base/errors.ts'
import { nearestNames } from '../base/suggest.ts'
import { findByName } from '../base/find-by-name.ts'
import type { HostId } from '../base/ids.ts'
import { isName, maxNameLength } from '../base/name.ts'
import { overlapsText } from '../ip/networks.ts'
import { doubledSubnet } from '../layout/networks.ts'
import { specLimits } from '../spec/limits.ts'
import type { Device, Spec, SpecEntity, SpecLan, SpecRoute } from '../spec/spec.ts'
import { attachedEntity } from '../layout/attached-entity.ts'
import { isDevice, withEntity, withoutEntity } from '../layout/doors.ts'
import { anyExit, type Exit, exitsOf } from './exits.ts'

const ruleKeyPrefix = 'device-'

export type DeviceEntity = SpecEntity & { readonly device: Device }

export interface NewDevice extends Device {
  readonly name: string
  /** Absent: the only vLAN. */
  readonly lan?: string
  /** Absent: the next free address. */
  readonly ip?: string
  readonly portals: readonly HostId[]
}

export function devicesOf(spec: Pick<Spec, 'entities'> | null): readonly DeviceEntity[] {
  return (spec?.entities ?? []).filter((entity): entity is DeviceEntity => isDevice(entity))
}

/** Throws ViolinError `unknown-entity`. */
export function findDevice(spec: Spec, name: string): DeviceEntity {
  const entity = findByName(devicesOf(spec), name)
  if (entity !== undefined) return entity
  throw new ViolinError(
    'unknown-entity',
    `${spec.name} has no device ${name}`,
    `see \`violin network device list ${spec.name}\``
  )
}

/** Returns a spec with another device. Throws ViolinError. */
export function withDevice(spec: Spec, { name, lan, ip, portals, ...device }: NewDevice): Spec {
  if (!isName(name))
    throw new ViolinError(
      'usage',
      `${JSON.stringify(name.slice(0, 50))} is not a valid name for a device`,
      `use letters a-z, digits and hyphens, at most ${maxNameLength}`
    )
  if ([...spec.entities, ...spec.lans].some((one) => one.name === name))
    throw new ViolinError('name-taken', `${spec.name} already has the name ${name}`, 'choose another name')
  const twin = devicesOf(spec).find((one) => one.device.key === device.key)
  if (twin !== undefined)
    throw new ViolinError('refused', `${twin.name} already has this key`, 'create a key for each device')
  const hosts = checkPortals(portals)
  const place = { lan: chooseLan(spec, lan).name, ...(ip === undefined ? {} : { ip }) }
  const entity = attachedEntity(spec, { name, host: hosts[0] as HostId, ...place })
  if (entity.nics[0]?.ips.length === 0 || ip === 'dhcp')
    throw new ViolinError(
      'refused',
      `a device needs a fixed address on ${place.lan}`,
      'choose a vLAN with a subnet, and omit `--ip dhcp`'
    )
  return withRulesOfFormerDevice(withEntity(spec, { ...entity, hosts, device }), name, device)
}

/** Passes the access rules of a removed device on to a new one of its name, which would otherwise escape those that deny. */
function withRulesOfFormerDevice(spec: Spec, name: string, device: Device): Spec {
  const { access } = spec
  if (access === undefined || !isRemovedDevice(spec, new Map(Object.entries(access.keys ?? {})).get(name)))
    return spec
  return { ...spec, access: { ...access, keys: { ...access.keys, [name]: ruleKeyOf(device) } } }
}

/** Returns the key by which access rules name a device. */
export function ruleKeyOf({ key }: Device): string {
  return `${ruleKeyPrefix}${key}`
}

/** Returns whether a key of the access rules is that of a device which is not in the network. */
export function isRemovedDevice(spec: Spec, key: string | undefined): boolean {
  return (
    key?.startsWith(ruleKeyPrefix) === true &&
    !devicesOf(spec).some(({ device }) => ruleKeyOf(device) === key)
  )
}

/** Returns a spec in which a device has other portals, or another exit; null: none. Throws ViolinError. */
export function withChangedDevice(
  spec: Spec,
  name: string,
  change: { readonly portals?: readonly HostId[]; readonly exit?: Device['exit'] | null }
): Spec {
  const former = findDevice(spec, name)
  const { portals = former.hosts, exit = former.device.exit ?? null } = change
  const device = { key: former.device.key, ...(exit === null ? {} : { exit }) }
  const entity = { ...former, hosts: checkPortals(portals), device }
  // The portals may be candidates for the vSwitch.
  const { lans } = withEntity(withoutEntity(spec, name), entity)
  return { ...spec, lans, entities: spec.entities.map((one) => (one === former ? entity : one)) }
}

/**
 * Returns the exit to which a portal sends the other traffic of a device; null: it drops that traffic. `chosen` is the
 * address of the portal's exit for devices that accept any.
 */
export function exitOfDevice(spec: Spec, { exit }: Device, chosen?: string): Exit | null {
  const exits = exitsOf(spec).filter(({ host }) => exit === anyExit || host === exit)
  return exits.find(({ ipv4 }) => ipv4 === chosen) ?? exits[0] ?? null
}

function checkPortals(portals: readonly HostId[]): readonly HostId[] {
  const hosts = [...new Set(portals)]
  if (hosts.length > 0 && hosts.length <= specLimits.hostsPerEntity) return hosts
  throw new ViolinError(
    'usage',
    `a device has 1 to ${specLimits.hostsPerEntity} portals`,
    'name each with `--portal HOST`'
  )
}

function chooseLan({ name: violin, lans }: Spec, name: string | undefined): SpecLan {
  const lan = name === undefined && lans.length === 1 ? lans[0] : findByName(lans, name ?? '')
  if (lan !== undefined) return lan
  throw new ViolinError(
    'unknown-lan',
    name === undefined ? `${violin} has ${lans.length} vLANs` : `${violin} has no vLAN ${name}`,
    name === undefined
      ? `name one of them, as in ${violin}/${lans[0]?.name ?? 'LAN'}`
      : `choose one of ${nearestNames(name, lans)}`
  )
}

/** Returns the devices that have no other portal than a host. */
export function devicesOnlyAt(spec: Spec | null, portal: HostId): readonly DeviceEntity[] {
  return devicesOf(spec).filter(({ hosts }) => hosts.every((host) => host === portal))
}

/** Returns a line for each device whose exit the network no longer has. */
export function exitWarnings(spec: Spec): Diagnosis[] {
  return devicesOf(spec)
    .filter(({ device }) => device.exit !== undefined && exitOfDevice(spec, device) === null)
    .map(({ name }) => ({
      detail: `the exit of ${name} is gone`,
      remedy: `choose another: violin network device set ${spec.name} ${name} --exit MEMBER`
    }))
}

/**
 * Returns the networks that a device tunnels for the routes of sites. They are wider than these, because the device may visit
 * a LAN with the same subnet: wg-quick would fail there, or take that LAN over. A tunnel cannot carry the packets to its portal.
 */
export function tunnelledSites(routes: readonly SpecRoute[], endpoints: readonly string[]): string[] {
  const hasPortal = (subnet: string): boolean =>
    endpoints.some((one) => overlapsText(subnet, one.replace(/:\d+$/, '')))
  return [
    ...new Set(routes.flatMap(({ to }) => [doubledSubnet(to), to].find((one) => !hasPortal(one)) ?? []))
  ]
}

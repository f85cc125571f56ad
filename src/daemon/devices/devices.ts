/** Adds, changes, removes and lists the devices of a VIOLIN. Its portals confirm each change. */
import { setTimeout } from 'node:timers/promises'
import { sentenceOf } from '#core/base/diagnosis.ts'
import { accessWarnings } from '#core/access/bind.ts'
import { mayUseExit } from '#core/access/exit-users.ts'
import { currentKeys } from '#core/access/ports.ts'
import { withPermittedRoutes } from '#core/access/routes.ts'
import { errorData, ViolinError } from '#core/base/errors.ts'
import { nearestNames } from '#core/base/suggest.ts'
import { findByName } from '#core/base/find-by-name.ts'
import type { HostId } from '#core/base/ids.ts'
import { portalAddress, tunnelledNetworks, tunnelMtu } from '#core/doors/portal-rules.ts'
import { domainOf } from '#core/doors/zone.ts'
import { overlapsText } from '#core/ip/networks.ts'
import { acceptableRoutes } from '#core/networks/routers.ts'
import {
  type DeviceEntity,
  devicesOf,
  findDevice,
  isRemovedDevice,
  tunnelledSites,
  withChangedDevice,
  withDevice
} from '#core/networks/devices.ts'
import { isGuestHost, withoutEntity } from '#core/layout/doors.ts'
import { anyExit, exitsOf } from '#core/networks/exits.ts'
import { addressesOf } from '#core/networks/stated-entries.ts'
import type { ViolinView } from '#core/records/view.ts'
import type { Device, Spec, SpecLan } from '#core/spec/spec.ts'
import type { DeviceRow, DeviceService, DeviceSettings } from '#api/devices.ts'
import type { Progress } from '#api/results.ts'
import { findMember } from '../peers/peers.ts'
import type { ViolinEditor } from '../violins/editor.ts'
import { base64Key } from './keys.ts'
import {
  isLocalEndpoint,
  type PortalAnswer,
  type PortalService,
  type PortalServiceParts
} from './portal-service.ts'

/** Time limit for a portal to open the port of a new device. */
const portTimeoutMs = 30_000
const askAgainMs = 200

type RequestOf<M extends keyof DeviceService> = Parameters<DeviceService[M]>[0]
type Rows = AsyncGenerator<Progress | DeviceSettings, void, void>
/** The answer of a portal, or why there is none. */
type Outcome = PortalAnswer | string

interface Parts extends PortalServiceParts {
  readonly changes: ViolinEditor
  readonly portalService: PortalService
}

export class Devices {
  readonly #parts: Parts

  constructor(parts: Parts) {
    this.#parts = parts
  }

  async *add({ violin: name, publicKey, portals, exit = null, ...device }: RequestOf<'addDevice'>): Rows {
    const { violins, host } = this.#parts
    const violin = violins.findOwned(name)
    const hosts = portals === undefined ? [host.identity.id] : this.#hostsOf(portals)
    const key = Buffer.from(publicKey, 'base64').toString('hex')
    const edit = (spec: Spec): Spec =>
      withDevice(spec, {
        ...device,
        key,
        portals: hosts,
        ...(exit === null ? {} : { exit: findExit(spec, exit) })
      })
    yield* this.#change(violin, device.name, edit)
    if (
      isRemovedDevice(
        violin.spec as Spec,
        new Map(Object.entries(violin.spec?.access?.keys ?? {})).get(device.name)
      )
    )
      yield { kind: 'step', text: `the access rules of the former ${device.name} apply to the new one` }
    yield { kind: 'done', text: `${device.name} can join ${violin.name}` }
  }

  async *change({ violin: violinName, name, portals, exit }: RequestOf<'changeDevice'>): Rows {
    const { violins, host } = this.#parts
    if (portals === undefined && exit === undefined) {
      const violin = violins.find(violinName)
      if (isGuestHost(violin.spec as Spec, host.identity.id)) violins.assertRole(violin, 'viewer')
      const entity = findDevice(violin.spec as Spec, name)
      return yield* this.#settings(violin, entity, await this.#askAll(violin, entity.hosts))
    }
    const violin = violins.findOwned(violinName)
    const edit = (spec: Spec): Spec =>
      withChangedDevice(spec, name, {
        ...(portals === undefined ? {} : { portals: this.#hostsOf(portals) }),
        ...(exit === undefined ? {} : { exit: exit === null ? null : findExit(spec, exit) })
      })
    yield* this.#change(violin, name, edit)
    yield { kind: 'done', text: `${name} is changed; give it these settings` }
  }

  async *remove({
    violin: violinName,
    name
  }: RequestOf<'removeDevice'>): AsyncGenerator<Progress, void, void> {
    const { violins, changes, peers } = this.#parts
    const before = violins.findOwned(violinName)
    const { hosts } = findDevice(before.spec as Spec, name)
    const violin = await changes.change(before.id, (spec) => withoutEntity(spec, findDevice(spec, name).name))
    yield* changes.distribute(violin, before)
    // A portal that the version no longer lists may have forgotten the VIOLIN.
    const unconfirmed = [...(await this.#askAll(violin, hosts))].filter(
      ([, one]) => typeof one === 'string' || (one.portal !== null && one.version < violin.version)
    )
    for (const [host] of unconfirmed)
      yield {
        kind: 'warning',
        text: `the portal ${peers.nameOf(host)} did not confirm this: it admits ${name} until it gets the version`
      }
    yield { kind: 'done', text: `${name} is removed from ${violin.name}` }
  }

  async list(name: string): Promise<readonly DeviceRow[]> {
    const { violins, peers, host } = this.#parts
    const violin = violins.find(name)
    const spec = violin.spec as Spec
    const devices = !violins.isMine(violin) && isGuestHost(spec, host.identity.id) ? [] : devicesOf(spec)
    const outcomes = await this.#askAll(violin, [...new Set(devices.flatMap(({ hosts }) => hosts))])
    return devices.map((entity) => {
      const { key, exit = null } = entity.device
      const portals = entity.hosts.map((one) => ({
        name: peers.nameOf(one),
        ...stateAt(outcomes.get(one) as Outcome, entity)
      }))
      return {
        name: entity.name,
        lan: entity.nics[0]?.lan ?? '',
        addresses: addressesOf(entity),
        publicKey: base64Key(key),
        exit: exit === null || exit === anyExit ? exit : peers.nameOf(exit),
        portals
      }
    })
  }

  /** Signs a version only if the new portals of the device work, and reports its settings. */
  async *#change(before: ViolinView, name: string, edit: (spec: Spec) => Spec): Rows {
    const { changes, portals, portalService, host } = this.#parts
    const { hosts } = findDevice(edit(before.spec as Spec), name)
    const formerHosts = findByName(devicesOf(before.spec), name)?.hosts ?? []
    const added = hosts.filter((one) => !formerHosts.includes(one))
    const opensHere = added.includes(host.identity.id) && portals.permissions.get(before.id) === undefined
    const outcomes = new Map<HostId, Outcome>()
    let violin: ViolinView
    try {
      // The settings repeat its warning.
      if (opensHere)
        for await (const row of portalService.open({ violin: before.id }))
          if (row.kind !== 'warning') yield asStep(row)
      for (const one of added) outcomes.set(one, await this.#requirePortal(before, one))
      violin = await changes.change(before.id, edit)
    } catch (error: unknown) {
      if (opensHere) await portals.withdraw(before.id)
      throw error
    }
    yield* changes.distribute(violin, before)
    const entity = findDevice(violin.spec as Spec, name)
    for (const [one, outcome] of await this.#askAll(violin, hosts))
      if (typeof outcome !== 'string' || !outcomes.has(one)) outcomes.set(one, outcome)
    // The settings come first, because the caller prints the private key with them.
    yield* this.#settings(violin, entity, outcomes)
    for (const text of ruleWarnings(violin.spec as Spec, entity)) yield { kind: 'warning', text }
    await this.#waitForPort(violin, entity)
  }

  async #requirePortal(violin: ViolinView, host: HostId): Promise<PortalAnswer> {
    const { portalService, peers } = this.#parts
    const answer = await portalService.ask(host, violin.id)
    if (answer.portal !== null) return answer
    throw new ViolinError(
      'refused',
      `${peers.nameOf(host)} is no portal of ${violin.name}`,
      `run there first: violin network portal open ${violin.name}`
    )
  }

  async #waitForPort(violin: ViolinView, entity: DeviceEntity): Promise<void> {
    for (
      const until = performance.now() + portTimeoutMs;
      performance.now() < until;
      await setTimeout(askAgainMs)
    ) {
      const outcomes = [...(await this.#askAll(violin, entity.hosts)).values()]
      const current = outcomes.filter((one) => typeof one !== 'string' && one.version >= violin.version)
      if (current.some((one) => stateAt(one, entity).hasPort)) return
    }
    throw new ViolinError(
      'timeout',
      `${entity.name} is in the record, but has no port after ${portTimeoutMs / 1_000} s`,
      `see \`violin show ${violin.name}\``
    )
  }

  *#settings(
    { name: violin, spec }: ViolinView,
    entity: DeviceEntity,
    outcomes: ReadonlyMap<HostId, Outcome>
  ): Generator<Progress | DeviceSettings, void, void> {
    const portals: DeviceSettings['portals'][number][] = []
    for (const host of entity.hosts) {
      const name = this.#parts.peers.nameOf(host)
      const outcome = outcomes.get(host) as Outcome
      if (typeof outcome === 'string' || outcome.portal === null) {
        yield { kind: 'warning', text: `the portal ${name} is left out: ${stateAt(outcome, entity).problem}` }
        continue
      }
      const { publicKey, endpoint, dropped } = outcome.portal
      if (dropped !== undefined) yield { kind: 'warning', text: `on ${name}: ${dropped}` }
      portals.push({ name, publicKey, endpoint })
      const remedy = `forward its port, and run there: violin network portal open ${violin} --announce ADDRESS`
      if (isLocalEndpoint(endpoint))
        yield {
          kind: 'warning',
          text: `only devices at the site of ${name} reach ${endpoint}; for others, ${remedy}`
        }
    }
    if (portals.length === 0)
      throw new ViolinError(
        'nobody-reachable',
        `no portal of ${entity.name} works`,
        `choose another: violin network device set ${violin} ${entity.name} --portal HOST`
      )
    const lan = findByName(spec?.lans ?? [], entity.nics[0]?.lan ?? '') as SpecLan
    const routes = acceptableRoutes(withPermittedRoutes(spec as Spec), '').filter(({ via }) =>
      overlapsText(via, lan.subnet ?? '')
    )
    const sites = tunnelledSites(
      routes,
      portals.map(({ endpoint }) => endpoint)
    )
    if (sites.length > 0)
      yield { kind: 'step', text: `for the LANs of sites, ${entity.name} tunnels ${sites.join(', ')}` }
    yield {
      kind: 'device',
      violin,
      name: entity.name,
      publicKey: base64Key(entity.device.key),
      addresses: entity.nics.flatMap(({ ips }) => ips),
      dns: [portalAddress, domainOf(violin)],
      mtu: lan.mtu !== undefined && lan.mtu < tunnelMtu ? lan.mtu : null,
      allowedIps: tunnelledNetworks(entity, lan, sites),
      portals
    }
  }

  async #askAll({ id }: ViolinView, hosts: readonly HostId[]): Promise<ReadonlyMap<HostId, Outcome>> {
    const ask = (host: HostId): Promise<Outcome> =>
      this.#parts.portalService.ask(host, id).catch((error: unknown) => errorData(error).message)
    return new Map(await Promise.all(hosts.map(async (host) => [host, await ask(host)] as const)))
  }

  #hostsOf(names: readonly string[]): readonly HostId[] {
    return names.map((name) => findMember(name, this.#parts.records).id)
  }
}

function stateAt(outcome: Outcome, { device }: DeviceEntity): Omit<DeviceRow['portals'][number], 'name'> {
  const absent = { hasPort: false, handshakeAgoMs: null }
  if (typeof outcome === 'string') return { ...absent, problem: outcome }
  if (outcome.portal === null) return { ...absent, problem: 'its operator has closed it' }
  const state = outcome.portal.devices.find(({ key }) => key === device.key)
  if (state === undefined) return { ...absent, problem: 'it does not have the current version' }
  return { problem: null, hasPort: state.hasPort, handshakeAgoMs: state.handshakeAgoMs }
}

/** The rules for a former host of the same name do not apply to a device. */
function ruleWarnings(spec: Spec, { name, device }: DeviceEntity): string[] {
  const isBlocked = device.exit !== undefined && !mayUseExit(spec, currentKeys(spec).get(name) ?? '')
  const remedy = `add \`{ from: ${name}, to: internet }\``
  return [
    ...accessWarnings(spec, name).map(sentenceOf),
    ...(isBlocked ? [`no access rule lets ${name} use its exit; ${remedy}`] : [])
  ]
}

/** Throws ViolinError `refused`. */
function findExit(spec: Spec, name: string): NonNullable<Device['exit']> {
  const exits = exitsOf(spec)
  const exit = name === anyExit && exits.length > 0 ? anyExit : findByName(exits, name)?.host
  if (exit !== undefined) return exit
  throw new ViolinError(
    'refused',
    exits.length === 0 ? `${spec.name} has no exit` : `${name} is no exit of ${spec.name}`,
    exits.length === 0
      ? 'see docs/guides/exit-nodes.md'
      : `choose one of ${nearestNames(name, [...exits, anyExit])}`
  )
}

function asStep(row: Progress): Progress {
  return row.kind === 'done' ? { ...row, kind: 'step' } : row
}

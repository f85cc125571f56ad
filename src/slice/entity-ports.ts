/** Connects the vNICs of machines to the ports of the forwarder. */
import { reconnectedNics } from '#core/faults/reconnections.ts'
import type { Senders } from '#core/faults/tables.ts'
import type { Mac } from '#core/base/ids.ts'
import { parseIpv4 } from '#core/ip/ipv4.ts'
import { parseIpv6 } from '#core/ip/ipv6.ts'
import { withoutPrefixLength } from '#core/layout/addresses.ts'
import { AddressChanges } from '#core/run/address-changes.ts'
import { hasOffloads } from '#core/run/offload.ts'
import { isMachine } from '#core/spec/drivers.ts'
import type { SpecNic } from '#core/spec/spec.ts'
import { lanMtu } from '#core/spec/words.ts'
import { arpAnnouncement, neighbourAnnouncement } from '#frame/announcement.ts'
import type { SliceEntity, SliceSpec } from './contract.ts'
import type { EntityEntry, MachineRun } from './entity-state.ts'
import type { Veths } from './flow-cache/veths.ts'
import type { PortImpairment, PortSource, VethSource } from './forwarder/base/contract.ts'
import { knownGroups } from './known-groups.ts'
import type { MachineSetup } from './machines/contract.ts'
import type { Hold } from './machines/hold.ts'
import { toPortImpairment } from './port-impairment.ts'
import type { TapRequest } from './tap-requests.ts'
import { seedFor } from '#frame/links/random.ts'

/** An announcement can be lost, as before a new slice has found the vSwitch. */
const announcementDelaysMs = [0, 1_000, 3_000]
/** The host of a neighbour can end a partition a little later than this one. */
const reconnectionDelaysMs = [0, 50, 250]

export interface PortOptions {
  readonly macOf: (entity: string, nic: string) => Mac
  readonly addPort: (lan: string, mac: Mac, source: PortSource, link: PortImpairment | null) => number
  /** Changes the impairments of a port's link. */
  readonly setLink: (port: number, link: PortImpairment | null) => void
  readonly setInterfaceState: (port: number, up: boolean) => void
  readonly setRawReader: (port: number, isPresent: boolean) => void
  readonly setGroups: (port: number, groups: readonly number[] | null) => void
  /** Opens a port under a claim. */
  readonly claimPort: (port: number, claim: number) => void
  readonly sendFromPort: (port: number, frame: Uint8Array) => void
  readonly removePort: (port: number) => void
  readonly tap: (request: TapRequest) => Promise<number>
  /** Absent: all vNICs of `netns` machines are TAPs. */
  readonly veths?: Veths
}

export class EntityPorts {
  /** Whether the machine of each port is connected. */
  readonly isUp: Map<number, boolean> = new Map()
  readonly addresses: AddressChanges = new AddressChanges()
  readonly #options: PortOptions
  readonly #hold: Hold
  readonly #veths = new Map<number, VethSource>()
  /** The ports with offloads, and whether the forwarder knows of a raw reader at each; null: it has no answer. */
  readonly #offloaded = new Map<number, { readonly entry: EntityEntry; hasReader: boolean | null }>()
  #paths: NonNullable<SliceSpec['paths']> = {}
  /** The vNICs whose partition has just ended, and which have not announced their addresses yet. */
  #reconnected = new Set<string>()

  constructor(options: PortOptions, hold: Hold) {
    this.#options = options
    this.#hold = hold
  }

  /** Returns the callbacks by which a driver adds and removes vNICs. They keep `ports` current. */
  wiring(
    entry: EntityEntry,
    ports: Map<string, number>,
    specNow: () => SliceEntity
  ): Pick<
    MachineSetup,
    'attach' | 'detach' | 'tap' | 'veth' | 'interfacesDown' | 'rawReader' | 'programStarts'
  > {
    const options = this.#options
    let hasRunProgram = false
    const specOf = (nic: string): SpecNic => {
      const nicSpec = specNow().nics.find(({ name }) => name === nic)
      if (nicSpec === undefined) throw new Error(`${entry.name} has no vNIC ${nic}`)
      return nicSpec
    }
    const nicSettings = (nic: string): { lan: string; mac: Mac; mtu: number; offload: boolean } => {
      const nicSpec = specOf(nic)
      return {
        lan: nicSpec.lan,
        mac: options.macOf(entry.name, nic),
        mtu: nicSpec.mtu ?? lanMtu,
        offload: hasOffloads(specNow(), nicSpec)
      }
    }
    return {
      attach: (nic, source) => {
        const { lan, mac, offload } = nicSettings(nic)
        const card = source.kind === 'vhost-user' ? { ...source, offload } : source
        const port = options.addPort(lan, mac, card, this.#impairmentOf(entry, nic))
        ports.set(nic, port)
        const groups = hasRunProgram ? null : knownGroups(specNow(), specOf(nic), mac)
        if (groups !== null) options.setGroups(port, groups)
        if (offload) this.#offloaded.set(port, { entry, hasReader: null })
        if (source.kind === 'veth') this.#veths.set(port, source)
      },
      detach: (nic) => this.#detach(ports, nic),
      tap: (namespaceFd, nic) => {
        const { mac, mtu, offload } = nicSettings(nic)
        return options.tap({ entity: entry.name, nic, mac, mtu, offload, namespaceFd })
      },
      veth: async (namespaceFd, nic) =>
        (await options.veths?.create({ entity: entry.name, nic, namespaceFd, ...nicSettings(nic) })) ?? null,
      rawReader: (isPresent) => {
        for (const port of ports.values()) {
          const known = this.#offloaded.get(port)
          if (known === undefined || known.hasReader === isPresent) continue
          known.hasReader = isPresent
          options.setRawReader(port, isPresent)
        }
      },
      programStarts() {
        if (!hasRunProgram) for (const port of ports.values()) options.setGroups(port, null)
        hasRunProgram = true
      },
      interfacesDown(down) {
        for (const [nic, port] of ports) options.setInterfaceState(port, !down.includes(nic))
      }
    }
  }

  /** Asks the machines of these ports whether they read raw frames. */
  checkRawReaders(ports: readonly number[], isUnknown: boolean): void {
    const asked = ports.flatMap((port) => this.#offloaded.get(port) ?? [])
    if (isUnknown) for (const known of asked) known.hasReader = null
    for (const { run } of new Set(asked.map(({ entry }) => entry))) run?.machine.checkRawReader?.()
  }

  remove({ ports }: MachineRun): void {
    for (const port of ports.values()) this.#removePort(port)
  }

  /** Takes the paths of a {@link SliceSpec} with this number of addresses. They apply at the next call of {@link setLinks}. */
  setPaths(paths: NonNullable<SliceSpec['paths']>, addresses: number): void {
    this.#reconnected = reconnectedNics(this.#paths, paths, addresses)
    this.#paths = paths
  }

  /** Applies the link settings of all vNICs. */
  setLinks(entry: EntityEntry): void {
    for (const { name } of entry.desired?.nics ?? []) {
      const port = entry.run?.ports.get(name)
      if (port !== undefined) this.#options.setLink(port, this.#impairmentOf(entry, name))
    }
  }

  #impairmentOf(entry: EntityEntry, nic: string): PortImpairment | null {
    const link = entry.desired?.nics.find(({ name }) => name === nic)?.link ?? null
    // The failed script may be the one that loads a firewall.
    const own = entry.run?.hasFailedScript === true ? { ...link, down: true as const } : link
    const name = `${entry.name}:${nic}`
    const impairment = toPortImpairment(this.#hold.linkOf(entry, own), name)
    const paths = this.#paths[name]
    if (paths === undefined) return impairment
    // Otherwise all receivers of a rule would lose the same packets.
    const withOwnSeeds = (senders: readonly Senders[]): Senders[] =>
      senders.map((one) => (one.seed === undefined ? one : { ...one, seed: seedFor(one.seed, name) }))
    const ports = Object.entries(paths.byPort ?? {}).map(
      ([port, senders]) => [port, withOwnSeeds(senders)] as const
    )
    return {
      ...impairment,
      paths: { ...paths, senders: withOwnSeeds(paths.senders), byPort: Object.fromEntries(ports) }
    }
  }

  open(entry: EntityEntry, run: MachineRun): void {
    const claim = entry.desired?.claim ?? run.spec.claim
    if (entry.superseded !== null) return
    for (const port of run.ports.values()) this.#options.claimPort(port, claim)
    if (isMachine(run.spec) && entry.state !== 'stopped') this.#announce(run)
    this.checkRawReaders(
      [...run.ports.values()].filter((port) => this.#offloaded.get(port)?.hasReader === null),
      true
    )
  }

  /** The guest's kernel could announce only before its ports open, and would do that at every start. */
  #announce({ spec, ports }: MachineRun): void {
    for (const nic of spec.nics) {
      const port = ports.get(nic.name)
      if (port === undefined) continue
      const isReconnected = this.#reconnected.delete(`${spec.name}:${nic.name}`)
      for (const ip of nic.ips.map(withoutPrefixLength)) {
        const hasMoved = this.addresses.takeAnnouncement(spec.name, ip)
        if (!hasMoved && !isReconnected) continue
        const frame = announcementOf(this.#options.macOf(spec.name, nic.name), ip, spec.kind === 'router')
        for (const ms of hasMoved ? announcementDelaysMs : reconnectionDelaysMs)
          setTimeout(() => this.#options.sendFromPort(port, frame), ms).unref()
      }
    }
  }

  macsOf({ name, nics }: SliceEntity): Map<string, Mac> {
    return new Map(nics.map((nic) => [nic.name, this.#options.macOf(name, nic.name)]))
  }

  #detach(ports: Map<string, number>, nic: string): void {
    const port = ports.get(nic)
    if (port === undefined) return
    ports.delete(nic)
    this.#removePort(port)
  }

  #removePort(port: number): void {
    const veth = this.#veths.get(port)
    this.#veths.delete(port)
    this.#offloaded.delete(port)
    this.isUp.delete(port)
    this.#options.removePort(port)
    if (veth !== undefined) this.#options.veths?.delete(veth)
  }
}

function announcementOf(mac: Mac, ip: string, isRouter: boolean): Uint8Array {
  const bytesOf = (value: number | bigint, length: number): Uint8Array =>
    Uint8Array.fromHex(value.toString(16).padStart(2 * length, '0'))
  const source = Uint8Array.fromHex(mac.replaceAll(':', ''))
  const ipv4 = parseIpv4(ip)
  return ipv4 === null
    ? neighbourAnnouncement(source, bytesOf(parseIpv6(ip) ?? 0, 16), isRouter)
    : arpAnnouncement(source, bytesOf(ipv4, 4))
}

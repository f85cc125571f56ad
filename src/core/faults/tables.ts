/**
 * Derives from the rules of a VIOLIN what each receiving port does with a frame. A port knows a neighbour by the MAC of its vNIC,
 * and any other sender by its source address. So a rule holds across routers, and on whichever host a machine runs.
 */
import { findByName } from '../base/find-by-name.ts'
import type { Mac } from '../base/ids.ts'
import type { MacOf } from '../routing/dnsmasq.ts'
import { isDeepEqual } from '../spec/equality.ts'
import type { Spec, SpecEntity, SpecNic } from '../spec/spec.ts'
import { conditionsByReceiver, type PathConditions, rulesOf } from './pairs.ts'
import type { PathRule } from '../spec/path-rules.ts'
import { addressesOn, Sources } from './sources.ts'

/** The senders whose frames have the same conditions at a port. */
export interface Senders extends PathConditions {
  readonly macs: Mac[]
  /** These identify only frames without a routable source, because a router also forwards the packets of others. */
  readonly routerMacs: Mac[]
  readonly addresses: string[]
  /** The MACs among `macs` whose ARP and neighbour discovery are dropped, too; absent: none. */
  severedMacs?: Mac[]
}

export interface PortPaths {
  readonly senders: readonly Senders[]
  /** These replace `senders` for the packets from or to a port of TCP, UDP or SCTP. */
  readonly byPort?: Readonly<Record<number, readonly Senders[]>>
  /** For a router: its addresses. It forwards unicast packets to all others unchanged. */
  readonly own?: readonly string[]
}

/** A sender that a receiver cannot tell from others. */
export interface UnknownSender {
  readonly problem: string
  readonly remedy: string
}

interface Tables {
  /** By `entity:nic`. */
  readonly tables: Record<string, PortPaths>
  readonly unknown: readonly UnknownSender[]
}

/** Returns the tables of those machines that `isWanted`, and the senders that they lack. */
export function pathTables(
  spec: Spec,
  macOf: MacOf,
  isWanted: (entity: string) => boolean = () => true
): Tables {
  const tablesFor = (port?: number): Tables => {
    const applies = (rule: PathRule): boolean => rule.port === undefined || rule.port === port
    const { delays = [], faults = [] } = spec
    return tablesOf(
      { ...spec, delays: delays.filter(applies), faults: faults.filter(applies) },
      macOf,
      isWanted
    )
  }
  const general = tablesFor()
  const tables = { ...general.tables }
  const unknown = [...general.unknown]
  for (const port of new Set(rulesOf(spec).flatMap((rule) => rule.port ?? []))) {
    const special = tablesFor(port)
    unknown.push(...special.unknown)
    for (const [nic, paths] of Object.entries(special.tables)) {
      const former = tables[nic] ?? { ...paths, senders: [] }
      if (isDeepEqual(former.senders, paths.senders)) continue
      tables[nic] = { ...former, byPort: { ...former.byPort, [port]: paths.senders } }
    }
  }
  return { tables, unknown }
}

function tablesOf(spec: Spec, macOf: MacOf, isWanted: (entity: string) => boolean): Tables {
  const conditions = conditionsByReceiver(spec)
  const builder = new TableBuilder(spec, macOf, conditions)
  const tables = [...conditions]
    .filter(([name, senders]) => isWanted(name) && senders.size > 0)
    .flatMap(([name, senders]) => {
      const receiver = findByName(spec.entities, name) as SpecEntity
      return receiver.nics.map(
        (nic) => [`${name}:${nic.name}`, builder.tableOf(receiver, nic, senders)] as const
      )
    })
  return { tables: Object.fromEntries(tables), unknown: builder.unknown }
}

class TableBuilder {
  readonly unknown: UnknownSender[] = []
  readonly #spec: Spec
  readonly #macOf: MacOf
  readonly #sources: Sources
  readonly #conditions: ReturnType<typeof conditionsByReceiver>

  constructor(spec: Spec, macOf: MacOf, conditions: ReturnType<typeof conditionsByReceiver>) {
    this.#conditions = conditions
    this.#spec = spec
    this.#macOf = macOf
    this.#sources = new Sources(spec)
  }

  tableOf(receiver: SpecEntity, { lan }: SpecNic, senders: ReadonlyMap<string, PathConditions>): PortPaths {
    const groups = new Map<string, Senders>()
    for (const [name, conditions] of senders) {
      const sender = findByName(this.#spec.entities, name) as SpecEntity
      const key = JSON.stringify(conditions)
      const group = groups.getOrInsertComputed(key, () => ({
        ...conditions,
        macs: [],
        routerMacs: [],
        addresses: []
      }))
      const macs = sender.nics.filter((nic) => nic.lan === lan).map((nic) => this.#macOf(name, nic.name))
      group[sender.kind === 'router' ? 'routerMacs' : 'macs'].push(...macs)
      if (conditions.isCut && macs.length > 0 && this.#isSevered(sender, receiver))
        (group.severedMacs ??= []).push(...macs)
      const { addresses, unknown } = this.#recognise(sender, lan, receiver.name, senders)
      group.addresses.push(...addresses)
      if (unknown !== null && this.#needsAddress(sender, receiver, lan)) this.unknown.push(unknown)
    }
    const own = receiver.nics.flatMap((nic) => addressesOn(receiver, nic))
    return { senders: [...groups.values()], ...(receiver.kind === 'router' && { own }) }
  }

  /** The other direction of a one-way cut needs ARP, and so do the packets that a router forwards. */
  #isSevered(sender: SpecEntity, receiver: SpecEntity): boolean {
    const isCutBack = this.#conditions.get(sender.name)?.get(receiver.name)?.isCut === true
    return isCutBack && sender.kind !== 'router' && receiver.kind !== 'router'
  }

  /** Returns whether packets of a sender can arrive on a vLAN without a MAC that identifies them. */
  #needsAddress(sender: SpecEntity, receiver: SpecEntity, lan: string): boolean {
    if (sender.kind === 'router') return true
    if (this.#sources.isOn(lan, sender.name)) return false
    // A vHost can forward, too. Only a neighbour is known to have a way of its own.
    const isNeighbour = receiver.nics.some((nic) => this.#sources.isOn(nic.lan, sender.name))
    return !isNeighbour || this.#sources.isConnected(sender, lan)
  }

  /** Returns the source addresses that identify a sender on a vLAN, and why they may not cover all its packets. */
  #recognise(
    sender: SpecEntity,
    lan: string,
    receiver: string,
    senders: ReadonlyMap<string, PathConditions>
  ): { readonly addresses: readonly string[]; readonly unknown: UnknownSender | null } {
    const { name } = sender
    const failure = (reason: string, remedy: string): UnknownSender => ({
      problem: `${receiver} cannot recognise the packets of ${name} across a router: ${reason}`,
      remedy
    })
    const nat = this.#sources.plainNatBetween(sender, lan)
    if (nat !== undefined && !this.#sources.isOn(lan, name))
      return {
        addresses: [],
        unknown: failure(
          `${nat} translates them`,
          `give \`nat:\` of ${nat} a kind, or cut a link with \`violin link down\``
        )
      }
    const { addressesOf, usersOf } = this.#sources.seenOn(lan)
    const all = addressesOf.get(name) ?? []
    if (all.length === 0)
      return {
        addresses: [],
        unknown: failure('it has no known address', 'state its addresses in `assigns:`')
      }
    const otherUserOf = (address: string): string | undefined =>
      usersOf
        .get(address)
        ?.find((user) => user !== receiver && !isDeepEqual(senders.get(user), senders.get(name)))
    const addresses = all.filter((address) => otherUserOf(address) === undefined)
    const shared = all.find((address) => !addresses.includes(address))
    if (shared === undefined) return { addresses, unknown: null }
    const other = otherUserOf(shared) as string
    return {
      addresses,
      unknown: failure(`those of ${other} also come from ${shared}`, 'put both into the same group')
    }
  }
}

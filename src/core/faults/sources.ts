/** Finds the source addresses with which the packets of each machine arrive on a vLAN. */
import { findByName } from '../base/find-by-name.ts'
import { formatIpv6, parseIpv6 } from '../ip/ipv6.ts'
import { isIpv6, selfAssigned, withoutPrefixLength } from '../layout/addresses.ts'
import { entitiesOn } from '../spec/lan-index.ts'
import { lansBehind, realmsAround } from '../spec/realms.ts'
import type { Spec, SpecEntity, SpecNic } from '../spec/spec.ts'

type Layout = Pick<Spec, 'entities' | 'lans'>

export interface SeenSources {
  readonly addressesOf: ReadonlyMap<string, readonly string[]>
  /** The machines that use each address. A NAT does not count for the address that it shares with those behind it. */
  readonly usersOf: ReadonlyMap<string, readonly string[]>
}

export class Sources {
  readonly #spec: Layout
  /** By realm. */
  readonly #seen = new Map<SpecEntity | undefined, SeenSources>()
  /** The vLANs that routers connect with each vLAN. */
  readonly #connected = new Map<string, ReadonlySet<string>>()
  readonly #plainNats: readonly { readonly nat: SpecEntity; readonly inside: ReadonlySet<string> }[]

  constructor(spec: Layout) {
    this.#spec = spec
    const routers = spec.entities.filter(({ kind }) => kind === 'router').map(upToPlainNats)
    this.#plainNats = spec.entities
      .filter(({ nat, natKind }) => nat !== undefined && natKind === undefined)
      .map((nat) => ({ nat, inside: lansBehind(nat, routers) }))
  }

  seenOn(lan: string): SeenSources {
    const around = this.#natsAround(lan)
    return this.#seen.getOrInsertComputed(around[0], () => this.#seenFrom(around))
  }

  /** Returns a router with a plain `nat:` that may translate the packets of a sender to a vLAN; undefined: none does. */
  plainNatBetween({ name, nics }: SpecEntity, lan: string): string | undefined {
    return this.#plainNats.find(({ nat, inside }) => {
      // If another router also leads outside, any packet may take the way through the NAT.
      const mayLeave = !inside.has(lan) || inside.has(nat.nat ?? '')
      return nat.name !== name && mayLeave && nics.some((nic) => inside.has(nic.lan))
    })?.nat.name
  }

  /** Returns whether routers connect a machine with a vLAN. */
  isConnected({ nics }: SpecEntity, lan: string): boolean {
    if (!this.#connected.has(lan)) {
      const lans = new Set([lan])
      // The iteration also visits the vLANs that it adds.
      for (const one of lans)
        for (const entity of entitiesOn(this.#spec.entities, one))
          if (entity.kind === 'router') for (const nic of entity.nics) lans.add(nic.lan)
      for (const one of lans) this.#connected.set(one, lans)
    }
    return nics.some((nic) => this.#connected.get(lan)?.has(nic.lan))
  }

  isOn(lan: string, name: string): boolean {
    return findByName(entitiesOn(this.#spec.entities, lan), name) !== undefined
  }

  #seenFrom(around: readonly SpecEntity[]): SeenSources {
    const rows = this.#spec.entities.flatMap((entity) =>
      entity.nics.flatMap((nic) => {
        const own = addressesOn(entity, nic)
        const nat = this.#natsAround(nic.lan).findLast((one) => !around.includes(one))
        if (nat === undefined) return own.map((address) => ({ entity, address }))
        // A NAT with a kind does not translate IPv6.
        const outside = nat.nics.filter(({ lan }) => lan === nat.nat).flatMap((one) => addressesOn(nat, one))
        const seen = [...own.filter(isIpv6), ...outside.filter((address) => !isIpv6(address))]
        return seen.map((address) => ({ entity, address }))
      })
    )
    const byEntity = Map.groupBy(rows, ({ entity }) => entity.name)
    const users = Array.from(
      Map.groupBy(rows, ({ address }) => address),
      ([address, all]) => {
        const behind = all.filter(({ entity }) => entity.natKind === undefined)
        return [address, (behind.length > 0 ? behind : all).map(({ entity }) => entity.name)] as const
      }
    )
    return {
      addressesOf: new Map(Array.from(byEntity, ([name, own]) => [name, own.map(({ address }) => address)])),
      usersOf: new Map(users)
    }
  }

  /** Returns the NATs with a kind behind which a vLAN lies, innermost first. */
  #natsAround(lan: string): SpecEntity[] {
    return realmsAround(this.#spec, lan).flatMap((name) => findByName(this.#spec.entities, name) ?? [])
  }
}

/** Returns the addresses of a machine on a vNIC, each in one spelling. */
export function addressesOn(entity: SpecEntity, { name, ips }: SpecNic): string[] {
  const all = [
    ...ips,
    ...selfAssigned(entity, name),
    ...selfAssigned(entity, 'lo'),
    ...(entity.anycast ?? [])
  ]
  return all.map(withoutPrefixLength).map((address) => {
    const number = isIpv6(address) ? parseIpv6(address) : null
    return number === null ? address : formatIpv6(number)
  })
}

/** Returns a NAT with a kind as an ordinary router, and any other without its outside. */
function upToPlainNats({ natKind, ...entity }: SpecEntity): SpecEntity {
  return natKind === undefined
    ? { ...entity, nics: entity.nics.filter(({ lan }) => lan !== entity.nat) }
    : entity
}

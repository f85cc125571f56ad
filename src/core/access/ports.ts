/** Decides which port of a private network may send from which addresses, and whose port it is. */
import type { HostId } from '../base/ids.ts'
import { withoutPrefixLength } from '../layout/addresses.ts'
import { ruleKeyOf } from '../networks/devices.ts'
import { isAttached } from '../layout/doors.ts'
import { exitsOf } from '../networks/exits.ts'
import { entitiesOn } from '../spec/lan-index.ts'
import type { Spec, SpecEntity } from '../spec/spec.ts'
import { permittedRoutes } from './routes.ts'

/** The port of a member, a device or a machine. */
export interface BoundPort {
  readonly entity: string
  readonly nic: string
  /** What rules bind to: it stays after a rename, and nobody else can take it. */
  readonly key: string
  /** The hosts on which the port can be. Those of a device are its portals. */
  readonly hosts: readonly HostId[]
  /** It sends from these addresses, and answers ARP and neighbour discovery for them. */
  readonly addresses: readonly string[]
  /** It also sends from these networks, except from addresses of the private network. */
  readonly routes: readonly string[]
  /** It also sends from public addresses, except from those of the private network. */
  readonly isExit: boolean
}

/** Returns the ports of a private network, each with the addresses from which it may send. */
export function boundPorts(spec: Spec): BoundPort[] {
  const lan = spec.lans[0]?.name ?? ''
  const exits = new Set(exitsOf(spec).map(({ name }) => name))
  return entitiesOn(spec.entities, lan).flatMap((entity) =>
    entity.nics
      .filter((nic) => nic.lan === lan)
      .map(({ name, ips }) => ({
        entity: entity.name,
        nic: name,
        key: keyOf(entity),
        hosts: entity.hosts,
        addresses: ips.map(withoutPrefixLength),
        routes: permittedRoutes(spec.access, entity),
        isExit: exits.has(entity.name)
      }))
  )
}

/** Returns the keys of the members, devices and machines of a private network, by their current names. */
export function currentKeys(spec: Spec): ReadonlyMap<string, string> {
  return new Map(boundPorts(spec).map(({ entity, key }) => [entity, key]))
}

export function subnetsOf({ lans: [lan] }: Spec): string[] {
  return [lan?.subnet, lan?.ipv6].filter((subnet) => subnet !== undefined)
}

/** A machine has no key of its own. Only the owner that added it can give its name to another one. */
function keyOf(entity: SpecEntity): string {
  if (entity.device !== undefined) return ruleKeyOf(entity.device)
  if (isAttached(entity)) return entity.hosts[0] ?? ''
  return `machine-${entity.name}${entity.by === undefined ? '' : `@${entity.by}`}`
}

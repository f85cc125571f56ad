/**
 * Names of cables and management addresses follow from the order of a lab's file. An edit must not change them for running
 * machines, which would then restart.
 */
import { findByName } from '#core/base/find-by-name.ts'
import { selfAssigned, withoutPrefixLength } from '#core/layout/addresses.ts'
import { noAddress, type Topology, type TopologyNic } from '#core/spec/spec.ts'
import type { ForeignLab } from '../foreign.ts'
import { NameAllocator } from '../name-allocator.ts'

/** Returns `next`, the topology of `lab`, with the names of cables and the chosen addresses that `running` has. */
export function withRunningNetwork(next: Topology, lab: ForeignLab, running: Topology): Topology {
  const chosen = new Set(
    lab.nodes.flatMap(({ commands }) => commands.flatMap((one) => one.chosenAddress ?? []))
  )
  const names = cableNames(next, running)
  const ipv4 = addressesOf(next, running, chosen, 'ip')
  const ipv6 = addressesOf(next, running, chosen, 'ipv6')
  return {
    ...next,
    lans: next.lans.map((lan) => ({ ...lan, name: names.get(lan.name) ?? lan.name })),
    entities: next.entities.map((entity) => ({
      ...entity,
      nics: entity.nics.map((nic) => ({
        ...nic,
        lan: names.get(nic.lan) ?? nic.lan,
        ...ipv4.get(nic),
        ...ipv6.get(nic)
      }))
    }))
  }
}

/** Returns the final name of each cable of `next`: that of the running cable with the same ends, or else a free one. */
function cableNames(next: Topology, running: Topology): Map<string, string> {
  const naming = new NameAllocator()
  for (const { name } of [...next.entities, ...next.lans.filter(({ cable }) => cable !== true)])
    naming.entityName(name, 'lan')
  const former = cablesByEnds(running)
  const keptFirst = [...cablesByEnds(next)].toSorted(
    ([a], [b]) => Number(former.has(b)) - Number(former.has(a))
  )
  return new Map(keptFirst.map(([ends, name]) => [name, naming.entityName(former.get(ends) ?? name, 'lan')]))
}

function cablesByEnds({ lans, entities }: Topology): Map<string, string> {
  const ends = new Map<string, string[]>(
    lans.filter(({ cable }) => cable === true).map(({ name }) => [name, []])
  )
  for (const { name, nics } of entities)
    for (const nic of nics) ends.get(nic.lan)?.push(`${name}:${nic.name}`)
  return new Map(Array.from(ends, ([name, own]) => [own.toSorted().join(), name]))
}

/** Returns the final address of each vNIC with a chosen one. New vNICs get the chosen addresses that remain. */
function addressesOf(
  next: Topology,
  running: Topology,
  chosen: ReadonlySet<string>,
  family: 'ip' | 'ipv6'
): Map<TopologyNic, Pick<TopologyNic, 'ip' | 'ipv6'>> {
  const subnetOf = ({ lans }: Topology, { lan }: TopologyNic): string | undefined =>
    findByName(lans, lan)?.[family === 'ip' ? 'subnet' : 'ipv6']
  const all = next.entities.flatMap((entity) =>
    entity.nics.map((nic) => ({ entity, nic, address: nic[family] ?? noAddress }))
  )
  const stated = new Set(
    all.flatMap(({ entity, nic, address }) =>
      chosen.has(address) ? [] : [address, ...selfAssigned(entity, nic.name).map(withoutPrefixLength)]
    )
  )
  const open = all.filter(({ address }) => chosen.has(address))
  const kept = new Map<TopologyNic, string>()
  for (const { entity, nic } of open) {
    const former = findByName(running.entities, entity.name)?.nics.find(({ name }) => name === nic.name)
    if (former === undefined || subnetOf(running, former) !== subnetOf(next, nic)) continue
    const address = former[family] ?? noAddress
    const isGateway = entity.run?.includes(`default via ${address} dev `) === true
    if (address !== noAddress && !stated.has(address) && !isGateway) kept.set(nic, address)
  }
  const taken = new Set(kept.values())
  const free = open.map(({ address }) => address).filter((address) => !taken.has(address))
  return new Map(open.map(({ nic }) => [nic, { [family]: kept.get(nic) ?? free.shift() }]))
}

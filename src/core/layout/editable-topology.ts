/** Converts the spec of a record back to a topology. Resolved unchanged, the topology gives the same spec. */
import { fromFields } from '../base/fields.ts'
import type { HostId } from '../base/ids.ts'
import { isMachine } from '../spec/drivers.ts'
import {
  byDhcp,
  defaultRestart,
  keepOf,
  noAddress,
  noGateway,
  type Spec,
  type SpecEntity,
  type SpecLan,
  type Topology,
  type TopologyEntity,
  type TopologyLan
} from '../spec/spec.ts'
import { mountOf } from '../spec/volumes.ts'
import { pickWords } from '../spec/word-types.ts'
import { isOutsideOf } from '../spec/realms.ts'
import { type EntityWords, entityWords, type LanWords, lanWords, violinWords } from '../spec/words.ts'
import { addressOf, withoutPrefixLength } from './addresses.ts'
import { isGuest, usesDhcp } from './doors.ts'

/** Returns the topology with all entities. `wordOf` returns the name or id by which a file refers to a host. */
export function topologyOfSpec(spec: Spec, wordOf: (host: HostId) => string = (host) => host): Topology {
  const usualRendezvous = spec.entities.find(({ multicast }) => multicast !== undefined)?.name
  const { rendezvous, ...words } = pickWords(violinWords, spec)
  return {
    name: spec.name,
    lans: spec.lans.map((lan) => topologyLan(spec, lan, wordOf)),
    entities: spec.entities.map((entity) => topologyEntity(spec, entity, wordOf)),
    ...(rendezvous === undefined || rendezvous === usualRendezvous ? {} : { rendezvous }),
    ...words
  }
}

/** Returns the topology as its owner writes it: without guests, and without `gateway:` for the only router of a vLAN. */
export function editableTopology(spec: Spec, wordOf: (host: HostId) => string): Topology {
  const topology = topologyOfSpec(spec, wordOf)
  const lans = topology.lans.map((lan) => {
    const { gateway, ...plain } = lan
    return gateway === noGateway || routersOn(spec, lan.name).length > 1 ? lan : plain
  })
  return { ...topology, lans, entities: topology.entities.filter((entity) => !isGuest(entity)) }
}

function topologyLan(spec: Spec, lan: SpecLan, wordOf: (host: HostId) => string): TopologyLan {
  const { name, services, hosts } = lan
  return fromFields<TopologyLan, LanWords>(
    {
      name,
      services,
      vswitch: hasUsualCandidates(spec, lan) ? [] : hosts.map(wordOf),
      gateway: gatewayOf(spec, name)
    },
    pickWords(lanWords, lan)
  )
}

/** Returns whether the candidates for the vSwitch are the hosts with a port on the vLAN, which no file has to name. */
export function hasUsualCandidates(spec: Spec, { name, hosts, hasWrittenOrder }: SpecLan): boolean {
  if (hasWrittenOrder === true) return false
  const usual = usualCandidates(spec, name)
  return usual.size === hosts.length && hosts.every((host) => usual.has(host))
}

/** Returns the hosts that may have a port on a vLAN. Those of guests count only if there are no others. */
export function usualCandidates({ entities }: Spec, name: string): ReadonlySet<HostId> {
  const onLan = entities.filter(({ nics }) => nics.some(({ lan }) => lan === name))
  const own = onLan.filter((entity) => !isGuest(entity))
  return new Set((own.length > 0 ? own : onLan).flatMap((entity) => entity.hosts))
}

/**
 * Returns the gateway that the routes of the vHosts show. Undefined: the vLAN has no router or no vHost.
 */
function gatewayOf(spec: Spec, lan: string): string | undefined {
  const { entities } = spec
  const onLan = entities.filter(({ nics }) => nics.some((nic) => nic.lan === lan))
  const routers = routersOn(spec, lan)
  const vhosts = onLan.filter((entity) => entity.kind === 'host' && isMachine(entity))
  const standard = vhosts.length > 0 ? routers[0]?.name : undefined
  if (routers.length === 0) return undefined
  // A vHost without an address has no default route, whatever the gateway.
  for (const { nics, routes } of vhosts.filter((one) => addressesOn(one, lan).length > 0)) {
    const hops = routes.filter(({ to }) => to === 'default').map(({ via }) => via)
    const leadsTo = (one: SpecEntity, name: string): boolean =>
      addressesOn(one, name).some((address) => hops.includes(address))
    const router = routers.find((one) => leadsTo(one, lan))
    if (router !== undefined) return router.name
    // A vHost uses the first of its vLANs that has a gateway.
    const earlier = nics.slice(
      0,
      nics.findIndex((nic) => nic.lan === lan)
    )
    if (!earlier.some((nic) => entities.some((one) => leadsTo(one, nic.lan)))) return noGateway
  }
  return standard
}

function routersOn({ entities }: Spec, lan: string): SpecEntity[] {
  return entities.filter(
    (one) => one.kind === 'router' && !isOutsideOf(one, lan) && one.nics.some((nic) => nic.lan === lan)
  )
}

function addressesOn({ nics }: SpecEntity, lan: string): string[] {
  return nics.filter((nic) => nic.lan === lan).flatMap(({ ips }) => ips.map(withoutPrefixLength))
}

function topologyEntity(
  { lans }: Spec,
  entity: SpecEntity,
  wordOf: (host: HostId) => string
): TopologyEntity {
  const { name, kind, driver, image, memoryMiB, hosts, pinned, restart, nics, run } = entity
  const [host] = hosts
  return fromFields<TopologyEntity, EntityWords>(
    {
      name,
      kind,
      driver,
      image: image.name,
      memoryMiB,
      limitsPrograms: entity.limitsPrograms,
      hasOnlyRoot: undefined,
      isMemoryStated: (driver === 'uml' && entity.container?.boot === 'init') || undefined,
      on: pinned && host !== undefined ? wordOf(host) : undefined,
      restart: restart === defaultRestart(pinned, entity.keptSince !== undefined) ? undefined : restart,
      keep: keepOf(entity),
      volumes: entity.volumes?.map(mountOf),
      binds: entity.binds,
      // `after`, `near` and `apart` are not stored.
      after: undefined,
      near: undefined,
      apart: undefined,
      nics: nics.map((nic) => {
        const lan = lans.find((one) => one.name === nic.lan)
        const addressIn = (network: string | undefined, inIpv6: boolean): string | undefined =>
          addressOf(nic, inIpv6) ?? (network !== undefined && isMachine(entity) ? noAddress : undefined)
        const ip = usesDhcp(entity, lans) ? byDhcp : addressIn(lan?.subnet, false)
        const ipv6 = addressIn(lan?.ipv6, true)
        return {
          name: nic.name,
          lan: nic.lan,
          ...(ip === undefined ? {} : { ip }),
          ...(ipv6 === undefined ? {} : { ipv6 }),
          ...(nic.link === undefined ? {} : { link: nic.link })
        }
      }),
      env: entity.env,
      files: entity.files,
      shared: entity.shared,
      run: run === '' ? undefined : run,
      container: entity.container,
      click: entity.click,
      jetway: entity.jetway,
      optional: undefined,
      device: entity.device,
      by: entity.by,
      imageHash: undefined,
      formerName: undefined,
      written: undefined
    },
    pickWords(entityWords, entity)
  )
}

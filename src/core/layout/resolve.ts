/**
 * Resolves a topology to the spec that the record contains: free addresses, default routes of vHosts, and the routes of
 * all routers to every vLAN. Pure; placement.ts has chosen the hosts.
 */
import { lansOf } from '../spec/lan-index.ts'
import type { Quality } from './placement/best-places.ts'
import { resolveCounts } from './counts.ts'
import { fromFields } from '../base/fields.ts'
import { findByName } from '../base/find-by-name.ts'
import { driverTraits, isMachine, isNamespace } from '../spec/drivers.ts'
import { assignAddresses } from './addresses.ts'
import { isDevice, isGuest } from './doors.ts'
import { offeredRoutes, withOfferedRoutes } from './networks.ts'
import { type Addressed, gatewayOf, routesOf } from './routes.ts'
import { distributeLans } from './threads.ts'
import { ViolinError } from '../base/errors.ts'
import type { HostId } from '../base/ids.ts'
import { type ImageHash, type ImageRef, kernelImageName, tinyImage } from '../spec/image.ts'
import { imageNameOf } from '../spec/image-reference.ts'
import {
  keptName,
  defaultRestart,
  type LanService,
  lanServices,
  nextVersion,
  type Spec,
  type SpecEntity,
  type SpecLan,
  survivesHost,
  type Topology,
  type TopologyEntity,
  type TopologyLan
} from '../spec/spec.ts'
import { type IdleVolumes, resolveVolumes } from './volumes.ts'
import { withNewNames } from './new-names.ts'
import { specLimits } from '../spec/limits.ts'
import { pickWords } from '../spec/word-types.ts'
import {
  type EntityWords,
  entityWords,
  type LanWords,
  lanWords,
  type RestartPolicy,
  type ViolinWords,
  violinWords
} from '../spec/words.ts'

export interface EntityPlace {
  readonly hosts: readonly HostId[]
  readonly pinned: boolean
  /** The entity is on an unreachable host, which applies the change when it is reachable again. */
  readonly away: boolean
  /** It is new on an unchosen host. */
  readonly isLastResort?: true
  /** The host that runs it no longer suits it, and may refuse it. */
  readonly isUnfit?: true
  readonly why: string
}

/** Ordered hosts of every entity and vLAN, by name. */
export interface Placement {
  readonly entities: ReadonlyMap<string, EntityPlace>
  readonly lans: ReadonlyMap<string, { readonly hosts: readonly HostId[]; readonly why: string }>
  /** Cost of the places of new entities, and of the best possible ones; absent: there are no such entities. */
  readonly quality?: Quality
}

/**
 * Resolves a topology. A vNIC keeps its address from `previous`, so that a new machine changes no addresses. Names are
 * unique, as topology/ has checked. Throws ViolinError `topology-invalid` if a subnet is full or invalid, an address is
 * outside of it or used twice, or a vNIC is on no vLAN; `image-missing` for an image that `images` does not have.
 */
export function resolveTopology(
  requested: Topology,
  placement: Placement,
  previous: Spec | null,
  images: ReadonlyMap<string, ImageHash> = new Map(),
  idle: IdleVolumes = new Map()
): Spec {
  const topology = { ...requested, entities: requested.entities.map((entity) => withDoor(entity, previous)) }
  const addressed = addressedEntities(topology, withNewNames(previous, topology))
  const lans = resolveLans(topology, placement, previous, addressed)
  const volumes = resolveVolumes(topology, previous, idle)
  const entities = addressed.map(({ entity, nics }) => {
    const place = placement.entities.get(entity.name)
    const former = findByName(previous?.entities ?? [], entity.name)
    const { routes, computesRoutes } = routesOf(entity, nics, topology, addressed)
    return fromFields<SpecEntity, EntityWords>(
      {
        name: entity.name,
        kind: entity.kind,
        driver: entity.driver,
        image: imageOf(entity, previous, images),
        memoryMiB: entity.memoryMiB,
        limitsPrograms: entity.limitsPrograms,
        nics,
        routes,
        computesRoutes,
        env: entity.env,
        files: entity.files,
        run: entity.run ?? '',
        shared: entity.shared,
        fileSets: undefined,
        hasArchives: undefined,
        hosts: portalsOf(entity, previous) ?? place?.hosts ?? [],
        pinned: place?.pinned ?? false,
        restart: restartOf(entity, place?.pinned === true),
        ...keptFilesOf(entity, topology, previous),
        volumes: volumes.get(entity.name),
        binds: bindsOf(entity),
        rollback: rollbackOf(entity, previous),
        generation: former?.generation ?? 0,
        starts: former?.starts,
        container: entity.container,
        click: entity.click,
        jetway: entity.jetway && { ...entity.jetway, enabled: entity.jetway.enabled === true },
        exit: isGuest(entity) ? former?.exit : undefined,
        device: entity.device,
        by: entity.by,
        stopped: undefined,
        waitsFor: undefined,
        unknown: undefined
      },
      pickWords(entityWords, entity)
    )
  })
  const offers = previous?.offers?.filter(({ lan }) => lans.some(({ name }) => name === lan)) ?? []
  return fromFields<Spec, ViolinWords>(
    {
      name: topology.name,
      lans,
      entities: entities.map((entity) => withFormerOffers(entity, previous)),
      offers: offers.length === 0 ? undefined : offers,
      checkpoints: previous?.checkpoints,
      unknown: undefined
    },
    resolveWords(topology, previous)
  )
}

function resolveWords(topology: Topology, previous: Spec | null): ViolinWords {
  const rendezvous =
    topology.rendezvous ?? topology.entities.find(({ multicast }) => multicast !== undefined)?.name
  return {
    ...pickWords(violinWords, topology),
    ...resolveCounts(topology, previous),
    ...(rendezvous === undefined ? {} : { rendezvous })
  }
}

/** A failure would only repeat on another host with the same kept files, so such a machine moves only if its host is lost. */
function restartOf(entity: TopologyEntity, isPinned: boolean): RestartPolicy {
  if (survivesHost(entity)) return 'on-failure'
  return entity.restart ?? defaultRestart(isPinned, entity.keep !== undefined)
}

/** Returns the portals of a device, which no topology contains; undefined: the entity is none. */
function portalsOf(entity: TopologyEntity, previous: Spec | null): readonly HostId[] | undefined {
  return isDevice(entity) ? findByName(previous?.entities ?? [], entity.name)?.hosts : undefined
}

/** Returns a member with the routes that it offers, which no topology contains. */
function withFormerOffers(entity: SpecEntity, previous: Spec | null): SpecEntity {
  const former = isGuest(entity) ? findByName(previous?.entities ?? [], entity.name) : undefined
  const offered = former === undefined ? [] : offeredRoutes(former)
  return offered.length === 0 ? entity : withOfferedRoutes(entity, offered)
}

function resolveLans(
  topology: Topology,
  placement: Placement,
  previous: Spec | null,
  addressed: readonly Addressed[]
): SpecLan[] {
  const threads = distributeLans(topology, previous)
  const networkLan = topology.admit === undefined ? undefined : topology.lans[0]
  return topology.lans.map((lan) =>
    fromFields<SpecLan, LanWords>(
      {
        name: lan.name,
        thread: threads.get(lan.name),
        services: lan.services === undefined ? undefined : settleServices(lan, addressed),
        hosts: placement.lans.get(lan.name)?.hosts ?? [],
        hasWrittenOrder: lan === networkLan && lan.vswitch.length > 0 ? true : undefined,
        unknown: undefined
      },
      pickWords(lanWords, lan)
    )
  )
}

/** Returns the files that an entity keeps: those that it has, or new ones. Throws ViolinError `topology-invalid`. */
function keptFilesOf(
  { name, formerName = name, keep, volumes, driver, users, restart, snapshotSeconds }: TopologyEntity,
  { entities }: Topology,
  previous: Spec | null
): { readonly [Field in 'keptSince' | 'keptOn' | 'keptAs' | 'keptUntilChange']: SpecEntity[Field] } {
  const none = { keptSince: undefined, keptOn: undefined, keptAs: undefined, keptUntilChange: undefined }
  if (keep === undefined && volumes === undefined) return none
  if (
    keep === undefined ||
    !isMachine({ driver }) ||
    (restart === 'failover' && snapshotSeconds === undefined)
  )
    throw new ViolinError(
      'topology-invalid',
      `${name} cannot keep its files`,
      'use `keep:` and volumes only for machines that have `snapshot:` or do not fail over'
    )
  const former =
    findByName(previous?.entities ?? [], name) ?? findByName(previous?.entities ?? [], formerName)
  if (former?.keptSince === undefined) return { ...none, keptSince: nextVersion }
  const keptUntilChange = keep === 'until-change' ? former.keptUntilChange : undefined
  // Otherwise these changes give it a fresh root (plan/fresh-roots.ts).
  const isBound = keptUntilChange === undefined || former.name !== name
  if (isBound && former.driver !== driver)
    throw new ViolinError(
      'topology-invalid',
      `the files that ${name} keeps need \`driver: ${former.driver}\``,
      'leave its driver as it is, or run `violin up FILE` once with `keep: false`, which moves them to the trash'
    )
  // Without the ids of their owners, not even root could open them.
  if (isBound && former.users === true && users !== true)
    throw new ViolinError(
      'topology-invalid',
      `the files that ${name} keeps need \`users: true\``,
      'leave that word, or run `violin up FILE` once with `keep: false`, which moves them to the trash'
    )
  const { keptSince, keptOn, keptAs } = former
  if (former.name === name) return { keptSince, keptOn, keptAs, keptUntilChange }
  const rival = entities.find((one) => one.name !== name && [one.name, one.formerName].includes(former.name))
  if (rival !== undefined)
    throw new ViolinError(
      'topology-invalid',
      `${name} and ${rival.name} both need the files of ${former.name}`,
      `omit the former name of ${name}`
    )
  const names = [...(keptAs ?? []), keptName(former.name, keptSince)]
  return { keptSince: nextVersion, keptOn, keptAs: names.slice(-specLimits.formerNames), keptUntilChange }
}

/** Throws ViolinError `topology-invalid`. */
function bindsOf(entity: TopologyEntity): SpecEntity['binds'] {
  const { name, binds, on } = entity
  if (binds === undefined || (isNamespace(entity) && on !== undefined)) return binds
  throw new ViolinError(
    'topology-invalid',
    `${name} cannot mount a folder of its host`,
    'give it `driver: netns` and `on:`, or use `shared:` for a copy of the folder'
  )
}

/** Returns the last rollback of an entity. A change of `keep:` gives up the files that it has prepared. */
function rollbackOf({ name, keep }: TopologyEntity, previous: Spec | null): string | undefined {
  const former = findByName(previous?.entities ?? [], name)
  return (former?.keptSince !== undefined) === (keep !== undefined) ? former?.rollback : undefined
}

function imageOf(
  entity: TopologyEntity,
  previous: Spec | null,
  images: ReadonlyMap<string, ImageHash>
): ImageRef {
  const { name, image } = entity
  // A guest uses the image of its own host, even if this host has another image with the same name.
  const formerEntity = isGuest(entity) ? findByName(previous?.entities ?? [], name) : undefined
  if (formerEntity !== undefined) return formerEntity.image
  if (image === tinyImage.name) return tinyImage
  if (image === kernelImageName)
    throw new ViolinError(
      'refused',
      `${name} cannot run the image ${image}, which is only the kernel of virtual machines`,
      'choose another image'
    )
  const hash = entity.imageHash ?? images.get(image)
  if (hash !== undefined) return { name: imageNameOf(image), hash }
  throw new ViolinError(
    'image-missing',
    `${name} uses the image ${image}, which this host does not have`,
    image === 'router' ? 'build it: violin image build router' : `download it: violin image pull ${image}`
  )
}

/**
 * Returns the name of a vLAN whose IPv6 a machine cannot use: the IPv6 module of Debian's UML kernel is too large for
 * `tiny`. Such a machine fails during its boot, so every way to create one must check this.
 */
export function lanWithoutIpv6(
  { driver, image, nics }: Pick<TopologyEntity, 'driver' | 'image' | 'nics'>,
  lans: readonly Pick<TopologyLan, 'name' | 'ipv6'>[]
): string | undefined {
  if (!driverTraits[driver].loadsIpv6FromImage || image !== tinyImage.name) return undefined
  return lansOf(lans, { nics }).find(({ ipv6 }) => ipv6 !== undefined)?.name
}

/** Assigns addresses to all vNICs. Throws ViolinError `topology-invalid`. */
export function addressedEntities(topology: Topology, previous: Spec | null): Addressed[] {
  for (const entity of topology.entities) {
    const { maxNics = Infinity } = driverTraits[entity.driver]
    if (entity.nics.length > maxNics)
      throw new ViolinError(
        'topology-invalid',
        `${entity.name} would have ${entity.nics.length} vNICs, but the driver ${entity.driver} supports ${maxNics}`,
        'set `driver: netns` in the file, or remove some'
      )
    const lan = lanWithoutIpv6(entity, topology.lans)
    if (lan !== undefined)
      throw new ViolinError(
        'topology-invalid',
        `${entity.name} runs the image ${tinyImage.name}, which does not support the IPv6 of ${lan}`,
        'set `image: router` or `driver: netns` in the file, and run `violin up FILE`'
      )
  }
  const addresses = assignAddresses(topology, previous)
  return topology.entities.map((entity) => ({
    entity,
    nics: entity.nics.map(({ name, lan, link }) => ({
      name,
      lan,
      ips: addresses.get(`${entity.name}:${name}`) ?? [],
      ...(link === undefined ? {} : { link })
    }))
  }))
}

/**
 * Without `enabled` in the file, an existing jetway stays open or closed. A new one is closed, unless it only publishes
 * ports.
 */
function withDoor(entity: TopologyEntity, previous: Spec | null): TopologyEntity {
  if (entity.jetway === undefined) return entity
  const before = findByName(previous?.entities ?? [], entity.name)?.jetway
  return {
    ...entity,
    jetway: {
      ...entity.jetway,
      enabled: entity.jetway.enabled ?? before?.enabled ?? entity.jetway.mode === 'ports'
    }
  }
}

/** Assigns services without a named entity to the router. */
function settleServices(
  lan: TopologyLan,
  addressed: readonly Addressed[]
): Readonly<Partial<Record<LanService, string>>> {
  const router = gatewayOf(lan, addressed)?.entity.name
  return Object.fromEntries(
    lanServices.flatMap((service) => {
      const by = lan.services?.[service]
      const provider = by === '' ? router : by
      return provider === undefined ? [] : [[service, provider]]
    })
  )
}

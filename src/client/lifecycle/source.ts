/** Turns a topology file or a lab into the request for `plan` and `apply`. */
import type { Service } from '#api/contract.ts'
import type { Plan, Progress } from '#api/results.ts'
import { onHost } from '#core/layout/placement/whole.ts'
import type { Topology } from '#core/spec/spec.ts'
import type { ForeignLab } from '#importer/foreign.ts'
import type { Host } from '../base/host.ts'
import { buildImages, importLocalImages } from '../input/compose/build.ts'
import { type ExecPlaces, withExecPlaces } from '../input/import-notes.ts'
import { findImages, getBuiltImage, pullImages, type PullPolicy } from '../input/lab-images.ts'
import { chooseMounts } from '../input/lab-mounts.ts'
import { pullImage } from '../input/pull-container.ts'
import { type InlineTopology, type ReadOptions, readTopology } from '../input/topology-file.ts'
import type { ConfirmOutside } from '../input/used-files.ts'
import { withInventory } from '../lab-folder/inventory.ts'
import { withRunningLab } from '../lab-folder/running-lab.ts'
import type { Lifecycle } from './lifecycle.ts'
import { assertHostsExist, untilHostsStart } from './named-hosts.ts'
import { isService } from '#core/spec/service-words.ts'

const applyTimeoutMs = 120_000

export type PlanRequest = Parameters<Service['plan']>[0]
export type Source = string | InlineTopology | undefined

export interface SourceOptions extends ReadOptions {
  /** Runs all machines on this host. */
  readonly local?: boolean | undefined
  readonly update?: boolean | undefined
  /** Called each time before the daemon is needed. A mistake in the file is reported before that. */
  readonly setUp?: (() => Promise<void>) | undefined
  /** Called with each topology before the daemon gets it. */
  readonly awaitHosts?: (topology: Topology) => Promise<void>
}

export interface ApplySourceOptions extends SourceOptions {
  readonly confirmOutside: ConfirmOutside
  readonly pull: PullPolicy
  readonly json?: boolean
  /** Longest wait for the hosts that the topology names. */
  readonly timeoutMs: number | undefined
  /** Shows the progress of that wait. */
  readonly follow: (rows: AsyncIterable<Progress>) => Promise<void>
}

export interface PreparedApply {
  readonly request: PlanRequest
  /** Without `timeoutMs`, jobs and health checks get the time that they need. */
  apply(lifecycle: Lifecycle, wait: boolean, timeoutMs: number | undefined): Promise<AsyncIterable<Progress>>
}

/** Throws ViolinError. */
export async function readRequest(
  service: Service,
  source: Source,
  {
    local,
    update,
    setUp = () => Promise.resolve(),
    getImages = findImages(service),
    awaitHosts,
    ...options
  }: SourceOptions
): Promise<PlanRequest> {
  const place = async (next: Topology): Promise<Topology> => {
    if (local === true) return onHost(next, (await service.about({})).id)
    await awaitHosts?.(next)
    return next
  }
  const request = async (next: Topology): Promise<PlanRequest> => ({
    topology: await place(next),
    ...(update === true ? { update } : {})
  })
  const plan = async (next: Topology): Promise<Plan> => service.plan(await request(next))
  const topology = await readTopology(
    source,
    { images: () => setUp().then(() => service.images({})) },
    {
      ...options,
      hasInputs: true,
      mountsBinds: true,
      checkTopology: local === true ? undefined : (next) => assertHostsExist(service, next),
      daemon: () => setUp().then(() => service),
      getImages: (images) => setUp().then(() => getImages(images)),
      mountLab: (lab, notes) => setUp().then(() => chooseMounts(service, lab, local === true, notes)),
      followLab: (next, lab) => setUp().then(() => withRunningLab(service, next, lab, plan)),
      countRestarts: async (next) => {
        // The image `router` needs more memory than `tiny`, which may not fit.
        const hasRouterImage = next.entities.some(({ image }) => image === 'router')
        if (!hasRouterImage && !(await service.list({})).some(({ name }) => name === next.name)) return 0
        const { steps } = await plan(next)
        return update === true ? 0 : steps.filter(({ kind }) => kind === 'restart').length
      }
    }
  )
  await setUp()
  return request(topology)
}

/** Reads a source, gets its images and issues its certificates. Throws ViolinError. */
export async function prepareApply(
  host: Host,
  source: Source,
  { pull, json = false, timeoutMs: hostsTimeoutMs = applyTimeoutMs, follow, ...options }: ApplySourceOptions
): Promise<PreparedApply> {
  let imported: { readonly places: ExecPlaces; readonly lab: ForeignLab } | undefined
  const request = await readRequest(host.service, source, {
    ...imageSources(host, pull, json),
    copiesLab: host.isTemporary,
    hostFolder: host.dir,
    prepareImages: async (builds, others) => {
      await buildImages(host, builds, json)
      await importLocalImages(host, others)
    },
    awaitHosts: (topology) => follow(untilHostsStart(host.service, topology, hostsTimeoutMs)),
    ...options,
    onLab: (places, lab) => void (imported = { places, lab }),
    issuesCertificates: true
  })
  return {
    request,
    apply: async (lifecycle, wait, timeoutMs) => {
      const outlastsServices = timeoutMs === undefined && request.topology.entities.some(isService)
      const limit = { timeoutMs: timeoutMs ?? applyTimeoutMs, ...(outlastsServices && { outlastsServices }) }
      const rows = await lifecycle.apply({ ...request, wait, ...limit })
      return imported === undefined
        ? rows
        : withInventory(withExecPlaces(rows, imported.places), host.service, request.topology, imported.lab)
    }
  }
}

/** Returns how `readTopology` gets missing images. Downloads show their progress. */
export function imageSources(host: Host, pull: PullPolicy, json: boolean): ReadOptions {
  const buildImage = (image: string): Promise<void> => getBuiltImage(host, image)
  if (pull === 'never') return { buildImage, getImages: findImages(host.service) }
  return {
    buildImage,
    getImages: pullImages(host),
    async pullImage(image) {
      await pullImage(host, image, { json })
    }
  }
}

/** Describes the other VIOLIN of the same name that a lab would replace; null: none. */
export async function findOtherLab(
  service: Service,
  request: PlanRequest
): Promise<{ readonly text: string; readonly plan: Plan } | null> {
  const { name, labFolder } = request.topology
  if (labFolder === undefined || !(await service.list({})).some((row) => row.name === name)) return null
  const plan = await service.plan(request)
  const text = describeClash(plan)
  return text === null ? null : { text, plan }
}

export function describeClash({ name, replacesLab, replacesViolin }: Plan): string | null {
  if (replacesLab !== undefined) return `${name} is the lab of ${replacesLab}`
  return replacesViolin === true ? `${name} is another VIOLIN of the same name` : null
}

/**
 * Connects the folders of one host's control plane: decisions, views and changes. The daemon uses it with real slices,
 * and tests use it with simulated slices. Each folder's `create` gets the basic objects, and by name what it needs of the
 * folders before it. It returns one object, with its methods of the local API in `api`.
 */
import type { ImageHash } from '#core/spec/image.ts'
import type { ImageStore } from '#images/store.ts'
import type { Doors } from './doors/doors.ts'
import { createImages, type HostImages } from './images/create.ts'
import { createMembership, type Membership } from './membership/create.ts'
import { createMoving, type DepartureCallbacks, type Moving } from './moves/create.ts'
import type { Basics } from './peers/host-parts.ts'
import { Loads } from './peers/loads.ts'
import { createRuntime, type Runtime } from './runtime/create.ts'
import { createRights, type Rights } from './share/create.ts'
import { createStatus, type Status } from './status/create.ts'
import type { PathRates } from './trunks/path-rates.ts'
import { createEditing, type Editing } from './violins/create.ts'

interface Needs extends DepartureCallbacks {
  readonly basics: Basics
  readonly doors: Doors
  readonly pathRates: PathRates
  readonly imageStore: ImageStore
  /** The host belongs to one test. */
  readonly isTemporary?: boolean | undefined
}

export interface ControlPlane {
  readonly basics: Basics
  readonly loads: Loads
  readonly membership: Membership
  readonly hostImages: HostImages
  readonly runtime: Runtime
  readonly status: Status
  readonly editing: Editing
  readonly rights: Rights
  readonly moving: Moving
}

/** Creates the control plane; `cleanup` closes it. */
export function createControlPlane(needs: Needs, cleanup: AsyncDisposableStack): ControlPlane {
  const { basics, doors, pathRates, imageStore, isTemporary = false, onLeft, shutdown } = needs
  const { host, records, mesh, peers, settings } = basics
  const loads = new Loads(host, records, mesh, () => settings.limits, peers.coordinates)

  const membership = createMembership(basics)
  const { admittedHosts, revocations } = membership

  const savedWith = (image: ImageHash): Promise<string[]> => runtime.checkpoints.savedWith(image)
  const hostImages = createImages({ ...basics, imageStore, savedWith }, cleanup)
  const { images } = hostImages

  const runtime: Runtime = createRuntime({ ...basics, doors, images, isTemporary }, cleanup)
  const { reconciler, isLost, handoffs, keptFiles, sentFiles, trashRequests, checkpointSteps } = runtime

  const status = createStatus({ ...basics, pathRates, loads, admittedHosts, images, reconciler }, cleanup)
  const { violins, statuses, waiting, pointers } = status

  const editing = createEditing(
    {
      ...basics,
      doors,
      loads,
      images,
      reconciler,
      isLost,
      keptFiles,
      storedVolumes: runtime.storedVolumes,
      binds: runtime.binds,
      logs: runtime.logs,
      renewals: runtime.renewals,
      trashForecast: runtime.trashForecast,
      trashRequests,
      violins,
      statuses,
      waiting,
      pointers
    },
    cleanup
  )
  const { changes, topologies, trash, dryRuns } = editing

  const rights = createRights({ ...basics, revocations, reconciler, violins, changes, dryRuns }, cleanup)
  const moving = createMoving({
    ...basics,
    loads,
    images,
    reconciler,
    handoffs,
    isLost,
    sentFiles,
    checkpointSteps,
    violins,
    statuses,
    waiting,
    changes,
    topologies,
    trash,
    dryRuns,
    onLeft,
    shutdown
  })
  return { basics, loads, membership, hostImages, runtime, status, editing, rights, moving }
}

/** Creates the parts that carry out the changes of an owner. */
import type { HostId } from '#core/base/ids.ts'
import type { Limits } from '#core/layout/limits.ts'
import type { Mesh } from '#mesh/contract.ts'
import type { Store } from '#store/contract.ts'
import type { Doors } from './doors/doors.ts'
import type { Images } from './images/images.ts'
import type { EventLog } from './events/event-log.ts'
import type { Host } from './peers/host.ts'
import type { Loads } from './peers/loads.ts'
import type { RoundTrips } from './peers/round-trips.ts'
import type { Peers } from './peers/peers.ts'
import type { Records } from './records/records.ts'
import type { Handoffs } from './runtime/handoff.ts'
import type { CheckpointSteps } from './files/checkpoints/steps.ts'
import type { Files } from './files/create.ts'
import { Checkpoints } from './moves/checkpoints.ts'
import { ViolinEditor } from './violins/editor.ts'
import { EntityChanges } from './violins/entity-changes.ts'
import { Jetways } from './violins/jetways.ts'
import { KernelChecks } from './violins/kernel-checks.ts'
import { Leftovers } from './share/leftovers.ts'
import { Moves } from './moves/moves.ts'
import { OrderedStarts } from './violins/ordered-starts.ts'
import { SharedCopies } from './share/shared-copies.ts'
import { Sharing } from './share/sharing.ts'
import type { Slices } from './slices/slices.ts'
import type { Status } from './status/create.ts'
import { Topologies } from './violins/topologies.ts'
import { TrashCommands } from './violins/trash-commands.ts'

interface Needs extends Pick<Files, 'keptFiles' | 'trashRequests'> {
  readonly host: Host
  readonly records: Records
  readonly store: Store
  readonly slices: Slices
  readonly doors: Doors
  readonly peers: Peers
  readonly loads: Loads
  readonly roundTrips: RoundTrips
  readonly images: Images
  readonly handoffs: Handoffs
  readonly checkpointSteps: CheckpointSteps
  readonly eventLog: EventLog
  readonly mesh: Mesh
  readonly limits: () => Limits
  readonly isLost: (host: HostId) => boolean
}

export interface Editing {
  readonly changes: ViolinEditor
  readonly topologies: Topologies
  readonly moves: Moves
  readonly jetways: Jetways
  readonly entityChanges: EntityChanges
  readonly sharing: Sharing
  readonly leftovers: Leftovers
  readonly checkpoints: Checkpoints
  readonly trash: TrashCommands
}

/** Creates the parts; `cleanup` closes them. */
export function createEditing(
  needs: Needs,
  { statuses, violins, waiting }: Status,
  cleanup: AsyncDisposableStack
): Editing {
  const { host, records, peers, loads, images, handoffs, eventLog } = needs
  const changes = new ViolinEditor({ ...needs, violins })
  const kernels = new KernelChecks(needs)
  cleanup.adopt(new OrderedStarts({ self: host.identity.id, records, statuses, changes, eventLog }), (one) =>
    one.close()
  )
  const copies = cleanup.adopt(new SharedCopies({ ...needs, violins, changes }), (one) => one.close())
  const leftovers = new Leftovers({ ...needs, violins, changes })
  const entityChanges = new EntityChanges({ images, peers, violins, changes, statuses, waiting })
  return {
    changes,
    topologies: new Topologies({ ...needs, violins, statuses, waiting, kernels }, changes),
    leftovers,
    sharing: new Sharing({ ...needs, violins, changes, copies, leftovers }),
    moves: new Moves({ records, peers, violins, changes, statuses, loads, handoffs, images }),
    checkpoints: new Checkpoints({
      ...needs,
      self: host.identity.id,
      violins,
      changes,
      statuses,
      waiting,
      specOf: (violin) => images.topologyFiles.specOf(violin)
    }),
    jetways: new Jetways({ changes, statuses, peers }),
    entityChanges,
    trash: new TrashCommands({ ...needs, self: host.identity.id, violins, changes, entityChanges })
  }
}

/** Creates the parts that move machines and vSwitches to other hosts, and VIOLINs back to a checkpoint. */
import type { Service } from '#api/contract.ts'
import type { Images } from '../images/images.ts'
import type { HostParts } from '../peers/host-parts.ts'
import type { Loads } from '../peers/loads.ts'
import type { Runtime } from '../runtime/create.ts'
import type { Status } from '../status/create.ts'
import type { Editing } from '../violins/create.ts'
import { Adaptations } from './adaptations.ts'
import { Checkpoints } from './checkpoints.ts'
import { Departure, type DepartureParts } from './departure.ts'
import { Moves } from './moves.ts'

export type DepartureCallbacks = Pick<DepartureParts, 'onLeft' | 'shutdown'>

interface Needs
  extends
    HostParts<'host' | 'records' | 'mesh' | 'peers' | 'slices' | 'settings' | 'eventLog'>,
    Pick<Runtime, 'reconciler' | 'handoffs' | 'sentFiles' | 'checkpointSteps' | 'isLost'>,
    Pick<Status, 'violins' | 'statuses' | 'waiting'>,
    Pick<Editing, 'changes' | 'topologies' | 'trash' | 'dryRuns'>,
    DepartureCallbacks {
  readonly images: Images
  readonly loads: Loads
}

export interface Moving {
  readonly moves: Moves
  readonly departure: Departure
  readonly adaptations: Adaptations
  readonly api: Pick<
    Service,
    'move' | 'migrate' | 'drain' | 'checkpoint' | 'checkpoints' | 'deleteCheckpoint' | 'rollback'
  >
}

export function createMoving(needs: Needs): Moving {
  const { host, images, trash } = needs
  const self = host.identity.id
  const moves = new Moves(needs)
  const departure = new Departure(needs)
  const checkpoints = new Checkpoints({
    ...needs,
    self,
    specOf: (violin) => images.topologyFiles.specOf(violin)
  })
  return {
    moves,
    departure,
    adaptations: new Adaptations({ ...needs, self, moves }),
    api: {
      move: (request) => trash.reporting(request.violin, moves.moveEntity(request)),
      migrate: ({ violin, lan, to }) => moves.placeVswitch(violin, lan, to),
      drain: ({ off, timeoutMs, discard }) =>
        off ? departure.undrain() : trash.reportingHere(departure.drain(timeoutMs, discard)),
      checkpoint: (request) => trash.reporting(request.violin, checkpoints.save(request)),
      checkpoints: ({ violin }) => Promise.resolve(checkpoints.list(violin)),
      deleteCheckpoint: (request) => trash.reporting(request.violin, checkpoints.delete(request)),
      rollback: (request) => trash.reporting(request.violin, checkpoints.rollBack(request))
    }
  }
}

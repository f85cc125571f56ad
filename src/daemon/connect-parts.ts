/**
 * Creates the parts of a daemon for an open host and its mesh, and connects them. No requests are served before `serve`
 * in daemon.ts.
 */
import { join } from 'node:path'
import type { Mesh } from '#mesh/contract.ts'
import { createProbing, type Probing } from './checks/create.ts'
import { createTeaching, type Teaching } from './classes/create.ts'
import { type ControlPlane, createControlPlane } from './control-plane.ts'
import type { Portals } from './devices/portals.ts'
import { Doors } from './doors/doors.ts'
import { createEntrances, type Entrances } from './entrances.ts'
import { portRanges } from './local/ports.ts'
import type { DepartureCallbacks } from './moves/create.ts'
import { Reachability } from './nat/reachability.ts'
import { MulticastGroups } from './networks/multicast-groups.ts'
import type { OpenHost } from './open-host.ts'
import { HolderConnections } from './peers/holder-connections.ts'
import type { Basics } from './peers/host-parts.ts'
import { Peers } from './peers/peers.ts'
import { createRecovery, type HostRecovery } from './recovery/create.ts'
import { ControlGroups } from './slices/control-groups.ts'
import { Slices, type SlicesOptions } from './slices/slices.ts'
import { createTrunks } from './trunks/create.ts'
import { PathRates } from './trunks/path-rates.ts'

export interface DaemonParts {
  readonly doors: Doors
  readonly plane: ControlPlane
  readonly entrances: Entrances
  readonly teaching: Teaching
  readonly probing: Probing
  readonly recovery: HostRecovery
  readonly reachability: Reachability
}

/** Creates and connects the parts; `cleanup` closes them. */
export function connectParts(
  open: OpenHost,
  mesh: Mesh,
  options: DepartureCallbacks & { readonly isTemporary: boolean | undefined },
  cleanup: AsyncDisposableStack
): DaemonParts {
  const { dir, host, records, store, settings, imageStore, programs, eventLog, log } = open
  const { identity } = host
  const doors: Doors = openDoors(open, () => entrances.devices.portals)
  const slices = openSlices(open, doors, (event) => {
    if (event.kind === 'died') reconciler.handleSliceEnd(event.violin, event.reason)
    else if (event.kind === 'adopted') reconciler.adoptLate(event.violin, event.status)
    else if (event.kind === 'silence') reconciler.violins.setSilence(event.violin, event.evidence)
    else if (event.event.kind === 'trunk-wanted') trunks.want(event.violin, event.event.peer)
    else if (event.event.kind === 'groups-changed') groups.update(event.violin)
    else if (event.event.kind === 'datagram')
      trunks.streams.receive(event.violin, event.event.peer, event.event.datagram)
    else {
      const { violin, event: sliceEvent } = event
      if (sliceEvent.kind === 'trunk') trunks.pathChanged(violin, sliceEvent.peer, sliceEvent.direct)
      if (sliceEvent.kind === 'trunk' && sliceEvent.up) pathRates.pathFound()
      reconciler.handleSliceEvent(violin, sliceEvent)
    }
  })
  cleanup.adopt(slices, (one) => one.close())
  cleanup.defer(() => doors.close())
  const groups = new MulticastGroups({ self: identity.id, records, slices, doors, log })
  cleanup.defer(() => groups.close())
  const pathRates = cleanup.adopt(new PathRates(slices, () => records.isQuiet), (one) => one.close())
  const peers = cleanup.adopt(new Peers({ host, records, store, mesh, eventLog, log }), (one) => one.close())
  const basics: Basics = { dir, host, records, store, mesh, peers, slices, settings, eventLog, log }

  const plane = createControlPlane({ basics, doors, pathRates, imageStore, ...options }, cleanup)
  const { reconciler } = plane.runtime
  const { violins } = plane.status
  const { changes, topologies, sessions } = plane.editing
  const trunks = createTrunks({ identity, records, slices, mesh, peers, settings, programs, log }, cleanup)
  cleanup.adopt(new HolderConnections({ self: identity.id, records, peers, log }), (one) => one.close())
  const entrances = createEntrances(plane, doors, cleanup)
  const teaching = createTeaching(
    { dir, log, discard: (folder, name) => plane.runtime.trash.putClass(folder, name) },
    cleanup
  )
  const probing = createProbing({ host, records, peers, violins, topologies, sessions })
  const recovery = createRecovery({
    ...basics,
    violins,
    changes,
    departure: plane.moving.departure,
    networks: entrances.hostNetworks.networks,
    memberships: entrances.hostNetworks.memberships,
    classes: teaching.classes
  })
  const reachability = new Reachability({ mesh, peers, ip: identity.ports.ip })
  return { doors, plane, entrances, teaching, probing, recovery, reachability }
}

function openDoors(
  { dir, host, records, store, settings, eventLog }: OpenHost,
  portals: () => Portals
): Doors {
  return new Doors({
    store,
    self: host.identity.id,
    folder: dir,
    ownPorts: portRanges(host.identity),
    records,
    limits: () => settings.limits,
    isRevoked: () => records.set.isRevoked(host.chain),
    portals,
    eventLog
  })
}

function openSlices(
  { dir, host, records, settings, imageStore, programs, generation, log }: OpenHost,
  doors: Doors,
  onEvent: SlicesOptions['onEvent']
): Slices {
  const self = host.identity.id
  const slices: Slices = new Slices({
    folder: join(dir, 'slices'),
    kept: join(dir, 'kept'),
    logs: join(dir, 'logs'),
    self,
    ports: host.identity.ports,
    images: imageStore.folder,
    program: programs.slice,
    generation,
    groups: new ControlGroups(
      self,
      () => settings.groupLimits(slices.all().length + 1),
      (violin) => records.view.violins.get(violin)?.ownerHost ?? null
    ),
    runsWithoutJail: () => host.runsWithoutJail(),
    door: (violin, request) => doors.open(violin, request),
    onEvent,
    log
  })
  return slices
}

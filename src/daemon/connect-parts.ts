/**
 * Creates the parts of a daemon for an open host and its mesh, and connects them. No requests are served before `serve`
 * in daemon.ts.
 */
import { join } from 'node:path'
import type { DeviceService } from '#api/devices.ts'
import type { Mesh } from '#mesh/contract.ts'
import { Classes } from './classes/classes.ts'
import { type ControlPlane, createControlPlane } from './control-plane.ts'
import { ClassPages } from './classes/pages.ts'
import { createDeviceService } from './devices/create.ts'
import { Portals } from './devices/portals.ts'
import { Doors } from './doors/doors.ts'
import { portRanges } from './local/ports.ts'
import { HolderConnections } from './peers/holder-connections.ts'
import { createJoining, createNetworks, type HostNetworks } from './networks/create.ts'
import { Reachability } from './nat/reachability.ts'
import type { OpenHost } from './open-host.ts'
import { PathRates } from './trunks/path-rates.ts'
import { createTrunks } from './trunks/create.ts'
import { Confirmation } from './recovery/confirmation.ts'
import { ControlGroups } from './slices/control-groups.ts'
import { Slices, type SlicesOptions } from './slices/slices.ts'
import { Departure } from './moves/departure.ts'
import { Sessions } from './violins/sessions.ts'

export interface DaemonParts extends OpenHost, ControlPlane, HostNetworks, ReturnType<typeof createJoining> {
  readonly mesh: Mesh
  readonly doors: Doors
  readonly slices: Slices
  readonly pathRates: PathRates
  readonly deviceService: DeviceService
  readonly classes: Classes
  readonly classPages: ClassPages
  readonly confirmation: Confirmation
  readonly reachability: Reachability
  readonly departure: Departure
  readonly sessions: Sessions
}

export interface DepartureCallbacks {
  /** Called when the host has left. Stops everything except the API, and deletes the identity. */
  readonly onLeft: () => Promise<void>
  /** Called last. Stops the daemon. */
  readonly shutdown: () => void
}

/** Creates and connects the parts; `cleanup` closes them. */
export function connectParts(
  open: OpenHost,
  mesh: Mesh,
  callbacks: DepartureCallbacks,
  cleanup: AsyncDisposableStack
): DaemonParts {
  const { dir, host, records, settings, programs, eventLog, log } = open
  const { identity } = host
  const self = identity.id
  const doors: Doors = new Doors({
    store: open.store,
    self,
    folder: dir,
    ownPorts: portRanges(host.identity),
    records,
    limits: () => settings.limits,
    isRevoked: () => records.set.isRevoked(host.chain),
    portals: () => portals,
    eventLog
  })
  const slices = openSlices(open, doors, (event) => {
    if (event.kind === 'died') reconciler.handleSliceEnd(event.violin, event.reason)
    else if (event.event.kind === 'trunk-wanted') trunks.want(event.violin, event.event.peer)
    else if (event.event.kind === 'datagram')
      trunks.streams.receive(event.violin, event.event.peer, event.event.datagram)
    else {
      const { violin, event: sliceEvent } = event
      if (sliceEvent.kind === 'trunk')
        trunks.pathChanged(violin, sliceEvent.peer, sliceEvent.direct ?? sliceEvent.up)
      if (sliceEvent.kind === 'trunk' && sliceEvent.up) pathRates.pathFound()
      reconciler.handleSliceEvent(violin, sliceEvent)
    }
  })
  cleanup.adopt(slices, (one) => one.close())
  cleanup.defer(() => doors.close())
  const pathRates = cleanup.adopt(new PathRates(slices, () => records.isQuiet), (one) => one.close())
  const plane = createControlPlane({ ...open, mesh, doors, slices, pathRates }, cleanup)
  const { reconciler, peers } = plane
  const trunks = createTrunks({ identity, records, slices, mesh, peers, settings, programs, log }, cleanup)
  cleanup.adopt(new HolderConnections({ self, records, peers, log }), (one) => one.close())
  const portals: Portals = cleanup.adopt(
    new Portals({
      ...open,
      peers,
      reconciler,
      firewalls: doors.firewalls,
      exits: () => networks.exits.upkeep,
      withOwnerNames: (...args) => networks.joined.withOwnerNames(...args)
    }),
    (one) => one.close()
  )
  const networks: HostNetworks = createNetworks({ ...open, ...plane, mesh, doors, portals }, plane, cleanup)
  const departure = new Departure({ ...open, ...plane, mesh, slices, ...callbacks })
  return {
    ...open,
    ...plane,
    ...networks,
    ...{ mesh, doors, slices, pathRates },
    deviceService: createDeviceService({ ...open, ...plane, mesh, portals, firewalls: doors.firewalls }),
    ...createClasses(open, cleanup),
    confirmation: new Confirmation({ ...open, ...plane, ...networks, mesh }),
    reachability: new Reachability({ mesh, peers, ip: host.identity.ports.ip }),
    departure,
    ...createJoining({ ...open, ...plane, ...networks, mesh, departure }, cleanup),
    sessions: new Sessions(host, records, slices, mesh, () => settings.limits)
  }
}

function createClasses(
  { dir, log }: OpenHost,
  cleanup: AsyncDisposableStack
): Pick<DaemonParts, 'classes' | 'classPages'> {
  const classPages = cleanup.adopt(new ClassPages(dir, log), (one) => one.close())
  return { classPages, classes: new Classes(dir, () => classPages.update()) }
}

function openSlices(
  { dir, host, settings, imageStore, programs, generation, log }: OpenHost,
  doors: Doors,
  onEvent: SlicesOptions['onEvent']
): Slices {
  const self = host.identity.id
  const slices: Slices = new Slices({
    folder: join(dir, 'slices'),
    kept: join(dir, 'kept'),
    self,
    ports: host.identity.ports,
    images: imageStore.folder,
    program: programs.slice,
    generation,
    groups: new ControlGroups(self, () => settings.groupLimits(slices.all().length + 1)),
    runsWithoutJail: () => host.runsWithoutJail(),
    door: (violin, request) => doors.open(violin, request),
    onEvent,
    log
  })
  return slices
}

/** Connects the folders that let real hosts and devices into vLANs. */
import { type Attaching, createAttaching } from './attach/create.ts'
import type { ControlPlane } from './control-plane.ts'
import { createDevices, type HostDevices } from './devices/create.ts'
import type { Doors } from './doors/doors.ts'
import { createNetworks, type HostNetworks } from './networks/create.ts'

export interface Entrances {
  readonly attaching: Attaching
  readonly devices: HostDevices
  readonly hostNetworks: HostNetworks
}

/** Creates the parts; `cleanup` closes them. */
export function createEntrances(plane: ControlPlane, doors: Doors, cleanup: AsyncDisposableStack): Entrances {
  const { basics } = plane
  const { images } = plane.hostImages
  const { reconciler } = plane.runtime
  const { violins, statuses, pointers, frameContacts } = plane.status
  const { changes, topologies } = plane.editing
  const devices = createDevices(
    {
      ...basics,
      reconciler,
      violins,
      changes,
      firewalls: doors.firewalls,
      exits: () => hostNetworks.exits.upkeep,
      member: () => hostNetworks.joined
    },
    cleanup
  )
  const attaching = createAttaching({
    ...basics,
    doors,
    images,
    reconciler,
    violins,
    statuses,
    pointers,
    changes
  })
  const hostNetworks: HostNetworks = createNetworks(
    {
      ...basics,
      doors,
      reconciler,
      violins,
      statuses,
      pointers,
      frameContacts,
      changes,
      topologies,
      offers: attaching.offers,
      attachments: attaching.attachments,
      portals: devices.portals,
      departure: plane.moving.departure,
      dialHints: () => plane.membership.hintDialler.dial(),
      unlessCloned: plane.membership.unlessCloned
    },
    cleanup
  )
  return { attaching, devices, hostNetworks }
}

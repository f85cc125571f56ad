/** Creates the parts that connect real hosts to vLANs. */
import { NameService } from '../dns/name-service.ts'
import type { Doors } from '../doors/doors.ts'
import type { Images } from '../images/images.ts'
import type { HostParts } from '../peers/host-parts.ts'
import type { Reconciler } from '../runtime/reconciler.ts'
import type { ViolinEditor } from '../violins/editor.ts'
import { Attachments } from '../attach/attachments.ts'
import type { Topologies } from '../violins/topologies.ts'
import { Exits } from './exits.ts'
import { JoinedNetworks } from './joined-networks.ts'
import { memberPassages } from './member-passages.ts'
import { NetworkAdmission } from './joins/network-admission.ts'
import { NetworkMemberships } from './network-memberships.ts'
import { NetworkNames } from './network-names.ts'
import { NetworkUpkeep } from './network-upkeep.ts'
import { Networks, type NetworksParts } from './networks.ts'
import { Offers } from '../attach/offers.ts'
import { OwnEntries } from './own-entries.ts'
import { OwnName } from './own-name.ts'
import { PendingJoins } from './joins/pending-joins.ts'
import type { RenameParts } from './rename.ts'
import type { Status } from '../status/create.ts'

interface Needs extends HostParts<
  'dir' | 'host' | 'records' | 'store' | 'settings' | 'mesh' | 'peers' | 'eventLog'
> {
  readonly doors: Doors
  readonly portals: NetworksParts['portals']
  readonly images: Images
  readonly reconciler: Reconciler
  readonly changes: ViolinEditor
  readonly topologies: Topologies
}

export interface HostNetworks {
  readonly offers: Offers
  readonly attachments: Attachments
  readonly networks: Networks
  readonly joined: JoinedNetworks
  readonly exits: Exits
  readonly admission: NetworkAdmission
  readonly memberships: NetworkMemberships
  readonly upkeep: NetworkUpkeep
  readonly entries: OwnEntries
}

/** Must run before the first reconciliation, because it reserves the attachments of this host's private networks. */
export function createNetworks(
  needs: Needs,
  { violins, statuses, pointers }: Status,
  cleanup: AsyncDisposableStack
): HostNetworks {
  const { dir, host, records, store, settings, mesh, doors, peers, images, reconciler, changes, eventLog } =
    needs
  const self = host.identity.id
  const offers = new Offers({ self, violins, changes, records, peers, mesh, images })
  const attaching = {
    host,
    records,
    doors,
    violins,
    offers,
    pointers,
    peers,
    mesh,
    statuses,
    reconciler,
    eventLog
  }
  const attachments = new Attachments(attaching)
  const memberships = new NetworkMemberships(store)
  const admission = new NetworkAdmission({ self, records, peers, mesh, changes, violins, memberships })
  const upkeep = new NetworkUpkeep({ records, peers, violins, changes, memberships, eventLog })
  cleanup.defer(() => upkeep.close())
  const names = new NetworkNames(() => settings.hostsFile, dir)
  const nameService = new NameService({
    dnsServers: () => settings.dnsServers,
    usesResolved: () => settings.systemdResolved,
    onFailure: (message) => eventLog.add('network-failed', null, message)
  })
  cleanup.defer(() => nameService.close())
  const entries = cleanup.adopt(new OwnEntries(attaching), (one) => one.close())
  const joined = new JoinedNetworks({ ...attaching, dir, memberships, names, nameService, entries })
  cleanup.defer(() => joined.close())
  needs.topologies.onApplied((violin) => joined.acceptSubnets(violin))
  const exits = cleanup.adopt(
    new Exits({ ...attaching, dir, settings, memberships, changes, joined, admission }),
    (one) => one.upkeep.close()
  )
  doors.firewalls.declare(() => memberPassages({ self, memberships, joined, exits: exits.upkeep }))
  const networks = new Networks({
    ...attaching,
    attachments,
    admission,
    memberships,
    joined,
    changes,
    topologies: needs.topologies,
    entries,
    exits: exits.upkeep,
    portals: needs.portals
  })
  return { offers, attachments, networks, joined, exits, admission, memberships, upkeep, entries }
}

/** Creates the parts that finish the joins of this host. The daemon starts them once it has published its record. */
export function createJoining(
  parts: RenameParts & Pick<HostNetworks, 'networks'> & Pick<Needs, 'dir'>,
  cleanup: AsyncDisposableStack
): { readonly ownName: OwnName; readonly pendingJoins: PendingJoins } {
  const ownName = cleanup.adopt(new OwnName(parts), (one) => one.close())
  const pendingJoins = cleanup.adopt(new PendingJoins({ ...parts, ownName }), (one) => one.close())
  return { ownName, pendingJoins }
}

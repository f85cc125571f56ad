/** Creates the parts that report the state of VIOLINs. */
import type { Service } from '#api/contract.ts'
import type { Images } from '../images/images.ts'
import type { AdmittedHosts } from '../peers/admitted-hosts.ts'
import type { HostParts } from '../peers/host-parts.ts'
import type { Loads } from '../peers/loads.ts'
import type { Reconciler } from '../runtime/reconciler.ts'
import type { PathRates } from '../trunks/path-rates.ts'
import { captureHosts } from './capture-hosts.ts'
import { Connections } from './connections.ts'
import { FrameContacts } from './frame-contacts.ts'
import { hosts } from './host-rows.ts'
import { pingHost } from './ping.ts'
import { Pointers } from './pointers.ts'
import { countersProtocol, dropsProtocol, SliceReports, trunksProtocol } from './slice-reports.ts'
import { StateWaiter } from './state-waiter.ts'
import { Statuses } from './statuses.ts'
import { ViolinEvents } from './violin-events.ts'
import { Violins } from './violins.ts'
import { watchViolin } from './watch.ts'

interface Needs extends HostParts<
  'dir' | 'host' | 'records' | 'mesh' | 'peers' | 'slices' | 'settings' | 'eventLog' | 'log'
> {
  readonly loads: Loads
  readonly admittedHosts: AdmittedHosts
  readonly images: Images
  readonly reconciler: Reconciler
  readonly pathRates: PathRates
}

export interface Status {
  readonly statuses: Statuses
  readonly frameContacts: FrameContacts
  readonly violins: Violins
  readonly waiting: StateWaiter
  readonly pointers: Pointers
  readonly api: Pick<
    Service,
    | 'hosts'
    | 'connections'
    | 'ping'
    | 'list'
    | 'watch'
    | 'stats'
    | 'config'
    | 'roles'
    | 'events'
    | 'captureHosts'
  >
}

/** Creates the parts; `cleanup` closes them. */
export function createStatus(needs: Needs, cleanup: AsyncDisposableStack): Status {
  const { host, records, mesh, peers, slices, reconciler, pathRates, eventLog, log } = needs
  const self = host.identity.id
  const statuses = new Statuses(self, records, reconciler, mesh)
  const reporting = { self, records, slices, mesh }
  const drops = new SliceReports({
    ...reporting,
    protocol: dropsProtocol,
    read: async (slice) => (await slice.call('status', {})).drops ?? []
  })
  const trunks = new SliceReports({
    ...reporting,
    protocol: trunksProtocol,
    read: async (slice) => pathRates.share((await slice.call('status', {})).trunks)
  })
  const counters = new SliceReports({
    ...reporting,
    protocol: countersProtocol,
    read: async (slice) => [await slice.call('counters', {})]
  })
  const files = needs.images.topologyFiles
  const frameContacts = new FrameContacts({ ...needs, statuses })
  const violins = new Violins({
    files,
    settings: needs.settings,
    host,
    records,
    peers,
    statuses,
    frameContacts,
    drops,
    trunks,
    counters
  })
  const violinEvents = new ViolinEvents({ self, records, eventLog, mesh, nameOf: (one) => peers.nameOf(one) })
  const connections = new Connections(mesh)
  const parts = { ...needs, statuses, frameContacts, violins }
  return {
    statuses,
    frameContacts,
    violins,
    waiting: new StateWaiter({ violins, records, peers, statuses }),
    pointers: cleanup.adopt(new Pointers({ host, records, mesh, peers, violins, log }), (one) => one.close()),
    api: {
      hosts: ({ maxLoads }) => hosts(parts, maxLoads),
      connections: (request) => connections.among(request.hosts),
      ping: (request) => pingHost(parts, request),
      list: () => violins.list(),
      watch: ({ name }) => watchViolin(parts, name),
      stats: ({ name }) => violins.stats(name),
      config: ({ name }) => Promise.resolve(violins.config(name)),
      roles: ({ name }) => violins.roles(violins.find(name)),
      events: ({ follow, violin }) =>
        violin === undefined
          ? eventLog.read(follow)
          : violinEvents.read(violins.find(violin, { alsoEnded: true })),
      captureHosts: ({ violin, what }) => captureHosts(parts, violin, what)
    }
  }
}

/** Creates the parts that carry out the changes of an owner, and that open sessions in machines. */
import type { Service } from '#api/contract.ts'
import type { TrashService } from '#api/trash.ts'
import type { VolumeService } from '#api/volumes.ts'
import type { HostId } from '#core/base/ids.ts'
import type { Topology } from '#core/spec/spec.ts'
import type { Doors } from '../doors/doors.ts'
import type { Files } from '../files/create.ts'
import type { Images } from '../images/images.ts'
import type { HostParts } from '../peers/host-parts.ts'
import type { Loads } from '../peers/loads.ts'
import { RoundTrips } from '../peers/round-trips.ts'
import type { Status } from '../status/create.ts'
import { DryRuns } from './dry-run/dry-runs.ts'
import { DryRunServer, type ServerParts } from './dry-run/server.ts'
import { ViolinEditor } from './editor.ts'
import { EntityChanges } from './entity-changes.ts'
import { Jetways } from './jetways.ts'
import { readLogs } from './logs.ts'
import { show, wait } from './lookup.ts'
import { healMachines, machineFault } from './machine-faults.ts'
import { capture, session } from './open-session.ts'
import { OrderedStarts } from './ordered-starts.ts'
import { FaultEnds } from './fault-ends.ts'
import { PathFaults } from './path-faults.ts'
import { Sessions } from './sessions.ts'
import { Topologies } from './topologies.ts'
import { TrashCommands } from './trash-commands.ts'
import { Volumes } from './volumes.ts'
import type { Binds } from '../files/binds.ts'

interface Needs
  extends
    HostParts<'host' | 'records' | 'store' | 'mesh' | 'peers' | 'slices' | 'settings' | 'eventLog' | 'log'>,
    Pick<Status, 'violins' | 'statuses' | 'waiting' | 'pointers'>,
    Pick<Files, 'keptFiles' | 'storedVolumes' | 'logs' | 'renewals' | 'trashForecast' | 'trashRequests'> {
  readonly doors: Doors
  readonly binds: Binds
  readonly images: Images
  readonly loads: Loads
  readonly reconciler: ServerParts['reconciler']
  readonly isLost: (host: HostId) => boolean
}

type ViolinMethod = 'choosePorts' | 'plan' | 'apply' | 'delete' | 'topology' | 'show' | 'wait'
type EntityMethod =
  | 'power'
  | 'addNic'
  | 'removeNic'
  | 'link'
  | 'pathFault'
  | 'machineFault'
  | 'heal'
  | 'jetway'
  | 'session'
  | 'logs'

export interface Editing {
  readonly changes: ViolinEditor
  readonly topologies: Topologies
  readonly trash: TrashCommands
  readonly dryRuns: DryRuns
  readonly sessions: Sessions
  readonly api: Pick<Service, ViolinMethod | EntityMethod> & TrashService & VolumeService
}

/** Creates the parts; `cleanup` closes them. */
export function createEditing(needs: Needs, cleanup: AsyncDisposableStack): Editing {
  const { host, records, mesh, peers, settings, eventLog, violins, statuses } = needs
  const self = host.identity.id
  const changes = new ViolinEditor(needs)
  cleanup.adopt(new OrderedStarts({ self, records, statuses, changes, eventLog }), (one) => one.close())
  cleanup.adopt(new FaultEnds({ self, records, changes, eventLog }), (one) => one.close())
  const dryRuns = new DryRuns({ ...needs, server: new DryRunServer(needs) })
  const volumes = new Volumes({ ...needs, self })
  const topologies = new Topologies({ ...needs, dryRuns, volumes, roundTrips: new RoundTrips(mesh) }, changes)
  const entityChanges = new EntityChanges({ ...needs, changes, dryRuns })
  const trash = new TrashCommands({ ...needs, self, changes, entityChanges, dryRuns })
  const jetways = new Jetways({ changes, statuses, peers })
  const sessions = new Sessions(needs, () => settings.limits)
  const sessionParts = { host, records, mesh, peers, violins, statuses, sessions }
  const pathFaults = new PathFaults({ changes, statuses, peers, records, violins })
  const api: Editing['api'] = {
    choosePorts: ({ name, ports }) => topologies.choosePorts(name, ports),
    plan: ({ topology, update }) => topologies.plan(topology, update),
    apply: ({ topology, wait: waits, timeoutMs, ...options }) =>
      trash.reporting(topology.name, topologies.apply(topology, waits, timeoutMs, options)),
    delete: (request) => {
      const { name, timeoutMs, trash: keeps } = request
      return volumes.withDeletion(request, trash.reporting(name, topologies.delete(name, timeoutMs), keeps))
    },
    topology: ({ name, withOwnLab = false }) => localTopology(needs, topologies, name, withOwnLab),
    show: ({ name, here = false, brief = false }) =>
      here || brief ? violins.show(name, brief ? 'brief' : 'prompt') : show(needs, name),
    wait: (request) => wait(needs, request),
    power: (request) => trash.power(request),
    addNic: ({ lan, ip, ...request }) =>
      entityChanges.changeNics(request, { lan, ...(ip === undefined ? {} : { ip }) }),
    removeNic: (request) => entityChanges.changeNics(request, request.nic),
    link: (request) => entityChanges.link(request),
    pathFault: (request) => pathFaults.add(request),
    heal: (request) =>
      pathFaults.heal(request, (violin, isHealed) => healMachines(sessionParts, violin, isHealed)),
    machineFault: (request) => machineFault(sessionParts, request),
    jetway: ({ violin, jetway, open, timeoutMs }) => jetways.set(violin, jetway, open, timeoutMs),
    session: (request) =>
      'capture' in request ? capture(sessionParts, request) : session(sessionParts, request),
    logs: (request) => readLogs({ ...sessionParts, logs: needs.logs }, request),
    volumes: (request) => volumes.list(request),
    checkBinds: ({ folders }) => needs.binds.check(folders),
    removeVolumes: (request) => volumes.remove(request),
    trash: (request) => trash.onAllHosts({ ...request, action: 'list' }),
    forecastTrash: (request) => trash.forecast(request),
    emptyTrash: (request) => trash.onAllHosts({ ...request, action: 'delete' }),
    restoreTrash: (request) => trash.restore(request),
    readTrash: ({ id }) => trash.read(id)
  }
  return { changes, topologies, trash, dryRuns, sessions, api }
}

/** Returns a topology with the parts that only this host stores. */
async function localTopology(
  { violins, binds }: { readonly violins: Status['violins']; readonly binds: Binds },
  topologies: Topologies,
  name: string,
  withOwnLab: boolean
): Promise<Topology> {
  const violin = violins.find(name)
  const { id } = violin
  const topology = violins.topology(name)
  const checks = topologies.checksOf(id)
  const lab = topologies.labs.fieldsOf(id, topology, withOwnLab)
  return {
    ...topology,
    ...(checks.length === 0 ? {} : { checks }),
    ...lab,
    ...(withOwnLab && binds.mirrorsOf(violin))
  }
}

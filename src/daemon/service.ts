/** Implements the local API with the daemon's parts. */
import { defaultDriver } from '#core/spec/drivers.ts'
import { imageSupportOf } from '#core/layout/placement/image-needs.ts'
import type { Duplex } from 'node:stream'
import { ViolinError } from '#core/base/errors.ts'
import type { HostId } from '#core/base/ids.ts'
import type { CaptureRequest, SessionRequest } from '#core/base/session.ts'
import type { Topology } from '#core/spec/spec.ts'
import type { Service } from '#api/contract.ts'
import type { About, HostRow, Progress, Show } from '#api/results.ts'
import type { Mesh } from '#mesh/contract.ts'
import type { Chain } from '#core/admission/chain.ts'
import type { Invites } from './membership/invites.ts'
import { hasBackup } from './status/mesh-warnings.ts'
import type { Admins } from './membership/admins.ts'
import type { CloneCheck } from './membership/clone-check.ts'
import type { Revocations } from './membership/revocations.ts'
import type { Reconciler } from './runtime/reconciler.ts'
import type { Settings } from './local/settings.ts'
import type { Attachments } from './attach/attachments.ts'
import type { EventLog } from './events/event-log.ts'
import type { EntityChanges } from './violins/entity-changes.ts'
import type { Jetways } from './violins/jetways.ts'
import type { ViolinEvents } from './status/violin-events.ts'
import { type Host, type HostState, hostBody, localMembership, softwareVersion } from './peers/host.ts'
import type { DeviceService } from '#api/devices.ts'
import type { TrashService } from '#api/trash.ts'
import { accelerationOf } from './peers/drivers.ts'
import type { Departure } from './moves/departure.ts'
import type { Images } from './images/images.ts'
import type { Loads } from './peers/loads.ts'
import type { Reachability } from './nat/reachability.ts'
import type { Peers } from './peers/peers.ts'
import type { NetworkAdmission } from './networks/joins/network-admission.ts'
import type { NetworkMemberships } from './networks/network-memberships.ts'
import { explainAccess, showRules } from './networks/network-rules.ts'
import { listNetworks, showNetwork } from './networks/network-show.ts'
import type { JoinedNetworks } from './networks/joined-networks.ts'
import type { Exits } from './networks/exits.ts'
import type { Networks } from './networks/networks.ts'
import type { OwnEntries } from './networks/own-entries.ts'
import { finishJoin } from './networks/joins/finish-join.ts'
import type { OwnName } from './networks/own-name.ts'
import type { PendingJoins } from './networks/joins/pending-joins.ts'
import type { PathRates } from './trunks/path-rates.ts'
import type { FrameContacts } from './status/frame-contacts.ts'
import { pingHost } from './status/ping.ts'
import type { Offers } from './attach/offers.ts'
import type { Records } from './records/records.ts'
import type { Confirmation, ConfirmationParts } from './recovery/confirmation.ts'
import { readStoredState } from './recovery/stored-state.ts'
import { succeed } from './recovery/succession.ts'
import type { Pointers } from './status/pointers.ts'
import {
  setJetwayPermission,
  blockOwner,
  machinesStoppedBy,
  reloadSettings,
  revokeHost
} from './share/owner-policy.ts'
import { withAcceptance } from './share/named-changes.ts'
import type { Sessions } from './violins/sessions.ts'
import type { Leftovers } from './share/leftovers.ts'
import type { Sharing } from './share/sharing.ts'
import type { Checkpoints } from './moves/checkpoints.ts'
import type { ViolinEditor } from './violins/editor.ts'
import type { Moves } from './moves/moves.ts'
import type { TrashCommands } from './violins/trash-commands.ts'
import type { StateWaiter } from './status/state-waiter.ts'
import type { Slices } from './slices/slices.ts'
import type { Statuses } from './status/statuses.ts'
import type { Violins } from './status/violins.ts'
import { findRunningHost } from './status/running-host.ts'
import { watchViolin } from './status/watch.ts'
import { captureHosts } from './status/capture-hosts.ts'
import { Checker } from './checks/checker.ts'
import { trace } from './trace/trace.ts'

export interface ServiceParts extends ConfirmationParts {
  readonly dir: string
  readonly confirmation: Confirmation
  readonly pointers: Pointers
  readonly settings: Settings
  readonly reconciler: Reconciler
  readonly host: Host
  readonly mesh: Mesh
  readonly records: Records
  readonly peers: Peers
  readonly loads: Loads
  readonly reachability: Reachability
  readonly invites: Invites
  readonly admins: Admins
  readonly revocations: Revocations
  readonly cloneCheck: CloneCheck
  readonly entries: OwnEntries
  readonly violins: Violins
  readonly waiting: StateWaiter
  readonly changes: ViolinEditor
  readonly moves: Moves
  readonly checkpoints: Checkpoints
  readonly trash: TrashCommands
  readonly sessions: Sessions
  readonly jetways: Jetways
  readonly entityChanges: EntityChanges
  readonly attachments: Attachments
  readonly networks: Networks
  readonly ownName: OwnName
  readonly pendingJoins: PendingJoins
  readonly joined: JoinedNetworks
  readonly exits: Exits
  readonly admission: NetworkAdmission
  readonly memberships: NetworkMemberships
  readonly offers: Offers
  readonly deviceService: DeviceService
  readonly sharing: Sharing
  readonly leftovers: Leftovers
  readonly departure: Departure
  readonly eventLog: EventLog
  readonly violinEvents: ViolinEvents
  readonly images: Images
  readonly statuses: Statuses
  readonly frameContacts: FrameContacts
  readonly slices: Slices
  readonly pathRates: PathRates
}

export function createService(parts: ServiceParts): Service {
  return withAcceptance(methodsOf(parts), parts.sharing)
}

function methodsOf(parts: ServiceParts): Service {
  const { violins, changes, invites, eventLog } = parts
  return {
    about: () => Promise.resolve(about(parts)),
    hosts: () => hosts(parts),
    checkNetwork: () => parts.reachability.findings(),
    ping: (request) => pingHost(parts, request),
    invite: (request) => invites.create(request),
    finishJoin: () => finishJoin(parts),
    async cancelInvite({ token }) {
      await invites.cancel(token)
      return {}
    },
    invites: async ({ cancel }) => (cancel === undefined ? invites.list() : invites.cancelById(cancel)),
    admins: async ({ add }) => (add === undefined ? parts.admins.list() : parts.admins.promote(add)),
    revoke: (request) => revokeHost(parts, request),
    refuse: ({ owner, undo = false, everywhere = false }) => blockOwner(parts, { owner, undo, everywhere }),
    ...recoveryMethods(parts),
    missingFiles: ({ hashes }) => parts.images.topologyFiles.missing(hashes),
    putFiles: (request) => parts.images.topologyFiles.put(request.parts).then(() => ({})),
    plan: ({ topology, update }) => changes.plan(topology, update),
    topology: ({ name, withOwnLab = false }) => localTopology(parts, name, withOwnLab),
    list: () => violins.list(),
    show: ({ name, here = false }) => (here ? violins.show(name) : show(parts, name)),
    watch: ({ name }) => watchViolin(parts, name),
    stats: ({ name }) => violins.stats(name),
    config: ({ name }) => Promise.resolve(violins.config(name)),
    wait: (request) => wait(parts, request),
    migrate: ({ violin, lan, to }) => parts.moves.moveVswitch(violin, lan, to),
    ...trashMethods(parts),
    ...entityMethods(parts),
    images: () => parts.images.rows(),
    pullImage: ({ image, from }) => parts.images.pull(image, from),
    removeImage: ({ image }) => parts.images.remove(image),
    jetway: ({ violin, jetway, open, timeoutMs }) => parts.jetways.set(violin, jetway, open, timeoutMs),
    ...settingsMethods(parts),
    attach: ({ vhost, driver = defaultDriver, ...request }) =>
      vhost === undefined
        ? parts.attachments.attach(request)
        : parts.attachments.attachVhost({ ...request, vhost, driver }),
    offer: ({ violin, lan, to, withdraw = false }) => parts.offers.offer(violin, lan, to, withdraw),
    share: (request) => parts.sharing.share(request),
    answerRole: (request) => parts.sharing.answer(request),
    roles: ({ name }) => violins.roles(violins.find(name)),
    ...networkReports(parts),
    ...exitMethods(parts.exits),
    createNetwork: (request) => parts.networks.create(request),
    joinNetwork: (request) => parts.pendingJoins.join(request),
    leaveNetwork: ({ name }) => unlessCloned(parts, parts.pendingJoins.leave(name)),
    enableNetworkIpv6: ({ name }) => parts.networks.enableIpv6(name),
    rename: ({ name }) => unlessCloned(parts, parts.ownName.rename(name)),
    detach: async ({ violin, lan }) => ({ from: await parts.attachments.detach(violin, lan) }),
    drain: ({ off, timeoutMs }) =>
      off ? parts.departure.undrain() : parts.trash.reportingHere(parts.departure.drain(timeoutMs)),
    events: ({ follow, violin }) =>
      violin === undefined ? eventLog.read(follow) : parts.violinEvents.read(violins.find(violin, true)),
    leave: ({ stop, trash = true }) => unlessCloned(parts, leaveMesh(parts, stop, trash)),
    ...probeMethods(parts),
    ...checkpointMethods(parts),
    ...parts.deviceService,
    captureHosts: ({ violin, what }) => captureHosts(parts, violin, what),
    session: (request) => ('capture' in request ? capture(parts, request) : session(parts, request))
  }
}

/** Returns the methods of the trash, and changes that can fill it. */
function trashMethods({
  trash,
  changes,
  moves
}: ServiceParts): TrashService & Pick<Service, 'apply' | 'delete' | 'move' | 'power'> {
  return {
    trash: (request) => trash.onAllHosts({ ...request, action: 'list' }),
    emptyTrash: (request) => trash.onAllHosts({ ...request, action: 'delete' }),
    restoreTrash: (request) => trash.restore(request),
    readTrash: ({ id }) => trash.read(id),
    apply: ({ topology, wait, timeoutMs, update }) =>
      trash.reporting(topology.name, changes.apply(topology, wait, timeoutMs, update)),
    delete: ({ name, timeoutMs, trash: keeps }) =>
      trash.reporting(name, changes.delete(name, timeoutMs), keeps),
    move: ({ violin, entity, to, timeoutMs }) =>
      trash.reporting(violin, moves.moveEntity(violin, entity, to, timeoutMs)),
    power: (request) => trash.power(request)
  }
}

function entityMethods({ entityChanges }: ServiceParts): Pick<Service, 'addNic' | 'removeNic' | 'link'> {
  return {
    addNic: ({ lan, ip, ...request }) =>
      entityChanges.changeNics(request, { lan, ...(ip === undefined ? {} : { ip }) }),
    removeNic: (request) => entityChanges.changeNics(request, request.nic),
    link: (request) => entityChanges.link(request)
  }
}

function checkpointMethods({
  checkpoints,
  trash
}: ServiceParts): Pick<Service, 'checkpoint' | 'checkpoints' | 'deleteCheckpoint' | 'rollback'> {
  return {
    checkpoint: (request) => trash.reporting(request.violin, checkpoints.save(request)),
    checkpoints: ({ violin }) => Promise.resolve(checkpoints.list(violin)),
    deleteCheckpoint: (request) => trash.reporting(request.violin, checkpoints.delete(request)),
    rollback: (request) => trash.reporting(request.violin, checkpoints.rollBack(request))
  }
}

function networkReports(
  parts: ServiceParts
): Pick<Service, 'networks' | 'network' | 'networkRules' | 'explainAccess'> {
  return {
    networks: () => listNetworks(parts),
    network: ({ name }) => showNetwork(parts, name),
    networkRules: ({ name }) => showRules(parts, name),
    explainAccess: (question) => Promise.resolve().then(() => explainAccess(parts, question))
  }
}

function probeMethods(parts: ServiceParts): Pick<Service, 'trace' | 'check'> {
  const checker = new Checker(parts)
  return {
    trace: (request) => trace(parts, request),
    check: (request, signal) => checker.check(request, signal)
  }
}

function exitMethods(
  exits: Exits
): Pick<Service, 'exit' | 'useExit' | 'stopExit' | 'offerExit' | 'allowExit'> {
  return {
    exit: async () => ({ use: await exits.upkeep.use() }),
    useExit: ({ name, exits: wanted = [] }) => exits.use(name, wanted),
    stopExit: () => exits.stop(),
    offerExit: ({ name, undo = false }) => exits.offer(name, !undo),
    allowExit: ({ name, member, undo = false }) => exits.allow(name, member, !undo)
  }
}

/** Returns a topology with the parts that only this host stores. */
async function localTopology(
  { violins, changes }: ServiceParts,
  name: string,
  withOwnLab: boolean
): Promise<Topology> {
  const { id } = violins.find(name)
  const [topology, checks] = [violins.topology(name), changes.checksOf(id)]
  const lab = await changes.labs.fieldsOf(id, topology, withOwnLab)
  return { ...topology, ...(checks.length === 0 ? {} : { checks }), ...lab }
}

function settingsMethods(
  parts: ServiceParts
): Pick<Service, 'setJetwayPermission' | 'previewSetting' | 'reloadSettings'> {
  return {
    previewSetting: async (change) => ({ stops: machinesStoppedBy(parts, change) }),
    setJetwayPermission: ({ owner, undo = false, bridges = [], reach = [] }) =>
      setJetwayPermission(parts, { owner, undo, bridges, reach }),
    reloadSettings: async () => {
      await reloadSettings(parts)
      parts.slices.applyLimits()
      await parts.exits.upkeep.update()
      return {}
    }
  }
}

function recoveryMethods(parts: ServiceParts): Pick<Service, 'storedState' | 'succeed' | 'restoredViolins'> {
  return {
    storedState: () => Promise.resolve(readStoredState(parts.store, parts.records.set, parts.host.ownerKeys)),
    succeed: ({ file, content }) => succeed(parts, content, file),
    restoredViolins: () => parts.confirmation.settle()
  }
}

/** Makes a change, unless it would also apply to another daemon with this host's key. */
async function* unlessCloned(
  { cloneCheck }: ServiceParts,
  change: AsyncIterable<Progress>
): AsyncGenerator<Progress, void, void> {
  await cloneCheck.assertUnique()
  yield* change
}

async function* leaveMesh(
  { networks, departure }: ServiceParts,
  stop: boolean,
  usesTrash: boolean
): AsyncGenerator<Progress, void, void> {
  if (stop) yield* networks.leaveAll()
  yield* departure.leave(stop, usesTrash)
}

/** Shows a VIOLIN. If this host does not know it, finds it through the pointers that its owner publishes. */
async function show({ violins, pointers }: ServiceParts, name: string): Promise<Show> {
  try {
    return await violins.show(name)
  } catch (error: unknown) {
    if (!(error instanceof ViolinError) || error.code !== 'unknown-violin') throw error
    const found = await pointers.find(name)
    if (found !== null) return found
    // Without an owner, a name can only refer to a VIOLIN that this host knows.
    if (!/^[^@]+@.+$|^[\da-f]{64}$/.test(name)) throw error
    throw new ViolinError(
      'unknown-violin',
      `no VIOLIN ${name} found on reachable hosts`,
      'check that the host of its owner is up (violin hosts), and the name (violin list)'
    )
  }
}

/** Waits for a state. For a VIOLIN that this host does not know, only `gone` is supported. */
async function wait(
  { waiting, pointers }: ServiceParts,
  { name, for: state, timeoutMs }: Parameters<Service['wait']>[0]
): ReturnType<Service['wait']> {
  try {
    return await waiting.wait(name, state, timeoutMs)
  } catch (error: unknown) {
    const isUnknown = error instanceof ViolinError && error.code === 'unknown-violin'
    const deletion = isUnknown && state === 'gone' ? await pointers.deletionState(name) : null
    if (deletion === 'gone') return { state: deletion }
    if (deletion === null) throw error
    throw new ViolinError(
      'refused',
      `${name} is being deleted, and only its hosts can wait for the deletion`,
      'run the command on one of its hosts, or try again'
    )
  }
}

function about({ host, mesh, records }: ServiceParts): About {
  const { identity } = host
  return {
    id: identity.id,
    name: identity.name,
    mesh: identity.mesh,
    version: softwareVersion,
    pid: process.pid,
    listen: mesh.addresses(),
    ...(localMembership(host, records) === 'revoked' && { isRevoked: true })
  }
}

/** Returns the members with their states as this host sees them. The list always includes this host. */
export async function hosts({
  host,
  mesh,
  records,
  peers,
  loads,
  frameContacts
}: Pick<ServiceParts, 'host' | 'mesh' | 'records' | 'peers' | 'loads' | 'frameContacts'>): Promise<
  HostRow[]
> {
  const self = host.identity.id
  const membership = localMembership(host, records)
  const listed = records.membership
    .hostRecords()
    .map(({ body, chain }) => ({ id: body.host, body, chain: chain as Chain }))
  if (!records.view.members.has(self))
    listed.push({ id: self, body: hostBody(host, records, unknownState), chain: host.chain })
  const ids = listed.map(({ id }) => id)
  const [live, framesOnly] = await Promise.all([
    loads.ofAll(ids.filter((id) => peers.isConnected(id) && !frameContacts.isLost(id))),
    frameContacts.amongLost(ids)
  ])
  const visibleState = (id: HostId): HostRow['state'] => {
    if (id === self && membership !== 'member') return membership
    if (framesOnly.has(id)) return 'frames-only'
    // If this host is no longer a member, it receives no liveness reports, and so does not know the state of
    // disconnected hosts.
    return membership === 'member' || peers.isConnected(id) ? peers.stateOf(id) : 'unknown'
  }
  const rows = listed.map(({ id, body, chain }): HostRow => {
    const isSelf = id === self
    const relay = mesh.relayOf(id)
    const load = live.get(id) ?? null
    return {
      id,
      name: body.name,
      state: visibleState(id),
      self: isSelf,
      rttMs: isSelf ? 0 : mesh.rttMs(id),
      via: relay === null ? null : peers.nameOf(relay),
      load: load?.load ?? null,
      memoryMiB: body.capacity.memoryMiB,
      entities: load?.entities ?? null,
      version: body.software,
      architecture: imageSupportOf(body).architecture,
      acceleration: accelerationOf(body),
      hasUsers: records.hasCapability(id, 'subordinateIds'),
      draining: body.draining && !body.left,
      clockAheadMs: isSelf ? (records.clockAheadMs ?? 0) : body.clockAheadMs,
      role: chain.role,
      isAbsent: !isSelf && !records.view.members.has(id),
      hasBackup: hasBackup({ host }, body),
      membershipEndsAt: new Date(chain.endsAt).toISOString()
    }
  })
  return rows.toSorted(
    (a, b) => Number(b.self) - Number(a.self) || (a.name < b.name ? -1 : a.name > b.name ? 1 : 0)
  )
}

/** State of this host if it has no record. */
const unknownState: HostState = { addresses: [], draining: false, left: false }

async function session(parts: ServiceParts, request: SessionRequest): Promise<Duplex> {
  const { violins, sessions, peers, host } = parts
  const violin = violins.find(request.violin)
  const entity = violin.spec?.entities.find(({ name }) => name === request.entity)
  if (entity === undefined) {
    const entityNames = violin.spec?.entities.map(({ name }) => name).join(', ') ?? ''
    throw new ViolinError(
      'unknown-entity',
      `${violin.name} has no entity ${request.entity}`,
      `it has ${entityNames}`
    )
  }
  if (entity.stopped === true && entity.waitsFor === undefined)
    throw new ViolinError(
      'not-running-here',
      `${entity.name} is stopped`,
      `start it: violin start ${violin.name}/${entity.name}`
    )
  const runningHost = await findRunningHost(parts, violin, entity.name)
  if (runningHost !== host.identity.id)
    violins.assertRole(
      violin,
      'operator',
      `run it on ${peers.nameOf(runningHost)}, where ${entity.name} runs`
    )
  await peers.connect(runningHost)
  return sessions.open(violin.id, runningHost, request)
}

/** Captures traffic. Only owners and operators of the VIOLIN may do this, even on hosts of others. */
async function capture(
  { violins, sessions, peers, records, host }: ServiceParts,
  request: CaptureRequest
): Promise<Duplex> {
  const violin = violins.find(request.violin)
  violins.assertRole(violin, 'operator')
  const captureHost = request.host as HostId
  if (!records.view.members.has(captureHost))
    throw new ViolinError('unknown-host', `no member has the id ${request.host}`, 'see `violin hosts`')
  if (captureHost !== host.identity.id) await peers.connect(captureHost)
  return sessions.open(violin.id, captureHost, request)
}

/** Implements the local API with the daemon's parts. */
import { defaultDriver } from '#core/spec/drivers.ts'
import type { Topology } from '#core/spec/spec.ts'
import type { Service } from '#api/contract.ts'
import type { About, Progress } from '#api/results.ts'
import type { DaemonParts } from './connect-parts.ts'
import { folderState } from './doctor/folder.ts'
import { hosts } from './status/host-rows.ts'
import { localMembership, softwareVersion } from './peers/host.ts'
import type { TrashService } from '#api/trash.ts'
import { explainAccess, showRules } from './networks/network-rules.ts'
import { listNetworks, showNetwork } from './networks/network-show.ts'
import type { Exits } from './networks/exits.ts'
import { finishJoin } from './networks/joins/finish-join.ts'
import { pingHost } from './status/ping.ts'
import { readStoredState } from './recovery/stored-state.ts'
import { succeed } from './recovery/succession.ts'
import {
  setJetwayPermission,
  blockOwner,
  machinesStoppedBy,
  reloadSettings,
  revokeHost
} from './share/owner-policy.ts'
import { withAcceptance } from './share/named-changes.ts'
import { show, wait } from './violins/lookup.ts'
import { capture, session } from './violins/open-session.ts'
import { watchViolin } from './status/watch.ts'
import { captureHosts } from './status/capture-hosts.ts'
import { Checker } from './checks/checker.ts'
import { trace } from './trace/trace.ts'

export function createService(parts: DaemonParts): Service {
  return withAcceptance(methodsOf(parts), parts.sharing)
}

function methodsOf(parts: DaemonParts): Service {
  const { violins, topologies, invites, eventLog } = parts
  return {
    about: () => Promise.resolve(about(parts)),
    folder: async () => ({ dir: parts.dir, ...(await folderState(parts.dir)) }),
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
    plan: ({ topology, update }) => topologies.plan(topology, update),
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
    ...pageMethods(parts),
    ...checkpointMethods(parts),
    ...parts.deviceService,
    ...parts.classes.service,
    captureHosts: ({ violin, what }) => captureHosts(parts, violin, what),
    session: (request) => ('capture' in request ? capture(parts, request) : session(parts, request))
  }
}

/** Returns the methods of the trash, and changes that can fill it. */
function trashMethods({
  trash,
  topologies,
  moves
}: DaemonParts): TrashService & Pick<Service, 'apply' | 'delete' | 'move' | 'power'> {
  return {
    trash: (request) => trash.onAllHosts({ ...request, action: 'list' }),
    emptyTrash: (request) => trash.onAllHosts({ ...request, action: 'delete' }),
    restoreTrash: (request) => trash.restore(request),
    readTrash: ({ id }) => trash.read(id),
    apply: ({ topology, wait, timeoutMs, update }) =>
      trash.reporting(topology.name, topologies.apply(topology, wait, timeoutMs, update)),
    delete: ({ name, timeoutMs, trash: keeps }) =>
      trash.reporting(name, topologies.delete(name, timeoutMs), keeps),
    move: ({ violin, entity, to, timeoutMs }) =>
      trash.reporting(violin, moves.moveEntity(violin, entity, to, timeoutMs)),
    power: (request) => trash.power(request)
  }
}

function entityMethods({ entityChanges }: DaemonParts): Pick<Service, 'addNic' | 'removeNic' | 'link'> {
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
}: DaemonParts): Pick<Service, 'checkpoint' | 'checkpoints' | 'deleteCheckpoint' | 'rollback'> {
  return {
    checkpoint: (request) => trash.reporting(request.violin, checkpoints.save(request)),
    checkpoints: ({ violin }) => Promise.resolve(checkpoints.list(violin)),
    deleteCheckpoint: (request) => trash.reporting(request.violin, checkpoints.delete(request)),
    rollback: (request) => trash.reporting(request.violin, checkpoints.rollBack(request))
  }
}

function networkReports(
  parts: DaemonParts
): Pick<Service, 'networks' | 'network' | 'firewalls' | 'networkRules' | 'explainAccess'> {
  return {
    networks: () => listNetworks(parts),
    firewalls: async () => ({
      warnings: (await Promise.all([parts.doors.firewalls.warnings(), parts.exits.nameWarnings()])).flat()
    }),
    network: ({ name }) => showNetwork(parts, name),
    networkRules: ({ name }) => showRules(parts, name),
    explainAccess: (question) => Promise.resolve().then(() => explainAccess(parts, question))
  }
}

function pageMethods({ classPages }: DaemonParts): Pick<Service, 'servePages' | 'checkPages'> {
  return {
    servePages: async ({ name, settings }) => ({ port: await classPages.serve(name, settings) }),
    checkPages: async () => ({ checks: await classPages.checks() })
  }
}

function probeMethods(parts: DaemonParts): Pick<Service, 'trace' | 'check'> {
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
  { violins, topologies }: DaemonParts,
  name: string,
  withOwnLab: boolean
): Promise<Topology> {
  const { id } = violins.find(name)
  const [topology, checks] = [violins.topology(name), topologies.checksOf(id)]
  const lab = await topologies.labs.fieldsOf(id, topology, withOwnLab)
  return { ...topology, ...(checks.length === 0 ? {} : { checks }), ...lab }
}

function settingsMethods(
  parts: DaemonParts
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

function recoveryMethods(parts: DaemonParts): Pick<Service, 'storedState' | 'succeed' | 'restoredViolins'> {
  return {
    storedState: () => Promise.resolve(readStoredState(parts.store, parts.records.set, parts.host.ownerKeys)),
    succeed: ({ file, content }) => succeed(parts, content, file),
    restoredViolins: () => parts.confirmation.settle()
  }
}

/** Makes a change, unless it would also apply to another daemon with this host's key. */
async function* unlessCloned(
  { cloneCheck }: DaemonParts,
  change: AsyncIterable<Progress>
): AsyncGenerator<Progress, void, void> {
  await cloneCheck.assertUnique()
  yield* change
}

async function* leaveMesh(
  { networks, departure }: DaemonParts,
  stop: boolean,
  usesTrash: boolean
): AsyncGenerator<Progress, void, void> {
  if (stop) yield* networks.leaveAll()
  yield* departure.leave(stop, usesTrash)
}

function about({ host, mesh, records }: DaemonParts): About {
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

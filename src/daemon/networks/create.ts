/** Creates the parts that make this host a member of private networks. */
import type { Problem } from '#core/status/problems/problem.ts'
import { sentenceOf } from '#core/base/diagnosis.ts'
import type { Service } from '#api/contract.ts'
import type { NetworkRow, Progress } from '#api/results.ts'
import type { Attaching } from '../attach/create.ts'
import { NameService } from './name-service.ts'
import type { Doors } from '../doors/doors.ts'
import type { HostParts } from '../peers/host-parts.ts'
import type { Reconciler } from '../runtime/reconciler.ts'
import type { Status } from '../status/create.ts'
import type { Editing } from '../violins/create.ts'
import { Exits } from './exits.ts'
import { JoinedNetworks } from './joined-networks.ts'
import { finishJoin, isLostMember } from './joins/finish-join.ts'
import { type InviteScope, inviteScope } from './joins/invite-scope.ts'
import { NetworkAdmission } from './joins/network-admission.ts'
import { PendingJoins } from './joins/pending-joins.ts'
import { ReceivedRequests } from './joins/received-requests.ts'
import { SentRequests } from './joins/sent-requests.ts'
import { memberPassages } from './member-passages.ts'
import { NetworkMemberships } from './network-memberships.ts'
import { NetworkNames } from './network-names.ts'
import { joinedOrOwned } from './find-network.ts'
import { explainAccess, showRules } from './network-rules.ts'
import { listNetworks, listOwnNetworks, showNetwork } from './network-show.ts'
import { NetworkUpkeep } from './network-upkeep.ts'
import { Networks, type NetworksParts } from './networks.ts'
import { OwnEntries } from './own-entries.ts'
import { OwnName } from './own-name.ts'
import type { RenameParts } from './rename.ts'

interface Needs
  extends
    HostParts<'dir' | 'host' | 'records' | 'store' | 'settings' | 'mesh' | 'peers' | 'slices' | 'eventLog'>,
    Pick<Status, 'violins' | 'statuses' | 'pointers' | 'frameContacts'>,
    Pick<Editing, 'changes' | 'topologies'>,
    Pick<Attaching, 'offers' | 'attachments'> {
  readonly doors: Doors
  readonly reconciler: Reconciler
  readonly portals: NetworksParts['portals']
  readonly departure: RenameParts['departure']
  readonly unlessCloned: (change: AsyncIterable<Progress>) => AsyncGenerator<Progress, void, void>
  /** Dials the addresses that a command has stored; returns them if no member answers. */
  readonly dialHints: () => Promise<readonly string[]>
}

type ChangeMethod =
  | 'createNetwork'
  | 'joinNetwork'
  | 'finishJoin'
  | 'leaveNetwork'
  | 'enableNetworkIpv6'
  | 'rename'
type ReportMethod = 'ownership' | 'networks' | 'network' | 'firewalls' | 'networkRules' | 'explainAccess'
type ExitMethod = 'exit' | 'useExit' | 'stopExit' | 'offerExit' | 'allowExit'

export interface HostNetworks {
  readonly networks: Networks
  readonly joined: JoinedNetworks
  readonly exits: Exits
  readonly memberships: NetworkMemberships
  readonly receivedRequests: ReceivedRequests
  readonly sentRequests: SentRequests
  /** Finishes what an earlier daemon has left open. Must run after this host has published its record. */
  start(): void
  inviteScope(network: string): Promise<InviteScope>
  listOwn(): readonly NetworkRow[]
  /** Probes the doors of this host and the DNS of its exit. */
  firewallProblems(): Promise<Problem[]>
  readonly api: Pick<Service, ChangeMethod | ReportMethod | ExitMethod>
}

/** Must run before the first reconciliation, because it reserves the attachments of this host's private networks. */
export function createNetworks(needs: Needs, cleanup: AsyncDisposableStack): HostNetworks {
  const { dir, host, store, settings, doors, eventLog, topologies, attachments, unlessCloned } = needs
  const self = host.identity.id
  const memberships = new NetworkMemberships(store)
  const admission = new NetworkAdmission({ ...needs, self, memberships })
  const upkeep = cleanup.adopt(new NetworkUpkeep({ ...needs, memberships }), (one) => one.close())
  const names = new NetworkNames(() => settings.hostsFile, dir)
  const nameService = new NameService({
    dnsServers: () => settings.dnsServers,
    usesResolved: () => settings.systemdResolved,
    onFailure: (message) => eventLog.add('network-failed', null, message)
  })
  cleanup.defer(() => nameService.close())
  const entries = cleanup.adopt(new OwnEntries(needs), (one) => one.close())
  const joined = new JoinedNetworks({ ...needs, memberships, names, nameService, entries })
  cleanup.defer(() => joined.close())
  topologies.onApplied((violin) => joined.acceptSubnets(violin))
  const receivedRequests = cleanup.adopt(new ReceivedRequests({ ...needs, admission }), (one) => one.close())
  const sentRequests = cleanup.adopt(new SentRequests(needs), (one) => one.close())
  const parts = { ...needs, memberships, admission, entries, joined, receivedRequests, sentRequests }
  const exits = cleanup.adopt(new Exits(parts), (one) => one.upkeep.close())
  doors.firewalls.declare(() => memberPassages({ self, memberships, joined, exits: exits.upkeep }))
  const networks = new Networks({ ...parts, exits: exits.upkeep })
  const ownName = cleanup.adopt(new OwnName(parts), (one) => one.close())
  const pendingJoins = cleanup.adopt(new PendingJoins({ ...parts, networks, ownName }), (one) => one.close())
  const start = (): void => {
    upkeep.check()
    ownName.start()
    void pendingJoins.start()
    void attachments.removeStale((violin) => memberships.get(violin)?.entity === null)
  }
  const firewallProblems = async (): Promise<Problem[]> =>
    (await Promise.all([doors.firewalls.problems(), exits.nameProblems()])).flat()
  const api: HostNetworks['api'] = {
    createNetwork: (request) => networks.create(request),
    joinNetwork: (request) => pendingJoins.join(request),
    async finishJoin() {
      const unanswered = await needs.dialHints()
      // A member that has had the records of its mesh needs the warning, not a wait for a connection.
      if (unanswered.length > 0 && isLostMember(needs)) return { name: needs.host.identity.name, unanswered }
      return { ...(await finishJoin({ ...needs, ownName })), ...(unanswered.length > 0 && { unanswered }) }
    },
    leaveNetwork: ({ name }) => unlessCloned(pendingJoins.leave(name)),
    enableNetworkIpv6: ({ name }) => networks.enableIpv6(name),
    rename: ({ name }) => unlessCloned(ownName.rename(name)),
    ownership: ({ name, isNetwork = false }) => {
      const network = isNetwork ? joinedOrOwned(parts, name) : null
      return Promise.resolve(needs.violins.ownership(network ?? needs.violins.find(name)))
    },
    networks: () => listNetworks({ ...parts, exits }),
    network: ({ name }) => showNetwork({ ...parts, exits }, name),
    firewalls: async () => ({ warnings: (await firewallProblems()).map(sentenceOf) }),
    networkRules: ({ name }) => showRules(parts, name),
    explainAccess: (question) => Promise.resolve().then(() => explainAccess(parts, question)),
    ...exitApi(exits)
  }
  return {
    networks,
    joined,
    exits,
    memberships,
    receivedRequests,
    sentRequests,
    start,
    inviteScope: (name) => inviteScope(parts, name),
    listOwn: () => listOwnNetworks({ ...parts, exits }),
    firewallProblems,
    api
  }
}

function exitApi(exits: Exits): Pick<Service, ExitMethod> {
  return {
    exit: async () => ({ use: await exits.upkeep.use() }),
    useExit: ({ name, exits: wanted = [] }) => exits.use(name, wanted),
    stopExit: () => exits.stop(),
    offerExit: ({ name, undo = false }) => exits.offer(name, !undo),
    allowExit: ({ name, member, undo = false }) => exits.allow(name, member, !undo)
  }
}

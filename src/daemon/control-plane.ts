/**
 * Creates the control plane of one host: records, decisions and views. The daemon uses it with real slices, and tests
 * use it with simulated slices.
 */
import { networkFingerprint } from '#core/admission/token.ts'
import { hex } from '#core/base/derive.ts'
import type { Log } from '#core/base/log.ts'
import type { Limits } from '#core/layout/limits.ts'
import type { ImageStore } from '#images/store.ts'
import { createMesh } from '#mesh/mesh.ts'
import type { Mesh, NetworkMismatch } from '#mesh/contract.ts'
import type { Store } from '#store/contract.ts'
import { isAcknowledged, limitUnsentOf } from '#syscalls/sockets/tcp.ts'
import { crypto } from './local/crypto.ts'
import { directTo, prepareListener } from './local/mesh-sockets.ts'
import { proxyTo } from './local/mesh-proxy.ts'
import type { Doors } from './doors/doors.ts'
import { Images } from './images/images.ts'
import type { EventLog } from './events/event-log.ts'
import { type Identity, networkKeyName } from './local/identity.ts'
import type { Settings } from './local/settings.ts'
import { createMembership, type Membership } from './membership/create.ts'
import { type Host, localMembership } from './peers/host.ts'
import { knownPeers } from './peers/known-peers.ts'
import { Loads } from './peers/loads.ts'
import { RoundTrips } from './peers/round-trips.ts'
import { Peers } from './peers/peers.ts'
import type { Records } from './records/records.ts'
import { createRuntime, type Runtime } from './runtime/create.ts'
import type { Slices } from './slices/slices.ts'
import { createStatus, type Status } from './status/create.ts'
import type { PathRates } from './trunks/path-rates.ts'
import { createEditing, type Editing } from './editing.ts'

export interface ControlPlaneParts {
  readonly dir: string
  readonly host: Host
  readonly store: Store
  readonly eventLog: EventLog
  readonly records: Records
  readonly mesh: Mesh
  readonly settings: Settings
  readonly doors: Doors
  readonly slices: Slices
  readonly pathRates: PathRates
  readonly imageStore: ImageStore
  readonly log: Log
}

export interface ControlPlane extends Runtime, Status, Editing, Membership {
  readonly peers: Peers
  readonly images: Images
  readonly loads: Loads
}

/** Creates the control plane; `cleanup` closes it. */
export function createControlPlane(parts: ControlPlaneParts, cleanup: AsyncDisposableStack): ControlPlane {
  const { dir, host, store, eventLog, records, mesh, settings, doors, slices, pathRates, imageStore, log } =
    parts
  const limits = (): Limits => settings.limits
  const peers = cleanup.adopt(new Peers({ host, records, store, mesh, eventLog, log }), (one) => one.close())
  const common = { host, records, mesh, peers, eventLog, log }
  const images = cleanup.adopt(
    new Images({
      ...common,
      store: imageStore,
      database: store,
      owners: () => host.ownerKeys.map(({ signer }) => signer.publicKey),
      settings,
      limits
    }),
    (one) => one.close()
  )
  const loads = new Loads(host, records, mesh, limits, peers.coordinates)
  const runtime = createRuntime({ ...common, dir, slices, doors, images, settings }, cleanup)
  const { reconciler } = runtime
  const status = createStatus({ ...common, images, slices, reconciler, pathRates }, cleanup)
  const roundTrips = new RoundTrips(mesh)
  const editing = createEditing(
    { ...common, ...runtime, store, slices, doors, loads, roundTrips, images, limits },
    status,
    cleanup
  )
  const membership = createMembership({ ...common, dir, store })
  return { peers, images, loads, ...runtime, ...status, ...editing, ...membership }
}

/** Connects this host to its mesh. */
export function createHostMesh(
  parts: Pick<ControlPlaneParts, 'host' | 'records' | 'store' | 'eventLog' | 'log'>,
  options: {
    readonly listen: readonly string[]
    readonly mdns: boolean
    readonly announce?: readonly string[]
    readonly relays?: () => boolean
    readonly forwarded?: () => readonly string[]
  }
): Promise<Mesh> {
  const { host, records, store, eventLog, log } = parts
  const { identity } = host
  return createMesh({
    proxyTo,
    directTo,
    prepareListener,
    isAcknowledged,
    limitUnsent: limitUnsentOf,
    hostSeed: identity.hostSeed,
    networkKey: identity.networkKey,
    onNetworkMismatch: (mismatch) =>
      eventLog.add('network-key', null, describeNetworkMismatch(identity, mismatch)),
    listen: options.listen,
    meshId: identity.mesh,
    presentation: () => host.chain.bytes,
    admit: (peer, presented) => {
      const isMember = records.membership.admits(peer, presented)
      if (!isMember) log.info('refused a host without a valid membership', { peer })
      return isMember
    },
    refusalReason: (peer, presented) => records.membership.exclusionProof(peer, presented),
    onRefused: (why, peer) => records.learnExclusion(why, host.chain, peer),
    knownPeers: () => (localMembership(host, records) === 'revoked' ? [] : knownPeers(host, records, store)),
    announce: options.announce ?? [],
    mdns: options.mdns,
    relays: options.relays ?? (() => true),
    forwarded: options.forwarded ?? (() => []),
    log: log.debug
  })
}

/** Describes how this host's network key differs from the key of the members that it dials. */
function describeNetworkMismatch({ networkKey }: Identity, mismatch: NetworkMismatch): string {
  const print = networkKey === null ? '' : ` (${hex(networkFingerprint(networkKey, crypto))})`
  const file = `identity/${networkKeyName}`
  switch (mismatch) {
    case 'open':
      return `the mesh has no network key, but this host has one${print}; move ${file} away and restart the daemon`
    case 'closed':
      return `the mesh has a network key, but this host has none; copy ${file} from another host and restart the daemon`
    case 'other-key':
      return `this host has the wrong network key${print}; copy ${file} from another host and restart the daemon`
  }
}

/** Gives the mesh this host's keys, sockets and rules of admission. */
import { type Diagnosis, sentenceOf } from '#core/base/diagnosis.ts'
import { networkFingerprint } from '#core/admission/token.ts'
import { hex } from '#core/base/derive.ts'
import type { Mesh, NetworkMismatch } from '#mesh/contract.ts'
import { isPrivateBeyondUplink } from '#mesh/interfaces.ts'
import { createMesh } from '#mesh/mesh.ts'
import { isAcknowledged, limitUnsentOf } from '#syscalls/sockets/tcp.ts'
import { crypto } from '../local/crypto.ts'
import { type Identity, networkKeyName } from '../local/identity.ts'
import { proxyTo } from '../local/mesh-proxy.ts'
import { directTo } from '../local/mesh-sockets.ts'
import type { HostParts } from './host-parts.ts'
import { localMembership } from './host.ts'
import { knownPeers } from './known-peers.ts'

/** Connects this host to its mesh. */
export function createHostMesh(
  parts: HostParts<'host' | 'records' | 'store' | 'eventLog' | 'log'>,
  options: {
    readonly listen: readonly string[]
    readonly mdns: boolean
    readonly announce?: readonly string[]
    readonly dialsPrivate?: () => boolean
    readonly relays?: () => boolean
    readonly onKeyMismatch?: (mismatch: Diagnosis) => void
    readonly forwarded?: () => readonly string[]
  }
): Promise<Mesh> {
  const { host, records, store, eventLog, log } = parts
  const { identity } = host
  return createMesh({
    proxyTo,
    directTo: (address, port) =>
      options.dialsPrivate?.() === false && isPrivateBeyondUplink(address)
        ? () => Promise.reject(new Error(`the setting dialPrivate forbids ${address}`))
        : directTo(address, port),
    isAcknowledged,
    limitUnsent: limitUnsentOf,
    hostSeed: identity.hostSeed,
    networkKey: identity.networkKey,
    onNetworkMismatch: (mismatch) => {
      const diagnosis = describeNetworkMismatch(identity, mismatch)
      eventLog.add('network-key', null, sentenceOf(diagnosis))
      options.onKeyMismatch?.(diagnosis)
    },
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
    nameOf: (peer) => records.nameOf(peer) ?? peer,
    hasLeft: (peer) => records.membership.hasLeft(peer),
    knownPeers: () => (localMembership(host, records) === 'revoked' ? [] : knownPeers(host, records, store)),
    announce: options.announce ?? [],
    mdns: options.mdns,
    relays: options.relays ?? (() => true),
    forwarded: options.forwarded ?? (() => []),
    log: log.debug
  })
}

/** Describes how this host's network key differs from the key of the members that it dials. */
function describeNetworkMismatch({ networkKey }: Identity, mismatch: NetworkMismatch): Diagnosis {
  const print = networkKey === null ? '' : ` (${hex(networkFingerprint(networkKey, crypto))})`
  const file = `identity/${networkKeyName}`
  switch (mismatch) {
    case 'open':
      return {
        detail: `the mesh has no network key, but this host has one${print}`,
        remedy: `move ${file} away and restart the daemon`
      }
    case 'closed':
      return {
        detail: `the mesh has a network key, but this host has none`,
        remedy: `copy ${file} from another host and restart the daemon`
      }
    case 'other-key':
      return {
        detail: `this host has the wrong network key${print}`,
        remedy: `copy ${file} from another host and restart the daemon`
      }
  }
}

/**
 * Converts the ids and keys of hosts to those of libp2p, and back.
 */
import { createPrivateKey } from 'node:crypto'
import { privateKeyFromRaw } from '@libp2p/crypto/keys'
import { peerIdFromString } from '@libp2p/peer-id'
import { ViolinError } from '#core/base/errors.ts'
import type { HostId } from '#core/base/ids.ts'
import type { PeerId, PrivateKey } from '@libp2p/interface'
import type { MeshOptions } from './contract.ts'

/** The DER encoding of an Ed25519 private key begins with these bytes (RFC 8410). */
const pkcs8Prefix = Buffer.from('302e020100300506032b657004220420', 'hex')

/** Returns the key of a 32-byte Ed25519 seed. libp2p's own derivation takes a tenth of a second of a daemon's start. */
export function privateKeyOfSeed(seed: Uint8Array): PrivateKey {
  const key = createPrivateKey({ key: Buffer.concat([pkcs8Prefix, seed]), format: 'der', type: 'pkcs8' })
  const { x = '' } = key.export({ format: 'jwk' })
  return privateKeyFromRaw(Uint8Array.from([...seed, ...Buffer.from(x, 'base64url')]))
}

export function hostIdOfPeer(peer: PeerId): HostId {
  return peer.toString() as HostId
}

/** Returns the name of a peer for errors; its id if no name is known. */
export function nameOfPeer({ nameOf }: Pick<MeshOptions, 'nameOf'>, peer: HostId): string {
  return nameOf?.(peer) ?? peer
}

/** Throws ViolinError `unknown-host` if the text is not a peer id. */
export function peerIdOf(host: HostId): PeerId {
  try {
    return peerIdFromString(host)
  } catch (error: unknown) {
    throw new ViolinError(
      'unknown-host',
      `${JSON.stringify(host.slice(0, 80))} is not a peer id`,
      'name a host by its id',
      {
        cause: error
      }
    )
  }
}

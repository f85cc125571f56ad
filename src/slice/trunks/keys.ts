/**
 * The key agreement of a trunk, on the main thread: creates this side's key share, and derives the session from both
 * key shares. The daemons exchange the key shares over an authenticated stream, which proves their owners.
 */
import { createHash, type KeyObject, randomInt } from 'node:crypto'
import { unhex } from '#core/base/derive.ts'
import { ViolinError } from '#core/base/errors.ts'
import type { HostId, HostKey, ViolinId } from '#core/base/ids.ts'
import type { KeyShare } from '../status.ts'
import type { TrunkSessionParams } from '../forwarder/base/contract.ts'
import { expandPhase, generateDhKey, keysOfSide, sharedSecret } from '../forwarder/crypto/key-schedule.ts'
import { answerKem, type KemPart, offerKem } from './kem.ts'

/** This side's key share and its private keys, which never leave the process. */
export interface LocalHalf {
  readonly half: KeyShare
  readonly privateKey: KeyObject
  /** Null: the peer supports only X25519, as release 0.6.0 does on Node 22. */
  readonly kem: KemPart | null
}

/**
 * Creates a key share for a socket with the addresses `candidates`. `answers` is the peer's key share to which the new key share
 * replies; null: the new key share is an offer. Without `answers`, the new key share has no ML-KEM part. Throws ViolinError
 * `refused` for an invalid key.
 */
export function createKeyShare(candidates: KeyShare['candidates'], answers?: KeyShare | null): LocalHalf {
  const key = generateDhKey()
  const kem = createKemPart(answers)
  const half = {
    publicKey: Buffer.from(key.publicKey).toString('hex'),
    index: randomInt(1, 2 ** 32),
    candidates,
    ...(kem === null ? {} : { kem: kem.text })
  }
  return { half, privateKey: key.privateKey, kem }
}

function createKemPart(answers: KeyShare | null | undefined): KemPart | null {
  if (answers === null) return offerKem()
  return answers?.kem === undefined ? null : answerKem(answers.kem)
}

export interface TrunkParties {
  readonly violin: ViolinId
  readonly self: HostId
  readonly peer: HostId
  readonly peerKey: HostKey
  readonly own: LocalHalf
  readonly peerHalf: KeyShare
  readonly authForMs: number
}

/**
 * Derives the session from both key shares. Both sides get the same keys. Throws ViolinError `refused` for an invalid key share.
 */
export function deriveTrunkSession(parties: TrunkParties): TrunkSessionParams {
  const { own, peerHalf } = parties
  const peerPublic = unhex(peerHalf.publicKey)
  const shared = peerPublic === null ? null : sharedSecret(own.privateKey, peerPublic)
  const index = peerHalf.index
  const isHybrid = own.kem !== null && peerHalf.kem !== undefined
  const kemSecret = isHybrid ? own.kem.secretWith(peerHalf.kem) : new Uint8Array(0)
  if (shared === null || kemSecret === null || !Number.isInteger(index) || index < 1 || index >= 2 ** 32) {
    throw new ViolinError(
      'refused',
      `${parties.peer} sent an invalid key for the trunk`,
      'run the same release of violin on both hosts'
    )
  }
  const initiator = parties.self < parties.peer
  const label = isHybrid ? 'violin trunk 2' : 'violin trunk 1'
  const secrets = expandPhase(
    Buffer.concat([kemSecret, shared]),
    transcript(label, parties, initiator),
    label
  )
  return {
    peer: parties.peerKey,
    localIndex: own.half.index,
    remoteIndex: index,
    ...keysOfSide(secrets, initiator),
    initiator,
    candidates: peerHalf.candidates,
    authForMs: parties.authForMs
  }
}

/** Derives the session of one forwarding thread from the session that both hosts agreed for all of them. */
export function deriveThreadSession(session: TrunkSessionParams, thread: number): TrunkSessionParams {
  const secrets = expandPhase(session.chainKey, new Uint8Array(0), `violin trunk thread ${thread}`)
  return { ...session, ...keysOfSide(secrets, session.initiator), thread }
}

/** Hashes all data on which both sides must agree. The initiator's part comes first. */
function transcript(label: string, parties: TrunkParties, initiator: boolean): Uint8Array {
  const part = (host: HostId, { publicKey, index, kem }: KeyShare): unknown[] =>
    label === 'violin trunk 1' ? [host, publicKey, index] : [host, publicKey, index, kem]
  const ownPart = part(parties.self, parties.own.half)
  const peer = part(parties.peer, parties.peerHalf)
  const text = JSON.stringify([label, parties.violin, ...(initiator ? [ownPart, peer] : [peer, ownPart])])
  return createHash('sha256').update(text).digest()
}

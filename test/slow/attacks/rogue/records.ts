/** Provides the sync messages of attacks, and records that no correct host would sign. */
import { lpStream } from '@libp2p/utils'
import { linksToWire } from '#core/admission/link.ts'
import { keyBytes } from '#core/admission/host-id.ts'
import { ascii } from '#core/base/derive.ts'
import type { PublicKey, Signer, WallTime } from '#core/base/ids.ts'
import { type HostBody, bodyToWire, recordKinds, violinIdOf } from '#core/records/format/bodies.ts'
import { concatBytes, encodeCbor } from '#core/base/cbor.ts'
import type { RecordDraft, Scope, SignedRecord } from '#core/records/record.ts'
import { RecordSet } from '#core/records/set.ts'
import { applySync, syncRequest } from '#core/records/sync.ts'
import { crypto } from '#daemon/local/crypto.ts'
import type { Host } from '#daemon/peers/host.ts'
import { maxAnswerBytes } from '#mesh/bounds.ts'
import type { Rogue } from './member.ts'

/** The attacker, the records that it knows, and the end of the attack. */
export interface Attack {
  readonly self: Host
  readonly rogue: Rogue
  readonly target: { readonly ip: string; readonly port: number }
  readonly until: number
  /** Further arguments: hosts, ids, or keys of the DHT. */
  readonly words: readonly string[]
}

export const dayMs: number = 24 * 3600 * 1000
/** Gossipsub topic of host records and revocations. */
export const meshTopic = 'mesh'

/** Returns all records that the target sends to a member. */
export async function allRecords(
  { self, rogue }: Pick<Attack, 'self' | 'rogue'>,
  scopes: readonly Scope[] = ['mesh']
): Promise<SignedRecord[]> {
  const now = Date.now() as WallTime
  const set = new RecordSet({ root: self.identity.mesh, crypto })
  const access = { allows: () => true, wants: () => true, provesHolder: () => true }
  let request: Uint8Array | null = syncRequest(set, scopes, now)
  for (let round = 0; request !== null && round < 64; round++) {
    request = applySync(set, await ask(rogue, 'sync', request), now, access).next
  }
  return [...set.all()]
}

/** Sends a request; returns the answer, or throws its error. */
export async function ask(rogue: Rogue, name: string, body: Uint8Array): Promise<Uint8Array> {
  const stream = await rogue.open(name)
  const signal = AbortSignal.timeout(10_000)
  const wire = lpStream(stream, { maxDataLength: maxAnswerBytes + 1, maxBufferSize: 4 * maxAnswerBytes })
  await wire.write(body, { signal })
  await stream.close({ signal })
  const answer = (await wire.read({ signal })).subarray()
  if (answer[0] !== 0) throw new Error(Buffer.from(answer.subarray(1)).toString())
  return answer.subarray(1)
}

/** Returns a sync message with records and without requests. */
export function syncMessageWith(records: readonly Uint8Array[]): Uint8Array {
  return encodeCbor([2, Date.now(), [], records])
}

export function hostBody(self: Host, change: Partial<HostBody> = {}): HostBody {
  return {
    host: self.identity.id,
    name: self.identity.name,
    addresses: [],
    capacity: { memoryMiB: 1, cpus: 1 },
    coordinate: [],
    software: '0.1.0',
    protocols: [],
    draining: false,
    left: false,
    clockAheadMs: 0,
    owner: null,
    ...change
  }
}

export function flipped(bytes: Uint8Array, at: number): Uint8Array {
  const copy = Uint8Array.from(bytes)
  copy[at] = (copy[at] ?? 0) ^ 1
  return copy
}

/** Signs a record without any checks of its content or author. */
export function signUnchecked(draft: RecordDraft, signer: Signer, root: PublicKey): Uint8Array {
  const fields = [
    1,
    recordKinds.indexOf(draft.kind),
    keyBytes(signer.publicKey),
    ascii(keyOf(draft)),
    draft.version,
    draft.issuedAt,
    draft.expiresAt,
    draft.chain === null ? [] : linksToWire(draft.chain.links),
    bodyToWire(draft.kind, draft.body)
  ]
  const signed = concatBytes(ascii(`violin record ${draft.kind} 1\0`), keyBytes(root), encodeCbor(fields))
  return encodeCbor([...fields, signer.sign(signed)])
}

function keyOf({ kind, body }: RecordDraft): string {
  if (kind === 'revocation') return body.key
  if (kind === 'violin') return violinIdOf(body.founding, crypto)
  return kind === 'runs' ? body.violin : ''
}

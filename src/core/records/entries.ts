/** Applies the `entry` records and the revocations to the owner's version of a private network. */
import { hostIdOf, publicKeyOf } from '../admission/host-id.ts'
import { concatBytes, encodeCbor } from '../base/cbor.ts'
import { ascii } from '../base/derive.ts'
import type { Crypto, HostId, PublicKey, Signer, ViolinId, WallTime } from '../base/ids.ts'
import { entryOf, withoutAttachedHosts } from '../layout/networks.ts'
import { type NetworkSpecs, type StatedEntry, withStatedEntries } from '../networks/stated-entries.ts'
import type { Spec } from '../spec/spec.ts'
import type { Confirmation } from './format/entry-body.ts'
import type { EntryRecord, SignedRecord } from './record.ts'

/** The `entry` records of one VIOLIN. */
export type Entries = ReadonlyMap<HostId, EntryRecord>

/** A private network, as its records describe it. */
export interface NetworkView extends NetworkSpecs {
  /** The hosts whose entry has a valid confirmation. */
  readonly confirmed: ReadonlySet<HostId>
}

export function entriesAmong(records: Iterable<SignedRecord>): Entries {
  const entries = new Map<HostId, EntryRecord>()
  for (const record of records) if (record.kind === 'entry') entries.set(record.chain?.host as HostId, record)
  return entries
}

/** Returns the hosts that hold a VIOLIN because of their entry alone. `spec` is null after the deletion. */
export function statingHosts(spec: Spec | null, entries: Entries): HostId[] {
  if (spec !== null && spec.admit !== 'members') return []
  return [...entries].flatMap(([host, { body }]) => (body.entry === 'withdrawn' ? [] : [host]))
}

/** Returns a private network without its revoked hosts, and with the entries of the others; null: the VIOLIN is none. */
export function viewNetwork(
  spec: Spec | null,
  entries: Entries,
  revoked: ReadonlyMap<PublicKey, unknown>,
  crypto: Crypto
): NetworkView | null {
  if (spec?.admit === undefined) return null
  const signed = withoutAttachedHosts(spec, (host) => revoked.has(publicKeyOf(host) as PublicKey))
  const statements = [...entries].flatMap(([host, record]) => {
    const { entry, confirmation } = record.body
    if (entry === 'withdrawn') return []
    const witness = confirmation === null ? host : hostIdOf(confirmation.witness)
    // Anybody can create a key, so the witness must be a member of the mesh.
    const isKnown = witness !== host && (entries.has(witness) || entryOf(signed, witness) !== undefined)
    return [{ host, entry, confirmedAt: isKnown ? confirmedAt(record, crypto) : 0 }]
  })
  const confirmed = new Set(statements.filter((one) => one.confirmedAt > 0).map(({ host }) => host))
  return { signed, effective: withStatedEntries(signed, statements), confirmed }
}

/** Signs that the name and the addresses of an entry are free for a host. */
export function confirmEntry(
  violin: ViolinId,
  host: HostId,
  entry: StatedEntry,
  at: WallTime,
  witness: Signer
): Confirmation {
  return { witness: witness.publicKey, at, signature: witness.sign(confirmedBytes(violin, host, entry, at)) }
}

const verified = new WeakMap<EntryRecord, number>()

/** Returns the date of a record's confirmation; 0: it has none, or the signature does not verify. */
function confirmedAt(record: EntryRecord, crypto: Crypto): number {
  const { violin, entry, confirmation } = record.body
  if (confirmation === null || typeof entry === 'string') return 0
  const { witness, at, signature } = confirmation
  const host = record.chain?.host as HostId
  return verified.getOrInsertComputed(record, () =>
    crypto.verify(witness, confirmedBytes(violin, host, entry, at), signature) ? at : 0
  )
}

function confirmedBytes(
  violin: ViolinId,
  host: HostId,
  { name, addresses }: StatedEntry,
  at: WallTime
): Uint8Array {
  return concatBytes(ascii('violin entry 1\0'), encodeCbor([violin, host, name, addresses, at]))
}

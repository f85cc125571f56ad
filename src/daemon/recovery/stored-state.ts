/** Selects the entries of the store that a recovery file needs, and stores those of a file. */
import * as z from 'zod'
import type { StoredState } from '#api/recovery.ts'
import type { HostId, PublicKey, ViolinId, WallTime } from '#core/base/ids.ts'
import type { SignedRecord } from '#core/records/record.ts'
import { RecordSet } from '#core/records/set.ts'
import { viewRecords } from '#core/records/view.ts'
import { asBytes, asJson } from '#store/codecs.ts'
import type { Store } from '#store/contract.ts'
import { sectionsInBackups } from '#store/sections.ts'
import { Table } from '#store/table.ts'
import { crypto } from '../local/crypto.ts'
import { type OwnerKeys, ownerKeyFor } from '../peers/owner-keys.ts'
import { storeKey } from '../records/record-store.ts'

const unconfirmedEntry = z.object({ records: z.array(z.base64()), savedHost: z.string() })
const unconfirmedIn = (store: Store): Table<string, { records: readonly string[]; savedHost: string }> =>
  new Table(store, 'unconfirmed', asJson(unconfirmedEntry))

export const marksIn = (store: Store): Table<'restored', Uint8Array> => new Table(store, 'daemon', asBytes)

export interface Unconfirmed {
  readonly id: ViolinId
  readonly records: readonly string[]
  /** The host whose file had the records. */
  readonly savedHost: HostId
}

export const toBase64 = (bytes: Uint8Array): string => Buffer.from(bytes).toString('base64')
export const fromBase64 = (text: string): Uint8Array => new Uint8Array(Buffer.from(text, 'base64'))

/** Returns the set of the valid ones among these records. */
export function recordSetOf(root: PublicKey, records: readonly Uint8Array[]): RecordSet {
  const set = new RecordSet({ root, crypto })
  for (const bytes of records) set.merge(bytes, Date.now() as WallTime)
  return set
}

/** Returns the versions and the deletion of a VIOLIN in a set. */
export function versionsIn(set: RecordSet, violin: ViolinId): readonly SignedRecord[] {
  return set.entries(violin).filter(({ kind }) => kind === 'violin')
}

/** Returns what a recovery file needs of a store and of the records in it. */
export function readStoredState(store: Store, records: RecordSet, keys: OwnerKeys): StoredState {
  const now = Date.now() as WallTime
  const set = records.fork()
  for (const one of loadUnconfirmed(store)) for (const text of one.records) set.merge(fromBase64(text), now)
  const owned = [...viewRecords(set, now).violins.values()].filter(
    (violin) => ownerKeyFor(keys, violin) !== null
  )
  // Only the store has the expired records of members that are off, and no other host sends those.
  const stored = store.entries('records').filter(({ key }) => key.startsWith('host '))
  const meshRecords = new Map([
    ...stored.map(({ key, value }) => [key, value] as const),
    ...set.entries('mesh').map((record) => [storeKey(record), record.bytes] as const)
  ])
  const entries = [
    ...sectionsInBackups.flatMap((section) => store.entries(section).map((entry) => ({ section, ...entry }))),
    ...Array.from(meshRecords, ([key, value]) => ({ section: 'records', key, value }))
  ]
  return {
    entries: entries.map(({ section, key, value }) => ({ section, key, value: toBase64(value) })),
    violins: owned.map(({ id }) => ({ id, records: versionsIn(set, id).map(({ bytes }) => toBase64(bytes)) }))
  }
}

/** Stores the entries of a file. An entry that the store has already is newer, and stays. */
export async function writeEntries(store: Store, { entries }: StoredState): Promise<void> {
  const changes = entries
    .filter(({ section }) => section === 'records' || sectionsInBackups.includes(section))
    .filter(({ section, key }) => store.get(section, key) === null)
    .map(({ section, key, value }) => ({ section, key, value: fromBase64(value) }))
  await store.write(changes, { sync: true })
}

/** Returns the records of the mesh in a file: those of hosts, and revocations. */
export function meshRecordsOf({ entries }: StoredState): Uint8Array[] {
  return entries.filter(({ section }) => section === 'records').map(({ value }) => fromBase64(value))
}

export function loadUnconfirmed(store: Store): Unconfirmed[] {
  return unconfirmedIn(store)
    .all()
    .map(([id, entry]) => ({ id, ...entry }) as Unconfirmed)
}

export async function saveUnconfirmed(
  store: Store,
  violins: StoredState['violins'],
  savedHost: HostId
): Promise<void> {
  const changes = violins.map(({ id, records }) => unconfirmedIn(store).change(id, { records, savedHost }))
  await store.write(changes, { sync: true })
}

export async function deleteUnconfirmed(store: Store, violin: ViolinId): Promise<void> {
  await unconfirmedIn(store).set(violin, undefined)
}

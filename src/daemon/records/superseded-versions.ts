/**
 * Remembers the last version of each VIOLIN that this host signed. Warns the operator if a version supersedes it
 * without being based on it. Then the owner key is in use on two machines, or this host was restored from a backup.
 */
import * as z from 'zod'
import type { HostId, ViolinId, WallTime } from '#core/base/ids.ts'
import type { SignedRecord, ViolinRecord } from '#core/records/record.ts'
import {
  type SupersededVersion,
  contentHash,
  isBasedOn,
  supersededBy,
  signedVersionOf
} from '#core/records/lineage.ts'
import type { ViolinView } from '#core/records/view.ts'
import { parseJsonBytes } from '#store/codecs.ts'
import { crypto } from '../local/crypto.ts'
import type { RecordChange } from './record-store.ts'

/** As stored. */
const storedVersion = z.strictObject({
  version: z.int(),
  at: z.int().transform((at) => at as WallTime),
  hash: z.string(),
  /** Hash of its content ({@link contentHash}). */
  content: z.string(),
  /** Whether the operator was warned of the loss. */
  told: z.boolean()
})
type StoredVersion = z.infer<typeof storedVersion>

export interface SupersededVersionsParts {
  readonly self: HostId
  /** Stored versions, by VIOLIN. */
  readonly entries: readonly { readonly key: string; readonly value: Uint8Array }[]
  readonly write: (changes: readonly RecordChange[]) => void
  readonly onSuperseded: (violin: ViolinView, lost: SupersededVersion) => void
}

export class SupersededVersions {
  readonly #parts: SupersededVersionsParts
  readonly #signed: Map<ViolinId, StoredVersion>

  constructor(parts: SupersededVersionsParts) {
    this.#parts = parts
    this.#signed = new Map(
      parts.entries.flatMap(({ key, value }) => {
        const stored = parseVersion(value)
        return stored === null ? [] : [[key as ViolinId, stored]]
      })
    )
  }

  /** Returns the VIOLINs of which a version was signed here. */
  violins(): readonly ViolinId[] {
    return [...this.#signed.keys()]
  }

  /** Returns the change to write together with a version that is signed here. */
  changeFor(record: ViolinRecord): RecordChange {
    return changeOf(record.key as ViolinId, versionOf(record))
  }

  /** Notes a version that was signed here, after the change from {@link changeFor} was written. */
  noteSigned(record: ViolinRecord): void {
    const stored = versionOf(record)
    if (stored === null) this.#signed.delete(record.key as ViolinId)
    else this.#signed.set(record.key as ViolinId, stored)
  }

  /** Compares the current version with the one signed here, and reports a loss once. */
  check(violin: ViolinView): void {
    const lost = this.#lostTo(violin)
    if (lost === null) return
    const stored = this.#signed.get(violin.id) as StoredVersion
    // Nothing is lost if the VIOLIN was deleted, or if both versions have the same content.
    if (violin.ended !== null || stored.content === contentOf(violin.record)) return this.forget(violin.id)
    if (stored.told) return
    const reported = { ...stored, told: true }
    this.#signed.set(violin.id, reported)
    this.#parts.write([changeOf(violin.id, reported)])
    this.#parts.onSuperseded(violin, lost)
  }

  /**
   * Returns the version signed here that was superseded, until it is signed again or {@link acknowledge}d; null: none.
   */
  lost(violin: ViolinView): SupersededVersion | null {
    return this.#signed.get(violin.id)?.told === true ? this.#lostTo(violin) : null
  }

  /** Accepts the current version: nothing is reported any more. */
  acknowledge(violin: ViolinView): void {
    if (this.#lostTo(violin) !== null) this.forget(violin.id)
  }

  forget(violin: ViolinId): void {
    if (this.#signed.delete(violin)) this.#parts.write([changeOf(violin, null)])
  }

  #lostTo(violin: ViolinView): SupersededVersion | null {
    const stored = this.#signed.get(violin.id)
    if (stored === undefined) return null
    const signed = { ...stored, host: this.#parts.self }
    // In a shared VIOLIN, only a record of the same key replaces a whole version.
    if (violin.sharing?.records.some((record) => isBasedOn(record, signed)) === true) return null
    return supersededBy(violin.record, signed)
  }
}

/** Reads a stored version; null: the entry is invalid, and a loss goes unreported. */
function parseVersion(value: Uint8Array): StoredVersion | null {
  return storedVersion.safeParse(parseJsonBytes(value)).data ?? null
}

/** The known results of {@link contentHash}, which takes a second for the largest VIOLIN. */
export const contentHashes: WeakMap<SignedRecord, string> = new WeakMap()

function contentOf(record: ViolinRecord): string {
  return contentHashes.getOrInsertComputed(record, () => contentHash(record.body, crypto))
}

/** Returns the data to store for a version; null for a deletion, which no other version outranks. */
function versionOf(record: ViolinRecord): StoredVersion | null {
  if (record.body.ended !== null) return null
  const { version, at, hash } = signedVersionOf(record)
  return { version, at, hash, content: contentOf(record), told: false }
}

function changeOf(violin: ViolinId, stored: StoredVersion | null): RecordChange {
  const value = stored === null ? null : new TextEncoder().encode(JSON.stringify(stored))
  return { section: 'signed', key: violin, value }
}

/**
 * Describes a lost version, the version that replaced it, and the remedy. `by`: name of the host that signed the current
 * version.
 */
export function describeLost({ version, at, current }: SupersededVersion, by: string): string {
  const [own, other] = [at, current.at].map((time) => new Date(time).toISOString())
  return `version ${version}, signed here at ${own}, was replaced by version ${current.version}, which ${by} signed at ${other} and which lacks these changes; run \`violin up FILE\` again, or repeat the change`
}

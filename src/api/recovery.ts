/** Data of `violin backup` and `violin restore`. Bytes are in base64. */
import type { HostId } from '#core/base/ids.ts'

/** The part of a host's store that belongs into a recovery file. */
export interface StoredState {
  readonly entries: readonly { readonly section: string; readonly key: string; readonly value: string }[]
  /** The signed versions and deletions of the VIOLINs of the host's owner keys. */
  readonly violins: readonly { readonly id: string; readonly records: readonly string[] }[]
}

/** The content of a recovery file. */
export interface Recovery extends StoredState {
  readonly writtenAt: string
  /** The files of `identity/`, by name. */
  readonly identity: Readonly<Record<string, string>>
  /** The last valid `settings.json`. */
  readonly settings: Readonly<Record<string, unknown>>
  /** File sets of the VIOLINs, each with its contents by name. */
  readonly fileSets?: readonly Readonly<Record<string, string>>[]
  /** The files of `classes/`, by path. */
  readonly classFiles?: Readonly<Record<string, string>>
}

/** A recovery file, without its secrets. */
export interface RecoverySummary {
  readonly id: HostId
  readonly name: string
  readonly writtenAt: string
  readonly hasRootKey: boolean
  /** Public keys. */
  readonly ownerKeys: readonly string[]
  /** Names; absent: none. */
  readonly classes?: readonly string[]
}

export interface BackupResult extends RecoverySummary {
  readonly file: string
  readonly isEncrypted: boolean
  /** Names. */
  readonly violins: readonly string[]
  /** The VIOLINs whose files of the topology are not in the file; absent: none. */
  readonly withoutFiles?: readonly string[]
}

/** The VIOLINs of a host after a restore. */
export interface RestoredViolins {
  /** Names of the VIOLINs that the host owns now. */
  readonly violins: readonly string[]
  /** VIOLINs of the file that stay unused until one of these hosts confirms their current version. */
  readonly waiting: readonly { readonly name: string; readonly hosts: readonly string[] }[]
}

/** The result of taking over from the host of a recovery file. */
export interface Succession extends RecoverySummary, RestoredViolins {
  /** The role of this host afterwards. */
  readonly role: 'member' | 'admin'
  readonly warnings: readonly string[]
  /** The argument of `violin revoke` that names the lost host. */
  readonly retire: string
}

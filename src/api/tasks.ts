/** The tasks that the daemon's program does without a running daemon: their options and their results. */
import type { ErrorData } from '#core/base/errors.ts'
import type { HostId, PublicKey } from '#core/base/ids.ts'
import type { DiskFormat, ImageHash } from '#core/spec/image.ts'
import type { JoinNetworkRequest } from './contract.ts'
import type { BackupResult, Recovery, RecoverySummary, StoredState } from './recovery.ts'
import type { Check, FolderState } from './results.ts'

export interface Tasks {
  init: [FoundOptions, Founded]
  /** Returns the id that this host will have after `join`. */
  id: [object, { readonly id: HostId }]
  join: [JoinOptions & { readonly token: string }, Joined]
  /** Stores addresses that the daemon dials at its start, or at `finishJoin`. */
  via: [Pick<JoinOptions, 'via'>, object]
  /** Replaces the identity of a clone. */
  rejoin: [JoinOptions & { readonly token: string }, Rejoined]
  /** Fails unless `replace-mesh` is possible. `state` is the answer of the daemon; null: none runs. */
  'sole-mesh': [{ readonly token: string; readonly state: StoredState | null }, SoleMesh]
  /** Joins, and gives up a mesh that has only this host. */
  'replace-mesh': [ReplaceOptions & { readonly token: string }, Rejoined]
  build: [{ readonly image: string; readonly own: object | null }, BuiltImage]
  kernel: [object, BuiltKernel]
  import: [ImportOptions, ImportResult]
  /** Returns a line for the user. */
  pull: [{ readonly image: string }, string]
  /** Returns the images that cannot be pulled, with the reasons. */
  'pull-lab': [{ readonly images: readonly string[] }, Readonly<Record<string, string>>]
  backup: [BackupOptions, BackupResult]
  /** Returns null if the file needs a passphrase. */
  'read-backup': [{ readonly file: string; readonly passphrase: string | null }, Recovery | null]
  restore: [RestoreOptions, RecoverySummary]
  /** `value` is as the user typed it; null: the default. */
  settings: [
    { readonly change?: { readonly name: string; readonly value: string | null } | undefined },
    HostSettings
  ]
  folder: [object, FolderState]
  /** Lets this host reach the Internet directly again. Returns a line for the user. */
  'exit-off': [object, string]
  doctor: [{ readonly full?: boolean }, { readonly checks: readonly Check[] }]
}

export interface FoundOptions {
  readonly name?: string | undefined
  readonly listen?: readonly string[] | undefined
  /** Without `listen`: uses another port if the default one is in use. */
  readonly anyPort?: boolean | undefined
  /** Addresses at which others reach this host through a NAT. */
  readonly announce?: readonly string[] | undefined
  /** File with the key of a closed network. When founding a mesh, `new` creates a key. */
  readonly networkKey?: string | undefined
}

export interface Founded {
  readonly id: HostId
  readonly name: string
  readonly mesh: PublicKey
  readonly rootKeyFile: string
  readonly listen: readonly string[]
}

export interface JoinOptions extends FoundOptions {
  /** Addresses of members to try before those of the invite. */
  readonly via?: readonly string[] | undefined
  /** The private network that the daemon of the new host joins. */
  readonly network?: JoinNetworkRequest | undefined
}

export interface ReplaceOptions extends JoinOptions {
  /** Whether the operator has agreed to give up a mesh that is in use. */
  readonly givesUp: boolean
  /** Whether the host lends if its operator has made no choice. */
  readonly mayLend: boolean
}

export interface Joined {
  readonly id: HostId
  readonly name: string
  readonly mesh: PublicKey
  /** The member that admitted this host. */
  readonly through: HostId
  readonly listen: readonly string[]
  /** The host had already joined this mesh. `through` may then be the inviter. */
  readonly repeated?: true
  /** The host did not become a member by this invite. */
  readonly otherInvite?: true
  /** The start of the id of the private network that the invite is for. */
  readonly invitedTo?: string
}

export interface BackupOptions {
  readonly file: string
  readonly passphrase: string | null
  /** Replaces an existing file. */
  readonly force: boolean
  /** The answer of the daemon; null: none runs, and the task reads the store. */
  readonly state: StoredState | null
}

/** `listen` and `announce` replace the addresses of the lost machine. */
export interface RestoreOptions extends Pick<FoundOptions, 'listen' | 'announce'> {
  readonly file: string
  readonly content: Recovery
}

/** What ends with a mesh that has only this host. */
export interface SoleMesh {
  readonly violins: readonly string[]
  /** Whether it has kept files, shared folders or checkpoints. */
  readonly hasFiles: boolean
  /** What the operator may still need, such as `the VIOLIN hello`; empty: the mesh is unused. */
  readonly uses: readonly string[]
}

export interface Rejoined extends Joined {
  /** The folder to which the former identity was moved. */
  readonly formerKeys: string
  /** What went to the trash, and what was deleted for lack of space. */
  readonly trashed: readonly string[]
}

export interface BuiltImage {
  readonly name: string
  /** Null: `tiny`, which each host builds itself. */
  readonly hash: ImageHash | null
  readonly folder: string
  readonly seconds: number
}

export interface BuiltKernel extends BuiltImage {
  readonly hash: ImageHash
  /** For example `7.3.4-violin`. */
  readonly release: string
}

export interface ImportOptions {
  /** Its name in messages. */
  readonly file: string
  /** Null: the standard input of the caller. */
  readonly path: string | null
  readonly name: string | null
  /** A second name for the image. */
  readonly alias?: string | undefined
}

export interface ImportResult {
  readonly name: string
  readonly hash: ImageHash
  readonly env: Readonly<Record<string, string>>
  /** Always empty; kept for `--json` compatibility. */
  readonly run: ''
  readonly user: string
  readonly command: readonly string[]
  readonly ports: readonly string[]
  /** Format of a disk image, whose other fields are empty. */
  readonly disk?: DiskFormat
}

export interface HostSettings {
  readonly file: string
  /** All settings in force, with their defaults. */
  readonly values: Readonly<Record<string, unknown>>
  /** The settings that the file states. */
  readonly stated: readonly string[]
  /** Every member can run machines here, and the operator has not chosen that. */
  readonly lendsByDefault: boolean
  /** The mistake in the file; `values` are then the last valid ones. Null: it is valid. */
  readonly error: ErrorData | null
}

/** Decides how long an item stays in the trash of a host, which hosts may use it, and where it can be restored. */
import { ViolinError } from '../base/errors.ts'
import type { HostId, PublicKey, ViolinId } from '../base/ids.ts'
import { announcedOwners } from '../records/format/bodies.ts'
import { isCreatorKey, may } from '../records/sharing/rights.ts'
import type { MeshView } from '../records/view.ts'
import { hasAccepted } from '../records/sharing/consent.ts'
import { type Checkpoint, keepOf, type Spec, type SpecEntity } from '../spec/spec.ts'
import type { VolumeFormat } from '../spec/volumes.ts'
import { keptBindsOf } from './kept-binds.ts'

const trashMs = 7 * 86_400_000
export const trashDays: number = trashMs / 86_400_000
/** The trash keeps this many former roots of a machine without `keep:`, or with `keep: until-change`. */
const scratchRoots = 3
/** Part of each warning of files that the trash cannot keep. */
export const evictionNotice = 'will be deleted for good'

/** Throws ViolinError `trash-full` if a move would delete the only copy of files. `losses`: the warnings of that. */
export function assertNoLoss(losses: readonly string[], verb: 'migrate' | 'drain'): void {
  if (losses.length === 0) return
  const remedy = `copy the files with \`violin cp\` or make room; to delete them, use \`violin ${verb} --yes\``
  throw new ViolinError('trash-full', losses.join('; '), remedy)
}

/** The settings of a machine on which its kept files depend. */
export interface FilesFormat {
  readonly driver: string
  readonly users: boolean
  /** The hash of the disk image below them; null: none. */
  readonly disk: string | null
  /** The paths whose files were in volumes instead; absent: none. */
  readonly volumes?: readonly string[]
}

/** `name` is that of the machine, the volume, the checkpoint or the class, or the path of the shared folder. */
export type TrashContent = { readonly name: string } & (
  | { readonly kind: 'shared' | 'edits' | 'class' }
  /** The changed files of a machine without `keep:`. `isAutomatic`: no command has ended the machine. */
  | { readonly kind: 'changes'; readonly isAutomatic?: true }
  /** Without `format`, the daemon restarted between the change of the record and the removal. `isScratch`: of `keep: until-change`. */
  | {
      readonly kind: 'kept'
      readonly since: number
      readonly format?: FilesFormat
      readonly isScratch?: true
    }
  | { readonly kind: 'volume'; readonly format?: VolumeFormat }
  /** `images`: those of its machines; absent: their list is damaged, or a host of release 0.6.0 has the item. */
  | { readonly kind: 'checkpoint'; readonly checkpoint: Checkpoint; readonly images?: readonly string[] }
)

/** Returns whether files are useless without this very image. Kept files other than disks fit over any image. */
export function needsImage(content: TrashContent, image: string): boolean {
  if (content.kind === 'checkpoint') return content.images?.includes(image) === true
  return content.kind === 'kept' && content.format?.disk === image
}

/** A VIOLIN at the time when it gave up an item. The item can outlive its record. */
export interface TrashOrigin {
  readonly id: ViolinId
  readonly name: string
  readonly version: number
  readonly keys: readonly PublicKey[]
  /** The hosts that have accepted the role owner. */
  readonly hosts: readonly HostId[]
  /** The host for which its files count; absent: unknown, as when the record was missing. */
  readonly owner?: HostId
}

export type TrashItem = TrashContent & {
  readonly id: string
  readonly violin: TrashOrigin
  /** By the clock of its host, ms since 1970. */
  readonly at: number
  readonly bytes: number
  /** Only in the report of a change: its host has already deleted it for space. */
  readonly isDeleted?: true
  /** Why it never reached the trash; absent: it did, or the disk is too full. */
  readonly problem?: string
}

export function describeItem({
  kind,
  name,
  violin
}: Pick<TrashItem, 'kind' | 'name'> & { readonly violin: Pick<TrashOrigin, 'name'> }): string {
  return {
    kept: `the kept files of ${violin.name}/${name}`,
    changes: `the changed files of ${violin.name}/${name}`,
    volume: `the volume ${violin.name}/${name}`,
    class: `the results of the class ${name}`,
    edits: `the replaced edits of ${violin.name}/${name}`,
    shared: `the shared folder ${name} of ${violin.name}`,
    checkpoint: `the checkpoint ${name} of ${violin.name}`
  }[kind]
}

export function expiryOf({ at }: TrashItem): number {
  return at + trashMs
}

export function isScratchRoot({
  kind,
  isScratch
}: Pick<TrashItem, 'kind'> & { readonly isScratch?: true }): boolean {
  return kind === 'changes' || isScratch === true
}

/** Returns the scratch roots that newer ones displace. An automatic restart displaces none that a command made. `items`: oldest first. */
export function surplusRoots(items: readonly TrashItem[]): TrashItem[] {
  const isAutomatic = (item: TrashItem): boolean => item.kind === 'changes' && item.isAutomatic === true
  const roots = items.filter(isScratchRoot)
  const byMachine = Map.groupBy(roots, ({ violin, name }) => `${violin.owner} ${violin.name} ${name}`)
  return [...byMachine.values()].flatMap((ofMachine) => [
    ...ofMachine.filter((item) => !isAutomatic(item)).slice(0, -scratchRoots),
    ...ofMachine.slice(0, -scratchRoots).filter(isAutomatic)
  ])
}

/** Returns whether a member owns a VIOLIN. Without the record, its last known owners count. */
export function ownsViolin(
  view: MeshView,
  host: HostId,
  origin: Pick<TrashOrigin, 'id' | 'keys' | 'hosts'>
): boolean {
  const body = view.members.get(host)?.body
  if (body === undefined) return false
  const keys = announcedOwners(body).flatMap(({ key }) => (view.revoked.has(key) ? [] : key))
  const violin = view.violins.get(origin.id)
  if (violin !== undefined)
    return (
      may(violin, view, { host, keys }, 'owner') &&
      (hasAccepted(violin, host) || keys.some((key) => isCreatorKey(violin, view, key)))
    )
  return keys.some(
    (key) => origin.keys.includes(key) || (key === body.owner?.key && origin.hosts.includes(host))
  )
}

/** Returns the setting that a machine needs for kept files; null: they fit. */
export function missingSetting(files: FilesFormat | undefined, machine: FilesFormat): string | null {
  if (files === undefined) return null
  if (files.driver !== machine.driver) return `\`driver: ${files.driver}\``
  if (files.users && !machine.users) return '`users: true`'
  if (files.disk === machine.disk) return null
  return files.disk === null ? 'an image that is no disk' : `the image ${files.disk.slice(0, 12)}`
}

/** Throws ViolinError `refused` unless a machine can start with the kept files of an item. */
export function assertFits(
  item: TrashItem & { kind: 'kept' },
  entity: SpecEntity,
  format: FilesFormat
): void {
  const missing = entity.keptSince === undefined ? '`keep: true`' : missingSetting(item.format, format)
  if (missing !== null)
    throw new ViolinError(
      'refused',
      `${describeItem(item)} need ${missing}`,
      `set that for ${entity.name}, and run \`violin up FILE\``
    )
}

/**
 * Returns the files with which a machine continues if no host has those that its record names. A reset names a later
 * version than all files have. So only a merge that has dropped a reset or a rollback finds any: the last ones in use.
 */
export function filesToReclaim(
  items: readonly TrashItem[],
  wanted: { readonly violin: ViolinId; readonly entity: string; readonly since: number },
  format: FilesFormat
): TrashItem | undefined {
  return items
    .filter((item) => item.kind === 'kept')
    .filter(
      ({ violin, name, since }) =>
        violin.id === wanted.violin && name === wanted.entity && since >= wanted.since
    )
    .filter((item) => missingSetting(item.format, format) === null)
    .toSorted((a, b) => b.at - a.at)[0]
}

/** Returns the machines that a change of an existing VIOLIN starts with their first lasting root. */
export function newlyKept(before: Spec, after: Spec): string[] {
  const kept = new Set(before.entities.filter((one) => one.keptSince !== undefined).map(({ name }) => name))
  return after.entities
    .filter((one) => keepOf(one) === true && one.keptAs === undefined && !kept.has(one.name))
    .map(({ name }) => name)
}

/** Returns whether the hosts of a VIOLIN may store files of it. Only its file sets name its shared folders. */
export function storesFiles({ entities, checkpoints }: Spec): boolean {
  return (
    checkpoints !== undefined ||
    entities.some((one) => (one.keptSince ?? one.fileSets) !== undefined || keptBindsOf(one).length > 0)
  )
}

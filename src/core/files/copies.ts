/** Decisions about the copies of a machine's files (process/copy/rounds.ts). */
import {
  frrPath,
  hasOwnHostsFile,
  hostsPath,
  livePaths,
  settledPath,
  startedPath
} from '../routing/config-paths.ts'
import type { MachineSpec } from '../run/machine-change.ts'
import { driverTraits, isNamespace } from '../spec/drivers.ts'
import type { SpecEntity } from '../spec/spec.ts'

/** After a round of this length, so little has changed that the machine is frozen. */
const shortRoundMs = 150
/** FRR writes these in every router. */
const frrStatePaths = ['/var/tmp/frr', '/var/lib/frr', '/root/.history_frr']
/** A copy can be this many times as large as its tree, because each round repeats what has changed. */
export const maxCopyFactor = 3

/** Returns whether another round before the freeze would shorten it. `roundsMs`: the times of the rounds so far. */
export function copiesAheadAgain(roundsMs: readonly number[]): boolean {
  const [last = Infinity, before = Infinity] = roundsMs.toReversed()
  return last > shortRoundMs && last <= before / 2
}

/**
 * Returns the arguments of `copy-tree changes` after its tree. They skip the files that a host updates while the machine runs,
 * except FRR's configuration, to which users save their work.
 */
export function changesArguments({
  files,
  generated = []
}: Pick<MachineSpec, 'files' | 'generated'>): string[] {
  const updated = livePaths.filter((path) => path !== frrPath && generated.includes(path))
  return [
    startedPath,
    settledPath,
    ...frrStatePaths,
    ...updated,
    ...(hasOwnHostsFile({ files }) ? [] : [hostsPath])
  ]
}

/** Returns whether hosts keep copies of a root in memory. `stop` discards them, but a wait because of `after:` does not. */
export function hasCopies({ snapshotSeconds, keptSince, stopped, waitsFor }: SpecEntity): boolean {
  if (snapshotSeconds === undefined || keptSince !== undefined) return false
  return stopped !== true || waitsFor !== undefined
}

/**
 * Returns a text that is equal for the versions of a machine that can use each other's copies of `snapshot:`. Another image
 * can have other files, and `users:` other owners. A rollback discards the copies. Stored copies have this name.
 */
export function copyKeyOf({ image, users, rollback }: SpecEntity): string {
  const since = rollback === undefined ? '' : `-${rollback}`
  return `${image.hash?.slice(0, 16) ?? image.name}${users ? '-users' : ''}${since}`
}

/**
 * What the copy of a `netns` machine with an image contains. A host without overlays sends the whole root. Release 0.6.0 sent
 * the root without the image's files in /usr.
 */
export const copyContents = ['changes', 'whole-root', 'root-without-usr'] as const
export type CopyContent = (typeof copyContents)[number]

/** Returns whether the root of a machine is an overlay in this release. */
export function hasOverlay(entity: SpecEntity): boolean {
  return isNamespace(entity) && entity.image.hash !== null
}

/**
 * For the gate between releases. Release 0.6.0 would take an upper layer for a copy from another image, and so restore deleted
 * files. With `keep:`, its mounts of the image would hide the changes in /usr.
 */
export const lacksOverlays = 'cannot take the files of a `netns` machine with an image'

const baseNames: Readonly<Record<CopyContent, string>> = {
  changes: 'overlay',
  'whole-root': 'plain copy',
  'root-without-usr': 'netns'
}

/** Names the root on which a machine's layer lies. On another root, a copy only adds its files. */
export function baseOf({ driver, image, users, usr }: SpecEntity, content: CopyContent = 'changes'): string {
  const root = image.hash ?? usr ?? image.name
  if (!driverTraits[driver].sharesHostKernel) return virtualBaseOf(root)
  return `${image.hash === null ? 'netns' : baseNames[content]}${users === true ? ' with users' : ''} ${root}`
}

export function virtualBaseOf(root: string): string {
  return `virtual ${root}`
}

/** The base of a copy that has only the changed files of its machine, and so fits any root. */
export const changesBase = 'changes'

/** The files of the topology with which a machine runs: each path with the digest of its content and mode. */
export type FileDigests = readonly (readonly [path: string, digest: string])[]

/**
 * Returns what a machine that starts from a copy needs of the topology. A file that the topology has not changed since
 * stays as the copy has it: edited, renamed or deleted.
 */
export function topologyChanges(
  ofCopy: FileDigests,
  current: FileDigests
): { readonly written: ReadonlySet<string>; readonly removed: readonly string[] } {
  const before = new Map(ofCopy)
  const now = new Map(current)
  const isOutsideOfCopy = (path: string): boolean => /^\/(run|var\/run|var\/lock|dev)\//.test(path)
  return {
    written: new Set(
      [...now.keys()].filter((path) => before.get(path) !== now.get(path) || isOutsideOfCopy(path))
    ),
    removed: [...before.keys()].filter((path) => !now.has(path))
  }
}

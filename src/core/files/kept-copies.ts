/**
 * Decides about the copies of volumes and kept roots. With `snapshot:`, the host of a machine copies these files at intervals,
 * and its other hosts fetch each copy. If that host is lost, the machine fails over with the newest one.
 */
import type { HostId } from '../base/ids.ts'
import { type Spec, type SpecEntity, survivesHost } from '../spec/spec.ts'
import { volumeGroups } from '../spec/volumes.ts'
import type { Kept } from './kept-files.ts'

/** A volume or a root in a copy. */
export interface CopiedFiles extends Pick<Kept, 'key' | 'since'> {
  /** Size of its stream of copy-tree, and of that stream in zstd. */
  readonly bytes: number
  readonly packedBytes: number
}

/** The files of the machines that volumes connect, at one instant. */
export interface KeptCopy {
  readonly id: string
  /** The host that ran the machines, its version of the record, and their highest claim. */
  readonly host: HostId
  readonly version: number
  readonly claim: number
  /** By the clock of that host, ms since 1970. */
  readonly at: number
  readonly files: readonly CopiedFiles[]
}

/** Returns the machines that fail over with their files, in the groups that do so together. */
export function failoverGroups(spec: Spec | null | undefined): (readonly SpecEntity[])[] {
  const machines = spec?.entities.filter(survivesHost) ?? []
  const groups = volumeGroups(machines)
  return [...new Set(machines.map((machine) => groups.get(machine.name) ?? [machine]))]
}

/** Returns a machine with those that fail over together with it. */
export function failoverGroupOf(spec: Spec | null | undefined, machine: string): readonly SpecEntity[] {
  return failoverGroups(spec).find((group) => group.some(({ name }) => name === machine)) ?? []
}

export function findIn(copy: KeptCopy, { key, since }: Pick<Kept, 'key' | 'since'>): CopiedFiles | undefined {
  return copy.files.find((files) => files.key === key && files.since === since)
}

/** Returns the newest copy, and the first of equal ones. Versions and claims count before time, because clocks differ. */
export function newestKeptCopy<T extends KeptCopy>(copies: readonly T[]): T | undefined {
  return copies.toSorted((a, b) => b.version - a.version || b.claim - a.claim || b.at - a.at)[0]
}

/** Returns whether a group needs another copy of the files that its host has. `last`: the newest one from that host. */
export function isCopyDue(
  group: readonly SpecEntity[],
  files: readonly Kept[],
  last: KeptCopy | undefined,
  now: number
): boolean {
  if (last === undefined || files.some((kept) => findIn(last, kept) === undefined)) return true
  const intervalMs = 1_000 * Math.min(...group.map(({ snapshotSeconds = Infinity }) => snapshotSeconds))
  // A time in the future is from before the clock was corrected.
  return Math.abs(now - last.at) >= intervalMs
}

/** Returns whether a copy has nothing that a host still needs. `latest`: a copy that the host has stored later. */
export function isSuperseded(copy: KeptCopy, needed: readonly Kept[], latest?: KeptCopy): boolean {
  return needed.every(
    (kept) => findIn(copy, kept) === undefined || (latest !== undefined && findIn(latest, kept) !== undefined)
  )
}

/** Limits the passes of a large folder to a part of it (core/files/pass-scopes.ts). */
import { isFolderVersion } from '#core/files/file-versions.ts'
import { isListed, isSkipped, PassScopes, type Scope } from '#core/files/pass-scopes.ts'
import type { Base, Entries } from './entries.ts'
import type { GuestState } from './guest-folder.ts'
import { isImageVersion } from './lab-marks.ts'

export class PartialPasses {
  readonly #scopes = new PassScopes()
  /** The stamps that each branch had on both sides. They change when a program adds or removes one of its entries. */
  readonly #stamps = new Map<string, string>()

  /** Returns null for a pass of the whole folder. */
  next(base: Base): Scope | null {
    // No pass would enter the folders of an image, because the base does not show them as folders.
    if (base.values().some(isImageVersion)) return null
    return this.#scopes.next(base, isFolderVersion)
  }

  /** Returns the scope with the skipped branches that have changed, or `scope` itself; null: the pass needs the whole folder. */
  widen(scope: Scope, ours: Entries, { entries: theirs, base, origin }: GuestState): Scope | null {
    const isFolderIn = (side: Entries, path: string): boolean => isFolderVersion(side.get(path)?.version)
    const hasLarge = [...scope.large].every(
      (path) => path === '' || (isFolderIn(ours, path) && isFolderIn(theirs, path))
    )
    if (origin !== 'known' || !hasLarge) return null
    const changed: string[] = []
    for (const path of new Set([...ours.keys(), ...theirs.keys(), ...base.keys()])) {
      const versions = [ours.get(path)?.version, theirs.get(path)?.version, base.get(path)]
      if (!versions.some(isFolderVersion) || versions.includes(null)) continue
      const stamps = `${ours.get(path)?.stamp} ${theirs.get(path)?.stamp}`
      const isSame = new Set(versions).size === 1 && (this.#stamps.get(path) ?? stamps) === stamps
      if (!isSame && isSkipped(scope, path)) changed.push(path)
      this.#stamps.set(path, stamps)
    }
    return changed.length === 0 ? scope : { ...scope, branches: new Set([...scope.branches, ...changed]) }
  }

  noteChanges(paths: readonly string[]): void {
    this.#scopes.noteChanges(paths)
  }
}

/** Returns the part of a base that a pass compares. */
export function baseIn(scope: Scope | null, base: Base): Base {
  return scope === null ? base : new Map(base.entries().filter(([path]) => isListed(scope, path)))
}

/** Returns the whole base after a pass has made `part` of its own part. */
export function withPart(scope: Scope | null, whole: Base, part: Base): Base {
  const rest = scope === null ? [] : whole.entries().filter(([path]) => !isListed(scope, path))
  return new Map([...rest, ...part])
}

/** Reads the index `Packages` of a Debian archive (Debian Policy, chapters 5 and 7). Pure. */
import { compareVersions } from './version.ts'

export interface ListedPackage {
  readonly name: string
  /** All its fields. They are parsed on demand, because an image needs few of the 70,000 packages. */
  readonly stanza: string
}

/** A package in a field such as `Depends`: `libc6 (>= 2.38)`. */
export interface Relation {
  readonly name: string
  /** Empty: any version. */
  readonly operator: string
  readonly version: string
}

export function parseIndex(text: string): ListedPackage[] {
  return text.split('\n\n').flatMap((stanza) => {
    const name = /^Package: (.+)$/m.exec(stanza)?.[1]
    return name === undefined ? [] : [{ name, stanza }]
  })
}

/** Returns the first line of a field; empty: the package lacks it. */
export function fieldOf({ stanza }: ListedPackage, field: string): string {
  return new RegExp(`^${field}: (.*)$`, 'm').exec(stanza)?.[1] ?? ''
}

/** Returns the items of a field, each with its alternatives. It ignores qualifiers of the architecture, as in `perl:any`. */
export function relationsOf(listed: ListedPackage, field: string): Relation[][] {
  const items = fieldOf(listed, field).match(/[^,]+/g) ?? []
  return items.map((item) =>
    item.split('|').map((text) => {
      const [, name = '', operator = '', version = ''] =
        /([^\s:(]+)[^(]*(?:\(([<=>]+) *([^\s)]+))?/.exec(text) ?? []
      return { name, operator, version }
    })
  )
}

/** Returns the newest version of each package, by its name. */
export function newestByName<T extends ListedPackage>(packages: readonly T[]): ReadonlyMap<string, T> {
  const newest = new Map<string, T>()
  for (const listed of packages) {
    const other = newest.get(listed.name)
    if (other === undefined || compareVersions(fieldOf(listed, 'Version'), fieldOf(other, 'Version')) > 0)
      newest.set(listed.name, listed)
  }
  return newest
}

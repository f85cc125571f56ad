/**
 * Selects the packages that others need, by `Depends`, `Pre-Depends` and `Provides`. It ignores `Conflicts`, because
 * packages are only unpacked. Pure.
 */
import { ViolinError } from '../base/errors.ts'
import { fieldOf, type ListedPackage, newestByName, type Relation, relationsOf } from './package-index.ts'
import { compareVersions } from './version.ts'

export const findPackageRemedy = 'find its name at https://packages.debian.org'

/** Among the providers of a virtual package, apt prefers these priorities, the last one most. */
const priorities: readonly string[] = ['optional', 'standard', 'important', 'required']
/** The results of a comparison that each operator accepts. */
const acceptedSigns: Readonly<Record<string, readonly number[]>> = {
  '<<': [-1],
  '<=': [-1, 0],
  '=': [0],
  '>=': [0, 1],
  '>>': [1]
}
/** Providers that an error lists. */
const maxNamedProviders = 5

/** Returns the newest versions of the named packages and of all that they need. Throws ViolinError `refused`. */
export function withDependencies<T extends ListedPackage>(
  index: readonly T[],
  names: readonly string[]
): T[] {
  const candidatesFor = candidateFinder(index)
  const selected = new Set<T>()
  const choices: (readonly [T, ...T[]])[] = []
  const select = (listed: T): void => {
    if (selected.has(listed)) return
    selected.add(listed)
    for (const alternatives of [...relationsOf(listed, 'Pre-Depends'), ...relationsOf(listed, 'Depends')]) {
      const [first, ...others] = alternatives.flatMap(candidatesFor)
      if (first === undefined) throw unmetError(listed, alternatives)
      if (others.length === 0) select(first)
      else choices.push([first, ...others])
    }
  }
  for (const name of names) select(namedPackage(name, candidatesFor({ name, operator: '', version: '' })))
  // Choices come last, so that a package which is needed anyway settles them. The loop reaches those that it adds.
  for (const choice of choices) if (!choice.some((listed) => selected.has(listed))) select(choice[0])
  return [...selected]
}

/** Returns a function that lists the packages which satisfy a relation: the package of that name, then its providers. */
function candidateFinder<T extends ListedPackage>(index: readonly T[]): (wanted: Relation) => T[] {
  const packages = newestByName(index)
  const provided = [...packages.values()].flatMap((listed) =>
    relationsOf(listed, 'Provides')
      .flat()
      .map(({ name, version }) => ({ name, version, listed }))
  )
  const providedByName = Map.groupBy(provided, ({ name }) => name)
  const rank = (listed: T): number => priorities.indexOf(fieldOf(listed, 'Priority'))
  return (wanted) => {
    const real = packages.get(wanted.name)
    const providers = (providedByName.get(wanted.name) ?? [])
      .filter(({ version }) => accepts(wanted, version))
      .map(({ listed }) => listed)
      .toSorted((a, b) => rank(b) - rank(a))
    return real !== undefined && accepts(wanted, fieldOf(real, 'Version')) ? [real, ...providers] : providers
  }
}

/** A `Provides` without a version satisfies only relations without one. */
function accepts({ operator, version }: Relation, offered: string): boolean {
  if (operator === '') return true
  const sign = Math.sign(compareVersions(offered, version))
  return offered !== '' && acceptedSigns[operator]?.includes(sign) === true
}

/** As in apt, a user can name a virtual package only if it has one provider. */
function namedPackage<T extends ListedPackage>(name: string, candidates: readonly T[]): T {
  const [first] = candidates
  if (first === undefined)
    throw new ViolinError('refused', `Debian has no package ${name}`, findPackageRemedy)
  if (first.name === name || candidates.length === 1) return first
  const examples = candidates.slice(0, maxNamedProviders).map((listed) => listed.name)
  throw new ViolinError(
    'refused',
    `${candidates.length} packages of Debian provide ${name}`,
    `name one of them, such as ${examples.join(', ')}`
  )
}

function unmetError(listed: ListedPackage, alternatives: readonly Relation[]): ViolinError {
  const wanted = alternatives.map(({ name, operator, version }) => `${name} ${operator} ${version}`.trim())
  return new ViolinError(
    'refused',
    `the package ${listed.name} needs ${wanted.join(' or ')}, which Debian does not have`,
    'leave it out, or name a mirror that is up to date in VIOLIN_DEBIAN_MIRROR'
  )
}

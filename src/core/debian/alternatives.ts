/** Finds the links that installation scripts create with update-alternatives(1), without running the scripts. Pure. */
import { callsIn } from './install-script.ts'

export interface AlternativeLink {
  readonly link: string
  readonly target: string
}

/** A program or library that a package offers under a usual name. */
export interface Alternative extends AlternativeLink {
  /** Alternatives with the same name compete by their priority. */
  readonly name: string
  readonly priority: number
  /** Further links, which follow the main one. */
  readonly followers: readonly AlternativeLink[]
}

/** Returns the alternatives that a script installs. Unknown variables stay in the paths, so the caller must check that a target exists. */
export function alternativesIn(script: string): Alternative[] {
  return callsIn(script, 'update-alternatives').flatMap((words) => installedBy(words.join(' ')))
}

/** Returns the links of the alternative with the highest priority for each name. */
export function chosenLinks(alternatives: readonly Alternative[]): AlternativeLink[] {
  const ascending = alternatives.toSorted((a, b) => a.priority - b.priority)
  const chosen = new Map(ascending.map((one) => [one.name, one]))
  return [...chosen.values()].flatMap(({ link, target, followers }) => [{ link, target }, ...followers])
}

function installedBy(command: string): Alternative[] {
  const [, link, name = '', target = '', priority] =
    /--install\s+(\/\S+)\s+(\S+)\s+(\/\S+)\s+(-?\d+)/.exec(command) ?? []
  if (link === undefined) return []
  const followers = Array.from(command.matchAll(/--slave\s+(\/\S+)\s+\S+\s+(\/\S+)/g), (match) => ({
    link: match[1] as string,
    target: match[2] as string
  }))
  return [{ name, link, target, priority: Number(priority), followers }]
}

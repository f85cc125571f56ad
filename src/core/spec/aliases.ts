/** The further names of a machine. A record has a single short one in `alias`, and others in `aliases`. */
import { isAlias } from '../base/name.ts'

export interface Aliases {
  readonly alias?: string
  readonly aliases?: readonly string[]
}

export const maxAliases = 64
/** The longest name in DNS. */
const maxAliasLength = 253

export function isLongAlias(text: string): boolean {
  return text.length <= maxAliasLength && /^[A-Za-z0-9][\w.-]*$/.test(text)
}

export function aliasesOf({ alias, aliases = [] }: Aliases): readonly string[] {
  return alias === undefined ? aliases : [alias, ...aliases]
}

/** Returns the fields that store these names. */
export function aliasFields(names: readonly string[]): Aliases {
  const [first, second] = names
  if (first === undefined) return {}
  return second === undefined && isAlias(first) ? { alias: first } : { aliases: names }
}

/** Gives each host one name, which no other host of the mesh has and which its private networks use, too. */
import type { HostId } from '../base/ids.ts'
import { isNumbered, numberedName } from '../base/name.ts'

/** What a host knows about names. */
export interface KnownNames {
  readonly self: HostId
  readonly name: string
  /** Whether it has just joined. No other host can make an established host give up its name. */
  readonly isNew: boolean
  /** The other members of the mesh. */
  readonly others: readonly { readonly host: HostId; readonly name: string }[]
  /** Its private networks, with its name there and all names of others. */
  readonly networks: readonly { readonly name: string; readonly used: readonly string[] }[]
}

/**
 * Returns the name to which a host must change; null: it keeps its own. The member that admits a host gives it a free
 * name, so this is needed only after joins through several members, or through an older release.
 */
export function correctedName({ self, name, isNew, others, networks }: KnownNames): string | null {
  const used = new Set([...others.map((one) => one.name), ...networks.flatMap((one) => one.used)])
  const numbered = networks.find((one) => isNumbered(one.name, name))?.name
  if (numbered !== undefined && !used.has(numbered)) return numbered
  const namesakes = others.filter((one) => one.name === name)
  if (numbered === undefined && (!isNew || namesakes.length === 0)) return null
  // Namesakes that change at the same moment skip each other's choice.
  used.add(name)
  for (const { host } of namesakes) if (host < self) used.add(numberedName(name, used))
  return numberedName(name, used)
}

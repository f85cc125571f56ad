/**
 * A jetway with `interface:` ends at its host instead of a bridge. Its record has a reserved name as the bridge, and the name
 * of the interface as a variable.
 */
import type { SpecEntity } from './spec.ts'

/** Interfaces that begin with `vj` belong to VIOLIN, so no bridge of an operator has this name. */
export const hostBridge = 'vj.host'
export const interfaceVariable = 'INTERFACE'

/** Returns whether Linux accepts a text as an alternative name, and VIOLIN does not need it for an interface of its own. */
export function isHostInterface(text: string): boolean {
  return /^(?!vj|violin)[A-Za-z0-9][\w.-]{0,126}$/.test(text)
}

/** Returns the `interface:` of a jetway, which a record does not check; undefined: it has none. */
export function hostInterfaceOf(entity: {
  readonly jetway?: { readonly bridge: string }
  readonly env: Readonly<Record<string, string>>
}): string | undefined {
  return entity.jetway?.bridge === hostBridge ? (entity.env[interfaceVariable] ?? '') : undefined
}

/** Returns the address, with its prefix length, that a jetway with `interface:` gives its host; undefined: none. */
export function hostAddressOf({ jetway, nics }: Pick<SpecEntity, 'jetway' | 'nics'>): string | undefined {
  return jetway?.bridge === hostBridge ? nics[0]?.ips[0] : undefined
}

/** Compares the desired state with the running one. */
import type { SpecNic } from './spec.ts'

/** Compares by value; the order of keys does not matter. */
export function isDeepEqual(a: unknown, b: unknown): boolean {
  return a === b || JSON.stringify(a, canonical) === JSON.stringify(b, canonical)
}

function canonical(_key: string, value: unknown): unknown {
  if (value instanceof Uint8Array) return Array.from(value)
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return value
  return Object.fromEntries(Object.entries(value).toSorted(([a], [b]) => (a < b ? -1 : 1)))
}

/** Returns vNICs without their link settings, which only concern the forwarder. */
export function withoutLinkSettings(nics: readonly SpecNic[]): readonly SpecNic[] {
  return nics.map(({ name, lan, ips }) => ({ name, lan, ips }))
}

/** Compares the desired state with the running one. */

/** Compares plain data by value. The order of keys does not matter, and an undefined field equals an absent one. */
export function isDeepEqual(a: unknown, b: unknown): boolean {
  if (a === b) return true
  if (typeof a !== 'object' || typeof b !== 'object' || a === null || b === null) return false
  if (isList(a) || isList(b))
    return isList(a) && isList(b) && a.length === b.length && a.every((one, at) => isDeepEqual(one, b[at]))
  const ofA = a as Fields
  const ofB = b as Fields
  for (const key in ofA) if (!isDeepEqual(ofA[key], ofB[key])) return false
  for (const key in ofB) if (ofB[key] !== undefined && !Object.hasOwn(ofA, key)) return false
  return true
}

type Fields = Readonly<Record<string, unknown>>

function isList(value: object): value is readonly unknown[] {
  return Array.isArray(value) || value instanceof Uint8Array
}

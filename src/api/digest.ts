/** Hashes plain data. Stores contain these digests, so equal data must give the same one in every release. */
import { hash } from 'node:crypto'

/** Many machines have the same files and defaults. */
const digests = new WeakMap<object, string>()

/** Returns SHA-256 in hexadecimal. The order of an object's keys does not matter, and an undefined field equals an absent one. */
export function digestOf(value: unknown): string {
  if (typeof value !== 'object' || value === null) return hash('sha256', JSON.stringify(value ?? null))
  return digests.getOrInsertComputed(value, () =>
    hash('sha256', value instanceof Uint8Array ? value : textOf(value))
  )
}

function textOf(value: object): string {
  const entries: [string, unknown][] = value instanceof Map ? [...value] : Object.entries(value)
  const fields = entries
    .filter(([, field]) => field !== undefined)
    .map(([key, field]) => JSON.stringify([key, typeof field === 'object' ? [digestOf(field)] : field]))
  return fields.toSorted().join()
}

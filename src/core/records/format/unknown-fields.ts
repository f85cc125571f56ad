/** Protects the fields that a newer release has written into the record of a VIOLIN. */
import type { Spec } from '../../spec/spec.ts'

/**
 * Returns whether a change drops settings of a newer release from a part that stays. A topology of this release cannot
 * express them, so every change that resolves the topology again does.
 */
export function losesUnknownFields(before: Spec, after: Spec): boolean {
  const next = unknownFieldsOf(after)
  return [...unknownFieldsOf(before)].some(
    ([part, fields]) => fields !== undefined && next.has(part) && next.get(part) === undefined
  )
}

function unknownFieldsOf({ lans, entities, unknown }: Spec): Map<string, Spec['unknown']> {
  return new Map([
    ['', unknown],
    ...[...lans, ...entities].map((part) => [part.name, part.unknown] as const),
    ...entities.flatMap(({ name, nics }) => nics.map((nic) => [`${name}:${nic.name}`, nic.unknown] as const))
  ])
}

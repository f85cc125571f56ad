/**
 * Versions of the record format. A host's record lists the versions that the host reads, so that owners sign no record
 * that a holder would reject:
 *
 * 1. Release 0.1.0: a record with any other field is rejected.
 * 2. Unknown fields are kept; a vLAN can have `mtu` and `reliability`, an entity `snapshotSeconds` and `container`,
 *    and a VIOLIN a `placement`. Release 0.2.0 keeps and ignores `limitsPrograms` of an entity and `linkSeed` of a vNIC.
 * 3. Records of unknown kinds are kept and passed on. A record of a new kind is published only if all of its holders
 *    read this version: older hosts reject the record, and blame the host that sent it.
 * 4. Large specifications are packed (packed-spec.ts).
 * 5. A jetway can have the mode `ports`.
 * 6. A VIOLIN can have several forwarding `threads`. Older hosts ignore them, and cannot exchange frames with the others.
 * 7. An entity can keep its files (`keptSince`, `keptOn`). Older hosts would run it without keeping them.
 */
import type { Spec } from '../../spec/spec.ts'
import type { HostBody } from './bodies.ts'

const protocolName = 'record'
export const recordProtocol: HostBody['protocols'][number] = {
  name: protocolName,
  versions: [1, 2, 3, 4, 5, 6, 7]
}

/** Returns whether a host reads records of a version of the format. */
export function readsRecords({ protocols }: Pick<HostBody, 'protocols'>, version: number): boolean {
  return (
    version === 1 ||
    protocols.some(({ name, versions }) => name === protocolName && versions.includes(version))
  )
}

/**
 * Returns the version of the format that a VIOLIN's record needs, with the settings of the topology file that require
 * it.
 */
export function recordVersionOf(
  spec: Spec,
  packed?: true
): { readonly version: number; readonly words: readonly string[] } {
  const words = [
    ...spec.lans.flatMap(({ name, mtu, reliability }) => [
      ...(mtu === undefined ? [] : [`\`mtu:\` of ${name}`]),
      ...(reliability === undefined ? [] : [`\`reliability:\` of ${name}`])
    ]),
    ...spec.entities.flatMap(({ name, snapshotSeconds, container = {} }) =>
      [...(snapshotSeconds === undefined ? [] : ['snapshot']), ...Object.keys(container)].map(
        (word) => `\`${word}:\` of ${name}`
      )
    ),
    ...spec.entities.flatMap(({ name, limitsPrograms, nics }) => [
      ...(limitsPrograms === undefined ? [] : [`\`memory:\` of ${name}`]),
      ...(nics.some(({ link }) => link?.seed !== undefined) ? [`\`seed:\` of ${name}`] : [])
    ]),
    ...(spec.placement === undefined ? [] : ['`placement:`'])
  ]
  const publishing = spec.entities.flatMap(({ name, jetway }) =>
    jetway?.ports === undefined ? [] : [`\`ports:\` of ${name}`]
  )
  const keeping = spec.entities.find(({ keptSince }) => keptSince !== undefined)
  if (keeping !== undefined) return { version: 7, words: [`\`keep:\` of ${keeping.name}`] }
  if (spec.threads !== undefined) return { version: 6, words: ['`threads:`', ...publishing, ...words] }
  if (publishing.length > 0) return { version: 5, words: [...publishing, ...words] }
  if (packed === true) return { version: 4, words: [...words, 'a record of this size'] }
  return { version: words.length > 0 ? 2 : 1, words }
}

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

/** Reads `x-violin:`, under which a Compose file has the keywords of a topology. */
import { closestKeyword } from '#core/base/suggest.ts'
import { type FileEntity, type FileLan, keysBySection, type TopologyFile } from '#topology/schema.ts'
import type { Path } from '#topology/yaml/source.ts'
import { Copied } from './draft.ts'
import type { Extension } from './project.ts'
import type { ComposeReader } from './reader.ts'

export const extensionKey = 'x-violin'

/** Keywords that would contradict those of Compose, each with its counterpart there. */
const replaced: ReadonlyMap<string, string> = new Map([
  ['count', '`deploy.replicas`'],
  ['lan', '`networks:`'],
  ['ip', '`ipv4_address:`'],
  ['vars', 'a file .env']
])

/** Keywords whose entries the conversion adds to its own, so the parser of topologies never sees another type. */
const mergedMaps: ReadonlySet<string> = new Set(['env', 'files', 'shared', 'lans', 'hosts'])

interface Sections {
  '': TopologyFile
  'hosts.*': FileEntity
  'lans.*': FileLan
}

/** `section` is the part of a topology whose keywords it can have. The parser of topologies checks their values. */
export function readExtension<Section extends keyof Sections>(
  reader: ComposeReader,
  owner: Path,
  section: Section
): Extension<Sections[Section]> {
  const path = [...owner, extensionKey]
  const known = keysBySection.get(section) ?? []
  const entries = reader.keys(path).flatMap((key) => {
    const at = [...path, key]
    const similar = closestKeyword(key, known)
    if (!known.includes(key))
      reader.refuse(
        at,
        `unknown key \`${key}\``,
        similar === null ? 'see docs/reference/topology.md' : `did you mean \`${similar}\`?`
      )
    else if (replaced.has(key))
      reader.refuse(at, `\`${key}:\` does not apply here`, `use ${replaced.get(key)}`)
    else if (mergedMaps.has(key) && reader.keys(at).length === 0) return []
    else return [[key, new Copied(at, reader.tree(at))] as const]
    return []
  })
  return Object.fromEntries(entries) as Extension<Sections[Section]>
}

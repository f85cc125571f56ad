/** Divides a containerlab file into the input of each node, and the part that can change all nodes (topology/input.ts). */
import { writtenAt } from '#topology/input.ts'
import type { ContainerlabFile } from './file.ts'

export interface LabInput {
  readonly common: unknown
  /** Returns the entry of a node, the settings that it inherits, and its links. */
  readonly ofNode: (name: string) => unknown
}

export function inputOf(lab: ContainerlabFile): LabInput {
  const content = lab.source.value()
  const { nodes, links } = lab.content.topology
  // Links name their nodes in several notations, such as `NODE:eth1` and `BRIDGE|NODE:eth1`.
  const mentions = (links ?? []).flatMap((_, index) => {
    const link = writtenAt(content, ['topology', 'links', index])
    return Array.from(new Set(link.split(/[":|]/)), (word) => ({ word, link }))
  })
  const byWord = Map.groupBy(mentions, ({ word }) => word)
  const seenByOthers = Object.keys(nodes).flatMap((node) =>
    [...lab.all(node, 'aliases'), lab.first(node, 'network-mode')].flatMap((found) =>
      found === null ? [] : [[node, found.value]]
    )
  )
  return {
    common: [['name', 'prefix', 'mgmt', 'settings'].map((key) => writtenAt(content, [key])), seenByOthers],
    ofNode: (name) => [
      lab.settingsOf(name).map(({ path }) => writtenAt(content, path)),
      byWord.get(name)?.map(({ link }) => link)
    ]
  }
}

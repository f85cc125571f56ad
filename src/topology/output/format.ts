/** Formats a topology file for people. */
import { Document, isPair, isScalar, isSeq, visit } from 'yaml'

/**
 * Returns YAML with a comment at its head. Each vLAN, each vNIC and each entity with the short form of a vNIC has one
 * line.
 */
export function formatYaml(head: string, topology: object): string {
  const document = new Document(topology)
  document.commentBefore = ` ${head.replaceAll(/\p{C}|\p{Z}/gu, ' ')}`
  visit(document, {
    Map: (_, map, path) => {
      // A vLAN has the path: document, map, pair `lans`, map of vLANs, pair. A vNIC is an item of a list.
      const section = path[2]
      const isLan = path.length === 5 && isPair(section) && String(section.key) === 'lans'
      const isShort =
        path.length === 5 &&
        map.has('lan') &&
        !map.has('files') &&
        !map.items.some(({ value }) => isScalar(value) && String(value.value).includes('\n'))
      if (isLan || isShort || isSeq(path.at(-1))) map.flow = true
    }
  })
  return document.toString({ lineWidth: 110, flowCollectionPadding: true })
}

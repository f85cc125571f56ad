/** Edits topology files, and keeps their comments. */
import { Composer, CST, isMap, isNode, isScalar, parseDocument, Parser } from 'yaml'
import type { Path } from '../yaml/source.ts'

/** Settings of a router that `frr:` replaces. */
const generatedBy = ['routing', 'multicast'] as const

/** Adds `frr:` to a router of a topology file; null: the file does not list the router by this name. */
export function withFrrFile(yaml: string, router: string, local: string): string | null {
  const document = parseDocument(yaml, { schema: 'failsafe', customTags: ['null'], merge: true })
  const entity = document.getIn(['routers', router])
  if (!isMap(entity) || entity.has('count')) return null
  for (const word of generatedBy) entity.delete(word)
  entity.set('frr', local)
  return document.toString({ lineWidth: 0 })
}

/**
 * Replaces the content of a file that stands at one place of the topology, and keeps all other text as it is. Null: that
 * place has no such content, or an anchor gives it to other places, too.
 */
export function withFileContent(yaml: string, at: Path, former: string, content: string): string | null {
  const tokens = [...new Parser().parse(yaml)]
  const [document] = new Composer({ schema: 'failsafe', keepSourceTokens: true }).compose(tokens)
  const nodes = at.map((_, index) => document?.getIn(at.slice(0, index + 1), true))
  const scalar = nodes.at(-1)
  if (!isScalar(scalar) || scalar.value !== former || scalar.srcToken === undefined) return null
  if (nodes.some((node) => isNode(node) && 'anchor' in node && node.anchor !== undefined)) return null
  CST.setScalarValue(scalar.srcToken, content, { afterKey: true })
  return tokens.map((token) => CST.stringify(token)).join('')
}

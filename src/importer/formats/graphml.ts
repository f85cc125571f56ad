/**
 * Reads GraphML, such as the Internet Topology Zoo: nodes become routers, edges become cables, and a node that
 * represents a shared medium (`hyperedge`) becomes one vLAN of all its neighbours.
 */
import { SaxesParser, type SaxesTagPlain } from 'saxes'
import { ViolinError } from '#core/base/errors.ts'
import type { ForeignLab, ForeignNic, ForeignNode, Notes, Place } from '../foreign.ts'
import { type GraphLink, linkOf, noteGaps } from './graph-links.ts'

/** Maximum length of the text of a `data` element, characters. */
const maxText = 1_000
/** Maximum depth of nested elements. */
const maxDepth = 32
/** Maximum number of edges: a thousand nodes with sixteen vNICs each have fewer. */
const maxEdges = 16_000
const maxNodes = 2_000

interface GraphNode {
  readonly id: string
  readonly place: Place
  readonly data: Map<string, string>
}

interface GraphEdge {
  readonly source: string
  readonly target: string
  readonly place: Place
  readonly data: Map<string, string>
}

interface Graph {
  /** Attributes of the graph, by name. */
  readonly data: Map<string, string>
  readonly nodes: Map<string, GraphNode>
  readonly edges: GraphEdge[]
}

/** Reads a graph. Throws `topology-invalid` with the line of the error. */
export function readGraphml(text: string, file: string, notes: Notes): ForeignLab {
  const graph = parse(text, file, notes)
  if (graph.nodes.size === 0)
    throw refuse(file, 1, 'has no node', 'choose a GraphML file that contains a graph')
  const stem =
    file
      .split('/')
      .at(-1)
      ?.replace(/\.\w+$/, '') ?? 'graph'
  const name = graph.data.get('Network') ?? graph.data.get('name') ?? stem
  const nics = new Map<string, ForeignNic[]>()
  const sharedMedia = new Set(
    [...graph.nodes.values()].filter(({ data }) => data.get('hyperedge') === '1').map(({ id }) => id)
  )
  const pairs = new Map<string, number>()
  const links = graph.edges.flatMap((edge) => connectEdge(edge, graph, sharedMedia, nics, pairs, notes) ?? [])
  noteGaps(links, notes)
  const nodes = [...graph.nodes.values()]
    .filter(({ id }) => !sharedMedia.has(id))
    .map((node): ForeignNode => ({
      name: labelOf(node),
      place: node.place,
      kind: 'router',
      image: null,
      nics: nics.get(node.id) ?? [],
      commands: [],
      env: {},
      memoryMiB: null,
      files: []
    }))
  return { name, title: `the graph ${name} (GraphML)`, nodes }
}

function labelOf({ id, data }: GraphNode): string {
  const label = data.get('label')?.trim()
  return label === undefined || label === '' || label === 'None' ? `node-${id}` : label
}

/** Adds a vNIC to each end of an edge, and returns its link; null: the edge is not imported. */
function connectEdge(
  edge: GraphEdge,
  graph: Graph,
  sharedMedia: ReadonlySet<string>,
  nics: Map<string, ForeignNic[]>,
  pairs: Map<string, number>,
  notes: Notes
): GraphLink | null {
  const source = graph.nodes.get(edge.source)
  const target = graph.nodes.get(edge.target)
  if (source === undefined || target === undefined) {
    notes.add(
      edge.place,
      'links',
      `the edge is not imported: no node ${JSON.stringify((source === undefined ? edge.source : edge.target).slice(0, 100))}`
    )
    return null
  }
  if (source === target) {
    notes.add(edge.place, 'links', `the edge from ${labelOf(source)} to itself is not imported`)
    return null
  }
  const media = [source, target].filter(({ id }) => sharedMedia.has(id))
  if (media.length === 2) {
    notes.add(
      edge.place,
      'links',
      'the edge between two shared media is not imported: a vLAN has only one switch'
    )
    return null
  }
  const [medium] = media
  const base = medium === undefined ? `${labelOf(source)}-${labelOf(target)}` : labelOf(medium)
  const key = medium === undefined ? base : `\0${medium.id}`
  const count = (pairs.get(key) ?? 0) + 1
  pairs.set(key, count)
  // Several nodes may have the same label, so their vLANs get a number.
  const network = medium !== undefined ? `${base}#${medium.id}` : count === 1 ? base : `${base}-${count}`
  const link = linkOf(edge, source, target, notes)
  for (const [index, { id }] of [source, target].entries()) {
    if (id === medium?.id) continue
    const nodeNics = nics.getOrInsert(id, [])
    // Impairments apply in both directions, so one end of a point-to-point vLAN is enough.
    const hasLink = index === 0 || medium !== undefined
    nodeNics.push({
      name: `eth${nodeNics.length}`,
      network,
      place: edge.place,
      ...(hasLink ? { link: link.settings } : {}),
      ...(medium === undefined ? { wiring: 'cable' } : {})
    })
  }
  return link
}

function parse(text: string, file: string, notes: Notes): Graph {
  const parser = new SaxesParser<{ xmlns: false; fileName: string; position: true }>({
    xmlns: false,
    fileName: file,
    position: true
  })
  const names = new Map<string, string>()
  const graph: Graph = { data: new Map(), nodes: new Map(), edges: [] }
  /** Attributes of the open elements, innermost last. */
  const owners: Map<string, string>[] = []
  let depth = 0
  let dataElement: { readonly name: string; text: string } | null = null
  const at = (): Place => ({ file, line: parser.line })
  parser.on('error', (error) => {
    throw refuse(
      file,
      parser.line,
      `is not valid XML: ${error.message.replace(/^.*?\d+:\d+: /, '').slice(0, 200)}`,
      'choose a GraphML file'
    )
  })
  parser.on('opentag', (tag: SaxesTagPlain) => {
    if (depth === 0 && tag.name !== 'graphml')
      throw refuse(file, parser.line, 'is not a GraphML file', 'choose a GraphML file')
    if (++depth > maxDepth) throw refuse(file, parser.line, 'is nested too deeply', 'choose a simple graph')
    const attribute = (name: string): string => attributeOf(tag, name)
    switch (tag.name) {
      case 'key':
        names.set(attribute('id'), attribute('attr.name'))
        return
      case 'graph':
        if (owners.length > 0)
          throw refuse(file, parser.line, 'contains a nested graph', 'choose a simple graph')
        owners.push(graph.data)
        return
      case 'node':
        owners.push(addNode(graph, { id: attribute('id'), place: at(), data: new Map() }, notes))
        return
      case 'edge':
        owners.push(addEdge(graph, attribute('source'), attribute('target'), at()))
        return
      case 'data':
        dataElement = { name: names.get(attribute('key')) ?? attribute('key'), text: '' }
        return
      case 'graphml':
      case 'default':
      case 'desc':
        return
      default:
        notes.add(at(), 'settings', `<${tag.name.slice(0, 60)}> is not imported`)
    }
  })
  const appendText = (more: string): void => {
    if (dataElement !== null && dataElement.text.length < maxText) dataElement.text += more.slice(0, maxText)
  }
  parser.on('text', appendText)
  parser.on('cdata', appendText)
  parser.on('closetag', ({ name }) => {
    depth--
    if (name === 'data' && dataElement !== null) {
      owners.at(-1)?.set(dataElement.name, dataElement.text)
      dataElement = null
    }
    if (name === 'node' || name === 'edge' || name === 'graph') owners.pop()
  })
  parser.write(text).close()
  return graph
}

function attributeOf({ attributes }: SaxesTagPlain, name: string): string {
  return Object.hasOwn(attributes, name) ? (attributes[name] as string) : ''
}

function addNode(graph: Graph, node: GraphNode, notes: Notes): Map<string, string> {
  const { file, line } = node.place
  if (graph.nodes.size >= maxNodes)
    throw refuse(file, line, `has more than ${maxNodes} nodes`, 'import a part of the graph')
  if (graph.nodes.has(node.id))
    notes.add(
      node.place,
      'nodes',
      `the node ${JSON.stringify(node.id.slice(0, 100))} is defined twice; only the first is imported`
    )
  else graph.nodes.set(node.id, node)
  return node.data
}

function addEdge(graph: Graph, source: string, target: string, place: Place): Map<string, string> {
  const edge: GraphEdge = { source, target, place, data: new Map() }
  const { file, line } = place
  if (graph.edges.length >= maxEdges)
    throw refuse(file, line, `has more than ${maxEdges} edges`, 'import a part of the graph')
  graph.edges.push(edge)
  return edge.data
}

function refuse(file: string, line: number, problem: string, remedy: string): ViolinError {
  return new ViolinError('topology-invalid', `${file}:${line}: ${problem}`, remedy)
}

/** Adds machines, vLANs and links to the text of a topology, as a user draws them. Comments and other lines stay. */
import { type Document, isMap, isScalar, isSeq, type Node, YAMLMap, YAMLSeq } from 'yaml'
import { ViolinError } from '#core/base/errors.ts'
import { parseSubnet } from '#core/ip/ipv4.ts'
import type { Topology, TopologyEntity } from '#core/spec/spec.ts'
import { documentOf, rewrite, withEntry } from './splice.ts'

/** A changed text, and the name of the part that was added or joined. */
interface Drawn {
  readonly text: string
  readonly name: string
}

const kinds = {
  host: { section: 'hosts', prefix: 'h' },
  router: { section: 'routers', prefix: 'r' },
  switch: { section: 'lans', prefix: 'lan' }
} as const
/** Keys of a machine that describe its only vNIC. */
const shortKeys: ReadonlySet<unknown> = new Set(['lan', 'ip', 'ipv6', 'link'])

/** Adds a machine without vNICs, or a vLAN with a free subnet. `topology` is what `text` describes. */
export function withNode(text: string, topology: Topology, kind: keyof typeof kinds): Drawn {
  const { section, prefix } = kinds[kind]
  const name = firstFree(namesIn(topology), prefix, 1)
  const value = kind === 'switch' ? `{ subnet: ${freeSubnet(topology)} }` : newMachine(text)
  return { text: withEntry(text, section, name, value), name }
}

/** Returns the entry of a machine, which has the usual tools unless the defaults of the text choose its programs. */
function newMachine(text: string): string {
  const document = documentOf(text)
  // An included file can have defaults, too.
  const paths = [['defaults', 'image'], ['defaults', 'usr'], ['include']]
  return paths.some((path) => document.hasIn(path)) ? '{}' : '{ image: router }'
}

/** Connects a machine to a vLAN, or two machines by a new vLAN. Throws ViolinError `usage`. */
export function withLink(text: string, topology: Topology, ends: readonly [string, string]): Drawn {
  const machines = ends.flatMap((end) =>
    topology.entities.filter(({ name, kind }) => name === end && kind !== 'jetway')
  )
  const lan = topology.lans.find(({ name }) => ends.includes(name))?.name
  const refusal = (reason: string, remedy: string): ViolinError =>
    new ViolinError('usage', `${ends.join(' and ')} cannot be linked: ${reason}`, remedy)
  if (ends[0] === ends[1]) throw refusal('a link needs two nodes', 'end it on another node')
  if (ends.every((end) => topology.lans.some(({ name }) => name === end)))
    throw refusal(
      'each switch is a vLAN of its own',
      'link both to a router, or link their machines to one switch'
    )
  if (topology.entities.some(({ name, kind }) => kind === 'jetway' && ends.includes(name)))
    throw refusal('a jetway has exactly one vLAN', 'link the machine to the switch of the jetway')
  if (machines.length !== (lan === undefined ? 2 : 1))
    throw refusal('the text does not have both', 'link machines and switches of the text')
  const added = lan === undefined ? withNode(text, topology, 'switch') : { text, name: lan }
  return { ...added, text: machines.reduce((before, one) => withNic(before, one, added.name), added.text) }
}

function withNic(text: string, { name, kind, nics }: TopologyEntity, lan: string): string {
  const path = [kind === 'router' ? 'routers' : 'hosts', name]
  const written = documentOf(text).getIn(path, true)
  const isOwn = isMap(written) && written.anchor === undefined && !written.has('<<') && !written.has('count')
  const listed = isMap(written) ? written.get('nics', true) : undefined
  const hasOwnList = listed === undefined || (isSeq(listed) && listed.anchor === undefined)
  if (!(isOwn || isScalar(written)) || !hasOwnList)
    throw new ViolinError(
      'usage',
      `${name} has no entry of its own, because of \`count:\`, \`include:\` or an anchor`,
      'add its vNIC in the text'
    )
  const nic = firstFree(new Set(nics.map((one) => one.name)), 'eth', 0)
  return rewrite(text, path, (document, inner) => {
    if (!isMap(document.getIn(inner, true)))
      document.setIn(inner, flow(new YAMLMap(), document.getIn(inner, true)))
    appendNic(document, document.getIn(inner, true) as YAMLMap, { name: nic, lan })
  })
}

function appendNic(document: Document, entity: YAMLMap, { name, lan }: { name: string; lan: string }): void {
  if (name === 'eth0' && !entity.has('nics') && !entity.has('lan')) return entity.set('lan', lan)
  if (!entity.has('nics')) {
    const list = new YAMLSeq()
    const first = new YAMLMap()
    first.items = entity.items.filter(({ key }) => isScalar(key) && shortKeys.has(key.value))
    first.flow = entity.flow === true
    entity.items = entity.items.filter((pair) => !first.items.includes(pair))
    if (first.items.length > 0) list.add(first)
    entity.set('nics', list)
  }
  const list = entity.get('nics', true) as unknown as YAMLSeq
  // The ends of `links:` have names of their own, so the place in the list may not give this one.
  const nic = name === `eth${list.items.length}` ? { lan } : { name, lan }
  list.add(document.createNode(nic, { flow: true }))
}

/** Returns a map for one line, with the comment of the empty value that it replaces. */
function flow(map: YAMLMap, replaced: unknown): YAMLMap {
  return Object.assign(map, { flow: true, comment: (replaced as Node).comment })
}

function namesIn({ entities, lans }: Topology): ReadonlySet<string> {
  return new Set([...entities, ...lans].map(({ name }) => name))
}

function firstFree(names: ReadonlySet<string>, prefix: string, first: number): string {
  for (let number = first; ; number++) if (!names.has(`${prefix}${number}`)) return `${prefix}${number}`
}

/** Returns the first private /24 that overlaps no vLAN. */
function freeSubnet({ lans }: Topology): string {
  const used = lans.flatMap(({ subnet }) => parseSubnet(subnet ?? '') ?? [])
  for (const prefix of ['10.0', '10.1', '172.16', '192.168'])
    for (let third = 1; third < 256; third++) {
      const subnet = `${prefix}.${third}.0/24`
      const start = parseSubnet(subnet)?.base ?? 0
      if (used.every(({ base, size }) => base + size <= start || base >= start + 256)) return subnet
    }
  throw new ViolinError('usage', 'no usual private subnet is free', 'add the vLAN in the text')
}

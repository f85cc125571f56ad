/** Reads the `.imn` file of a CORE scenario, which consists of Tcl lists. The editor of CORE 8 and earlier writes it. */
import { ViolinError } from '#core/base/errors.ts'
import type { ForeignLab, Notes, Place } from '../../foreign.ts'
import { convertCore, type CoreEnd, type CoreLink, type CoreNode } from './core.ts'
import type { CustomService } from './services.ts'
import { conditionsOf } from '../segments.ts'

/** An element of a list, without its braces. */
interface Word {
  readonly text: string
  readonly place: Place
  readonly isBraced: boolean
}

/** The values of a node or link by their names; a name can repeat. */
type Fields = ReadonlyMap<string, readonly Word[]>

const nodeTypes: ReadonlyMap<string, string> = new Map([
  ['router', 'machine'],
  ['host', 'machine'],
  ['pc', 'machine'],
  ['lanswitch', 'switch'],
  ['wlan', 'wireless']
])
/** Old files have their drawings as nodes. */
const drawings = ['text', 'oval', 'rectangle']

/** Throws `topology-invalid`. */
export function readCoreImn(text: string, file: string, notes: Notes): ForeignLab {
  // IMUNES uses the same extension for JSON.
  if (/^\s*\{\s*"/.test(text))
    throw new ViolinError(
      'topology-invalid',
      `${file} is a file of IMUNES, which VIOLIN does not import`,
      'describe its network in a topology file (docs/reference/topology.md)'
    )
  const nodes: CoreNode[] = []
  const linkBlocks: Word[] = []
  /** The interfaces that have no link yet, by the ids of their node and its peer. */
  const free = new Map<string, CoreEnd[]>()
  const head: string[] = []
  for (const word of wordsOf({ text: text.replaceAll(/\r\n?/g, '\n'), place: { file, line: 1 } })) {
    if (!word.isBraced) {
      head.push(word.text)
      continue
    }
    const [kind, id = ''] = head.splice(0).slice(-2)
    if (kind === 'node') nodes.push(readNode(id, word, free, notes))
    else if (kind === 'link') linkBlocks.push(word)
    else if (kind === 'hook') notes.add(word.place, 'settings', 'hooks are for the host, and are not run')
    else if (id === 'session' && /controlnet\d?=\S/.test(word.text))
      notes.add(word.place, 'settings', 'the option controlnet is not imported')
  }
  const links = linkBlocks.map((block) => readLink(block, free, notes))
  return convertCore({ nodes: nodes.filter(({ type }) => !drawings.includes(type)), links }, file, notes)
}

function readNode(id: string, block: Word, free: Map<string, CoreEnd[]>, notes: Notes): CoreNode {
  const fields = fieldsOf(block)
  const first = (name: string): string | undefined => fields.get(name)?.[0]?.text
  const type = nodeTypes.get(first('type') ?? '') ?? first('type') ?? ''
  const { name = id, nics } = readNetworkConfig(
    fields.get('network-config')?.[0] ?? { ...block, text: '' },
    type === 'machine' ? notes : null
  )
  for (const { text } of fields.get('interface-peer') ?? []) {
    const [nic = '', peer] = text.trim().split(/\s+/)
    const ends = free.getOrInsert(`${id} ${peer}`, [])
    ends.push({ node: id, nic, mac: '', addresses: [], ...nics.get(nic) })
    nics.delete(nic)
  }
  for (const [nic, { addresses }] of type === 'machine' ? nics : [])
    if (addresses.some((address) => !/^(?:127\.|::1\/)/.test(address)))
      notes.add(block.place, 'links', `${nic} of ${name} is not imported: it has no link`)
  const services = first('services')?.split(/\s+/).filter(Boolean) ?? null
  const custom = type === 'machine' ? customServices(fields, name, notes) : new Map()
  return { id, name, place: block.place, type, model: first('model') ?? '', image: '', services, custom }
}

/** Reads the block with the name and the addresses of a node. `notes`: null for a node that is no machine. */
function readNetworkConfig({ text, place }: Word, notes: Notes | null) {
  const nics = new Map<string, { mac: string; addresses: string[] }>()
  let name: string | undefined
  let nic = { mac: '', addresses: [] as string[] }
  for (const [index, line] of text.split('\n').entries()) {
    const [word = '', second = '', third = ''] = line.trim().split(/\s+/)
    if (word === 'hostname') name = line.trim().slice(word.length).trim()
    else if (word === 'interface') nics.set(second, (nic = { mac: '', addresses: [] }))
    else if (word === 'mac' && second === 'address') nic.mac = third
    else if (/^ip(?:v6)?$/.test(word) && second === 'address') nic.addresses.push(third)
    else if (word !== '' && word !== '!')
      notes?.add(
        { ...place, line: place.line + index },
        'settings',
        `is not imported: ${JSON.stringify(line.trim().slice(0, 100))}`
      )
  }
  return { name, nics }
}

/** The id `service:NAME` has the settings of a service as Python tuples, and `service:NAME:PATH` has one of its files. */
function customServices(fields: Fields, node: string, notes: Notes): Map<string, CustomService> {
  const all = new Map<string, CustomService>()
  for (const block of fields.get('custom-config') ?? []) {
    const own = fieldsOf(block)
    const id = own.get('custom-config-id')?.[0]?.text ?? ''
    const [kind, name = '', path] = id.split(':')
    if (kind !== 'service') {
      notes.add(block.place, 'settings', `the configuration ${id} of ${node} is not imported`)
      continue
    }
    const service = all.getOrInsertComputed(name, () => ({ files: new Map(), startups: [] }))
    const text = `${(own.get('config')?.[0]?.text ?? '')
      .replace(/^[ \t]*\n/, '')
      .replaceAll(/^\t/gm, '')
      .trimEnd()}\n`
    const startups = /^[ \t]*cmdup=(.*)/m.exec(text)?.[1]?.matchAll(/'([^']*)'|"([^"]*)"/g) ?? []
    if (path === undefined)
      service.startups.push(...Array.from(startups, ([, single, double]) => single ?? double ?? ''))
    else service.files.set(path, text)
  }
  return all
}

function readLink(block: Word, free: ReadonlyMap<string, CoreEnd[]>, notes: Notes): CoreLink {
  const { place } = block
  const fields = fieldsOf(block)
  const list = (name: string): string[] => fields.get(name)?.[0]?.text.trim().split(/\s+/) ?? []
  const number = (name: string): number => {
    const [there = '0', back = there] = list(name)
    if (back !== there)
      notes.add(place, 'links', 'the link has the conditions of its first direction in both directions')
    return Number(there)
  }
  const [one = '', other = ''] = list('nodes')
  const endOf = (node: string, peer: string): CoreEnd =>
    free.get(`${node} ${peer}`)?.shift() ?? { node, nic: '', mac: '', addresses: [] }
  const values = {
    delayUs: number('delay'),
    jitterUs: number('jitter'),
    // CORE keeps the loss in percent in this field.
    lossPpm: number('ber') * 10_000,
    duplicatePpm: number('duplicate') * 10_000,
    rateBps: number('bandwidth')
  }
  return { ends: [endOf(one, other), endOf(other, one)], settings: conditionsOf(values, place, notes), place }
}

/** A name and its value begin on one line. */
function fieldsOf(block: Word): Fields {
  const fields = new Map<string, Word[]>()
  let name: Word | null = null
  for (const word of wordsOf(block)) {
    if (name?.place.line !== word.place.line) name = word
    else {
      if (fields.get(name.text)?.push(word) === undefined) fields.set(name.text, [word])
      name = null
    }
  }
  return fields
}

/** Splits a Tcl list. Throws `topology-invalid`. */
function wordsOf({ text, place: { file, line: firstLine } }: Pick<Word, 'text' | 'place'>): Word[] {
  const words: Word[] = []
  let line = firstLine
  let depth = 0
  let start = { index: 0, line }
  for (const { 0: token, index } of text.matchAll(/\\[^\n]|[{}\n]|[^\s{}\\]+/g)) {
    if (token === '\n') line++
    else if (token === '{' && depth++ === 0) start = { index: index + 1, line }
    else if (token === '}' && --depth === 0)
      words.push({ text: text.slice(start.index, index), place: { file, line: start.line }, isBraced: true })
    else if (depth === 0) words.push({ text: token, place: { file, line }, isBraced: false })
    if (depth < 0) break
  }
  if (depth === 0) return words
  throw new ViolinError(
    'topology-invalid',
    `${file}:${depth < 0 ? line : start.line}: a brace has no partner`,
    'save the scenario again in CORE'
  )
}

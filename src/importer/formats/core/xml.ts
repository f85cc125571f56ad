/** Reads the XML file of a CORE scenario, as CORE 5.2 and later write it. */
import { SaxesParser } from 'saxes'
import { reasonOf, ViolinError } from '#core/base/errors.ts'
import type { ForeignLab, Notes, Place } from '../../foreign.ts'
import { convertCore, type CoreEnd, type CoreLink, type CoreNode } from './core.ts'
import type { CustomService } from './services.ts'
import { conditionsOf } from '../segments.ts'

interface Element {
  readonly name: string
  readonly attributes: Readonly<Record<string, string | undefined>>
  readonly children: Element[]
  readonly place: Place
  text: string
}

const networkTypes: ReadonlyMap<string, string> = new Map([
  ['SWITCH', 'switch'],
  ['HUB', 'hub'],
  ['WIRELESS_LAN', 'wireless'],
  ['WIRELESS', 'wireless'],
  ['EMANE', 'wireless']
])

/** Sections that change the behaviour of a scenario, and are not imported. */
const omittedSections: ReadonlyMap<string, string> = new Map([
  ['session_hooks', 'hooks are for the host, and are not run'],
  ['mobility_configurations', 'the settings of wireless networks and their movements are not imported'],
  ['servers', 'servers are not imported: VIOLIN chooses the hosts']
])

/** Returns whether the start of an XML file is that of a scenario. */
export function looksLikeCoreXml(head: string): boolean {
  return /<scenario[\s>]/i.test(head) && !/<graphml[\s>]/.test(head)
}

/** Throws `topology-invalid`. */
export function readCoreXml(text: string, file: string, notes: Notes): ForeignLab {
  const root = parse(text, file)
  for (const { name, children, place } of root.children) {
    const why = omittedSections.get(name)
    if (why !== undefined && children.length > 0) notes.add(place, 'settings', why)
  }
  for (const {
    attributes: { name = '', value = '' },
    place
  } of below(root, 'session_options'))
    if (/^(?:controlnet\d?|mtu)$/.test(name) && !['', '0'].includes(value))
      notes.add(place, 'settings', `the option ${name} is not imported`)
  const custom = customServices(root, notes)
  const nodes = [...below(root, 'devices'), ...below(root, 'networks')].map((element): CoreNode => {
    const { id = '', name = `n${id}`, type = '', image = '', class: runtime = '' } = element.attributes
    const services = below(element, 'services', 'configservices').map(
      ({ attributes }) => attributes['name'] ?? ''
    )
    return {
      id,
      name,
      place: element.place,
      type: element.name === 'device' ? 'machine' : (networkTypes.get(type) ?? type),
      model: type,
      image: runtime === '' ? '' : image,
      services: services.length === 0 ? (type === '' || runtime !== '' ? [] : null) : services,
      custom: custom.get(id) ?? new Map()
    }
  })
  return convertCore({ nodes, links: linksOf(root, notes) }, file, notes)
}

/** Returns the children of an element's children with these names. */
function below({ children }: Element, ...names: readonly string[]): Element[] {
  return children.flatMap((child) => (names.includes(child.name) ? child.children : []))
}

function linksOf(root: Element, notes: Notes): CoreLink[] {
  const pairs = new Set<string>()
  return below(root, 'links').flatMap((link): CoreLink[] => {
    const { place } = link
    const ends = [endOf(link, '1', '_one'), endOf(link, '2', '_two')] as const
    const options = link.children.find(({ name }) => name === 'options')?.attributes ?? {}
    const pair = ends
      .map(({ node }) => node)
      .toSorted()
      .join(' ')
    // The second entry of such a link has the conditions of the way back.
    if (options['unidirectional'] === '1' && pairs.has(pair)) {
      notes.add(place, 'links', 'the link has the conditions of its first direction in both directions')
      return []
    }
    pairs.add(pair)
    const number = (name: string): number => Number(options[name] ?? 0)
    const values = {
      delayUs: number('delay'),
      jitterUs: number('jitter'),
      lossPpm: (number('loss') + number('per')) * 10_000,
      duplicatePpm: number('dup') * 10_000,
      rateBps: number('bandwidth'),
      queueFrames: number('buffer')
    }
    return [{ ends, settings: conditionsOf(values, place, notes), place }]
  })
}

/** CORE 7 renamed `node_one` to `node1`, and `interface_one` to `iface1`. */
function endOf({ attributes, children }: Element, digit: string, word: string): CoreEnd {
  const nic =
    children.find(({ name }) => name === `iface${digit}` || name === `interface${word}`)?.attributes ?? {}
  return {
    node: attributes[`node${digit}`] ?? attributes[`node${word}`] ?? '',
    nic: nic['name'] || (nic['id'] === undefined ? '' : `eth${nic['id']}`),
    mac: nic['mac'] ?? '',
    addresses: ['ip4', 'ip6'].flatMap((family) =>
      nic[family] ? [`${nic[family]}/${nic[`${family}_mask`]}`] : []
    )
  }
}

/** Returns the replaced parts of services, by the id of the node and the name of the service. */
function customServices(root: Element, notes: Notes): Map<string, Map<string, CustomService>> {
  const all = new Map<string, Map<string, CustomService>>()
  for (const service of below(root, 'service_configurations', 'configservice_configurations')) {
    const { node = '', name = '' } = service.attributes
    if (below(service, 'configs').length > 0)
      notes.add(service.place, 'services', `the settings of ${name} are not imported`)
    const files = below(service, 'files', 'templates').flatMap((file) => {
      const path = file.attributes['name'] ?? ''
      if (file.name !== 'template' || !/^[ \t]*%|<%|\$\{/m.test(file.text))
        return [[path, file.text] as const]
      notes.add(
        file.place,
        'files',
        `${path} is not imported: it is a Mako template; replace it by its result`
      )
      return []
    })
    const startups = below(service, 'startups').map(({ text }) => text.trim())
    all.set(node, (all.get(node) ?? new Map()).set(name, { files: new Map(files), startups }))
  }
  return all
}

function parse(text: string, file: string): Element {
  const parser = new SaxesParser()
  const top: Element = { name: '', attributes: {}, children: [], place: { file, line: 0 }, text: '' }
  const open = [top]
  const addText = (part: string): void => {
    ;(open.at(-1) as Element).text += part
  }
  parser.on('opentag', ({ name, attributes }) => {
    const element = { name, attributes, children: [], place: { file, line: parser.line }, text: '' }
    open.at(-1)?.children.push(element)
    open.push(element)
  })
  parser.on('closetag', () => open.pop())
  parser.on('text', addText)
  parser.on('cdata', addText)
  try {
    parser.write(text.trimStart()).close()
  } catch (error: unknown) {
    const reason = reasonOf(error)
      .replace(/^\d+:\d+: /, '')
      .replaceAll(/\s/g, ' ')
      .slice(0, 100)
    throw new ViolinError(
      'topology-invalid',
      `${file}:${parser.line}: not valid XML: ${reason}`,
      'save the scenario again in CORE'
    )
  }
  return top.children[0] ?? top
}

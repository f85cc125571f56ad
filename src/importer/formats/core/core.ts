/** Converts a scenario of CORE, the Common Open Research Emulator. xml.ts and imn.ts read its two formats. */
import { ViolinError } from '#core/base/errors.ts'
import type { LinkSettings } from '#core/spec/link.ts'
import type { ForeignCommand, ForeignLab, ForeignNic, ForeignNode, Notes, Place } from '../../foreign.ts'
import { parseMac } from '../../network/mac.ts'
import { type CustomService, type ServedNic, servicesOf } from './services.ts'
import { type MachineEnd, nicsOfLinks, type SegmentEnd } from '../segments.ts'

export interface CoreNode {
  readonly id: string
  readonly name: string
  readonly place: Place
  /** `machine`, `switch`, `hub`, `wireless`, or the file's word for another type. */
  readonly type: string
  /** Its template, such as `router` or `PC`. */
  readonly model: string
  /** Empty: it is no container. */
  readonly image: string
  /** Null: those of its model. */
  readonly services: readonly string[] | null
  readonly custom: ReadonlyMap<string, CustomService>
}

export interface CoreEnd {
  readonly node: string
  /** The name, MAC address and addresses of the interface; empty for a switch. */
  readonly nic: string
  readonly mac: string
  readonly addresses: readonly string[]
}

export interface CoreLink {
  readonly ends: readonly [CoreEnd, CoreEnd]
  readonly settings: LinkSettings
  readonly place: Place
}

export interface CoreScenario {
  readonly nodes: readonly CoreNode[]
  readonly links: readonly CoreLink[]
}

const maxParts = 20_000

const modelServices: ReadonlyMap<string, readonly string[]> = new Map([
  ['router', ['zebra', 'OSPFv2', 'OSPFv3', 'IPForward']],
  ['mdr', ['zebra', 'OSPFv3MDR', 'IPForward']],
  ['host', ['DefaultRoute', 'SSH']],
  ['PC', ['DefaultRoute']],
  ['prouter', []]
])

/** Throws `topology-invalid`. */
export function convertCore({ nodes, links }: CoreScenario, file: string, notes: Notes): ForeignLab {
  if (nodes.length + links.length > maxParts)
    throw new ViolinError(
      'topology-invalid',
      `${file} has over ${maxParts} nodes and links`,
      'split it into several labs'
    )
  const all = new Map(nodes.map((node) => [node.id, node]))
  const served = new Map<string, ServedNic>()
  const drawn = links.flatMap(({ ends, settings, place }) => {
    const isDirect = ends.every(({ node }) => all.get(node)?.type === 'machine')
    const [one, other] = ends.map((end) => endOf(end, all.get(end.node)))
    if (one == null || other == null) {
      notes.add(place, 'links', 'the link is not imported: one of its nodes or interfaces is missing')
      return []
    }
    for (const { node, nic, addresses } of ends) {
      const valid = addresses.filter((address) => /^[\da-fA-F.:]+\/\d{1,3}$/.test(address))
      if (valid.length < addresses.length) notes.add(place, 'links', `an address of ${nic} is not valid`)
      served.set(`${node} ${nic}`, { name: nic, addresses: valid, isDirect })
    }
    return [{ ends: [one, other] as const, settings, place }]
  })
  const nics = nicsOfLinks(drawn, notes)
  const machines = [...all.values()].flatMap((node) => {
    const { id, name, type, place } = node
    if (type === 'wireless')
      notes.add(place, 'links', `${name} becomes a wired vLAN, without range, rate, delay and loss`)
    else if (!['machine', 'switch', 'hub'].includes(type))
      notes.add(
        place,
        'nodes',
        `${name} of type ${type} is not imported; a jetway connects to the real network`
      )
    const own = nics.get(id) ?? []
    const addressed = own.map((nic) => served.get(`${id} ${nic.name}`) as ServedNic)
    return type === 'machine' ? [readMachine(node, own, addressed, notes)] : []
  })
  if (machines.length === 0)
    throw new ViolinError(
      'topology-invalid',
      `${file} has no machine`,
      'save the scenario with CORE 5.2 or later'
    )
  const name = file.slice(file.lastIndexOf('/') + 1).replace(/\.\w+$/, '')
  return { name, title: `the CORE scenario ${name}`, tool: 'core', nodes: machines }
}

function endOf({ nic, mac }: CoreEnd, node: CoreNode | undefined): MachineEnd | SegmentEnd | null {
  if (node === undefined) return null
  const { id, name: label, type } = node
  if (type !== 'machine') return { segment: id, label, isHub: type === 'hub' }
  const address = parseMac(mac)
  return /^[\w.-]{1,15}$/.test(nic)
    ? { node: id, label, nic, ...(address === null ? {} : { mac: address }) }
    : null
}

function readMachine(
  node: CoreNode,
  nics: readonly ForeignNic[],
  served: readonly ServedNic[],
  notes: Notes
): ForeignNode {
  const { name, place, model, image } = node
  const services = node.services ?? modelServices.get(model)
  if (services === undefined)
    notes.add(place, 'services', `${name} has no services: CORE has no model ${JSON.stringify(model)}`)
  const { commands, files } = servicesOf({ ...node, services: services ?? [] }, served, notes)
  // FRR starts first, and its configuration can have the same addresses.
  const addresses = served.flatMap((nic) =>
    nic.addresses.map((address): ForeignCommand => ({
      text: `ip address replace ${address} dev ${nic.name}`,
      place,
      role: 'setting'
    }))
  )
  if (image !== '' && files.some(({ path }) => /^\/etc\/(?:frr|quagga)\//.test(path)))
    notes.add(place, 'services', `the routing daemons in the image of ${name} are not started`)
  return {
    name,
    place,
    kind: services?.includes('IPForward') === true ? 'router' : 'host',
    image:
      image === '' ? null : { reference: image, place, settings: { command: ['tail', '-f', '/dev/null'] } },
    nics,
    commands: [...addresses, ...commands],
    env: {},
    memoryMiB: null,
    files
  }
}

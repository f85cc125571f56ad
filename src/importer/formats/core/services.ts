/** Converts the services of a CORE node to commands and files, with the configurations that CORE generates. */
import { formatIpv4, parseIpv4 } from '#core/ip/ipv4.ts'
import { formatIpv6, parseIpv6 } from '#core/ip/ipv6.ts'
import type { ForeignCommand, ForeignFile, Notes, Place } from '../../foreign.ts'
import { dhcpCommand, dhcpScript } from '../dhcp-client.ts'

/** The parts of a service that a scenario replaces. */
export interface CustomService {
  /** Texts by their paths, which are absolute or relative to the node's folder. */
  readonly files: Map<string, string>
  /** Empty: those of the service. */
  readonly startups: string[]
}

export interface ServedNic {
  readonly name: string
  readonly addresses: readonly string[]
  /** Its link leads to another machine, not to a switch. */
  readonly isDirect: boolean
}

interface ServedNode {
  readonly id: string
  readonly name: string
  readonly place: Place
  readonly services: readonly string[]
  readonly custom: ReadonlyMap<string, CustomService>
}

interface Protocol {
  readonly nic?: (nic: ServedNic) => readonly string[]
  readonly router: (node: { id: string; routerId: string; nics: readonly ServedNic[] }) => readonly string[]
}

const isIpv4 = (address: string): boolean => !address.includes(':')
const redistribute = (...sources: readonly string[]): string[] =>
  sources.map((source) => `redistribute ${source}`)

/** The routing services of Quagga and FRR, by their names in lower case without `frr`. */
const protocols: ReadonlyMap<string, Protocol> = new Map<string, Protocol>([
  [
    'ospfv2',
    {
      nic: ({ isDirect }) =>
        [
          ...(isDirect ? ['network point-to-point'] : []),
          'hello-interval 2',
          'dead-interval 6',
          'retransmit-interval 5'
        ].map((setting) => `ip ospf ${setting}`),
      router: ({ routerId, nics }) => [
        'router ospf',
        `ospf router-id ${routerId}`,
        ...nics.flatMap(({ addresses }) =>
          addresses.filter(isIpv4).map((address) => `network ${address} area 0`)
        )
      ]
    }
  ],
  [
    'ospfv3',
    {
      nic: () => ['ipv6 ospf6 area 0.0.0.0'],
      router: ({ routerId }) => ['router ospf6', `ospf6 router-id ${routerId}`]
    }
  ],
  [
    'bgp',
    {
      router: ({ id, routerId }) => [
        `router bgp ${id.replaceAll(/\D/g, '')}`,
        `bgp router-id ${routerId}`,
        ...redistribute('connected')
      ]
    }
  ],
  [
    'rip',
    { router: () => ['router rip', ...redistribute('static', 'connected', 'ospf'), 'network 0.0.0.0/0'] }
  ],
  [
    'ripng',
    { router: () => ['router ripng', ...redistribute('static', 'connected', 'ospf6'), 'network ::/0'] }
  ]
])

const forwarding =
  'sysctl -w net.ipv4.ip_forward=1; (cd /proc/sys/net; for c in ipv4/conf/*; do echo 0 >$c/send_redirects; echo 0 >$c/rp_filter; done; echo 1 >ipv6/conf/all/forwarding || :) 2>/dev/null'

/** Services that consist of a script: its name, and its lines unless the scenario replaces it. */
const scripts: ReadonlyMap<
  string,
  readonly [string, ((nics: readonly ServedNic[]) => readonly string[]) | null]
> = new Map([
  ['IPForward', ['ipforward.sh', () => [forwarding]]],
  [
    'DefaultRoute',
    ['defaultroute.sh', ([first]: readonly ServedNic[]) => first?.addresses.flatMap(defaultRoute) ?? []]
  ],
  [
    'DefaultMulticastRoute',
    [
      'defaultmroute.sh',
      (nics: readonly ServedNic[]) =>
        nics.slice(0, 1).map(({ name }) => `ip route add 224.0.0.0/4 dev ${name}`)
    ]
  ],
  ['StaticRoute', ['staticroute.sh', () => []]],
  [
    'DHCPClient',
    ['startdhcpclient.sh', (nics: readonly ServedNic[]) => nics.map(({ name }) => dhcpCommand(name))]
  ],
  ['Firewall', ['firewall.sh', null]],
  ['NAT', ['nat.sh', null]],
  ['UserDefined', ['', () => []]]
])

/** Programs that end at once. CORE does not wait for start-up commands, so all others run in the background. */
const shortCommand =
  /^(?:\S*\/)?(?:ip|ip6?tables|sysctl|route|ifconfig|tc|brctl|mkdir|cp|touch|chmod|ln|echo)\s/

/** Returns the commands and files of all services, and adds a note for each one that is not started. */
export function servicesOf(
  node: ServedNode,
  nics: readonly ServedNic[],
  notes: Notes
): { readonly commands: ForeignCommand[]; readonly files: ForeignFile[] } {
  const { name, place, services } = node
  const routing = services.filter(
    (service) => /^(?:zebra|vtysh|ospfv3mdr)$/.test(keyOf(service)) || protocols.has(keyOf(service))
  )
  const commands: ForeignCommand[] = []
  const files = routing.length === 0 ? [] : [routingFile(node, routing, nics, notes)]
  if (services.includes('DHCPClient')) files.push(dhcpScript(place))
  for (const service of services.filter((one) => !routing.includes(one))) {
    const [script = '', generate = null] = scripts.get(service) ?? []
    const custom = node.custom.get(service)
    const own = new Map(custom?.files)
    if (generate !== null && script !== '' && !own.has(script)) own.set(script, generate(nics).join('\n'))
    const usual = own.has(script) ? [`sh ${script}`] : []
    const startups = custom === undefined || custom.startups.length === 0 ? usual : custom.startups
    if (startups.length === 0 && generate === null)
      notes.add(
        place,
        'services',
        `${service} of ${name} is not started: the images of VIOLIN have no such service`
      )
    for (const startup of startups) {
      const path = /^(?:\/bin\/)?(?:ba)?sh\s+(?:\.\/)?([\w./-]+)$/.exec(startup.trim())?.[1] ?? ''
      const text = own.get(path)
      // As a script of the lab, its failed commands are reported.
      if (text !== undefined) commands.push(...scriptLines(text, `${place.file}: ${name}/${path}`))
      else if (/^(?:ba)?sh \w+\.sh$/.test(startup) && service !== 'UserDefined')
        notes.add(
          place,
          'services',
          `${service} of ${name} is not started: the images of VIOLIN have no such service`
        )
      else
        commands.push({
          text: shortCommand.test(startup) ? startup : `${startup} >>/var/log/services.log 2>&1 &`,
          place,
          role: 'exec'
        })
      own.delete(path)
    }
    for (const [path, text] of own)
      files.push(fileOf(path.startsWith('/') ? path : `/root/${path}`, text, place))
  }
  // Services start in the folder of their files.
  if (files.some(({ path }) => path.startsWith('/root/')))
    commands.unshift({ text: 'cd /root', place, role: 'setting' })
  return { commands, files }
}

function keyOf(service: string): string {
  return service.toLowerCase().replace(/^frr/, '')
}

function scriptLines(text: string, file: string): ForeignCommand[] {
  return text.split(/\r\n?|\n/).map((line, index) => ({ text: line, place: { file, line: index + 1 } }))
}

function fileOf(path: string, text: string, place: Place): ForeignFile {
  return { path, mode: text.startsWith('#!') ? 0o755 : 0o644, data: new TextEncoder().encode(text), place }
}

/** CORE takes the first address of the subnet for the router. */
function defaultRoute(address: string): string[] {
  const [text = '', length = ''] = address.split('/')
  const v4 = parseIpv4(text)
  const v6 = parseIpv6(text)
  const own = v4 === null ? v6 : BigInt(v4)
  const hostBits = BigInt((v4 === null ? 128 : 32) - Number(length))
  if (own === null || hostBits < 1n) return []
  const router = ((own >> hostBits) << hostBits) + 1n
  if (router === own) return []
  return [
    v4 === null
      ? `ip -6 route add default via ${formatIpv6(router)}`
      : `ip route add default via ${formatIpv4(Number(router))}`
  ]
}

/** Returns the scenario's own configuration of Quagga or FRR, or else the generated one. */
function routingFile(
  node: ServedNode,
  routing: readonly string[],
  nics: readonly ServedNic[],
  notes: Notes
): ForeignFile {
  const { id, name, place } = node
  const path = routing.some((service) => service.startsWith('FRR'))
    ? '/etc/frr/frr.conf'
    : '/etc/quagga/Quagga.conf'
  const custom = routing.flatMap((service) => [...(node.custom.get(service)?.files ?? [])])
  const own = custom.find(([file]) => /(?:^|\/)(?:frr|Quagga)\.conf$/.test(file))
  for (const [file] of custom)
    if (file !== own?.[0] && !/(?:vtysh\.conf|daemons)$/.test(file))
      notes.add(place, 'files', `${file} of ${name} is not imported: VIOLIN starts FRR itself`)
  if (own !== undefined) return fileOf(path, own[1], place)
  if (routing.includes('OSPFv3MDR'))
    notes.add(place, 'routing', `${name} runs OSPFv3 without the extension for MANETs`)
  const used = [...new Set(routing.map((service) => keyOf(service).replace(/mdr$/, '')))].flatMap(
    (key) => protocols.get(key) ?? []
  )
  // FRR rejects the id 0.0.0.0, which CORE gives to a router without IPv4.
  const routerId =
    nics.flatMap(({ addresses }) => addresses.filter(isIpv4))[0]?.replace(/\/.*/, '') ??
    formatIpv4(Number(id.replaceAll(/\D/g, '').slice(0, 9)) + 1)
  const blocks = [
    ...used.map(({ router }) => router({ id, routerId, nics })),
    ...nics.map((nic) => [`interface ${nic.name}`, ...used.flatMap((protocol) => protocol.nic?.(nic) ?? [])])
  ]
  return fileOf(path, blocks.map((lines) => `${lines.join('\n ')}\nexit\n`).join(''), place)
}

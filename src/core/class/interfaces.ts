/** Reads the added interfaces of a machine, the state of all, and their queues. Pure. */

/** A setting without its kind (settings.ts). */
type Added = { readonly name: string } & Readonly<Record<'words' | 'add' | 'remove', readonly string[]>>

/** The command for a setting that is known only in part. An update then names it as missing. */
const cannotAdd = ['false']
const ethernetMtu = 1_500
const tunnel = /\b(?:id|remote|local|group|dev|dstport|ttl|[io]key) (?!any|inherit|auto)\S+/g
/** The options that `ip link add` needs, by the type of an interface. */
const optionsByType: ReadonlyMap<string, RegExp | null> = new Map([
  ...['bridge', 'dummy', 'veth'].map((type) => [type, null] as const),
  ...['vxlan', 'gre', 'gretap', 'ipip', 'sit'].map((type) => [type, tunnel] as const),
  ['vlan', /\b(?:protocol|id) \S+/g],
  ['macvlan', /\bmode \S+/g],
  ['bond', /\b(?:mode|miimon) \S+/g],
  ['vrf', /\btable \S+/g]
])
/** Modules of the kernel create these. */
const fallbackDevice = /^(?:gre|gretap|erspan|sit|tunl|ip6tnl|ip6gre|ip6?_vti)0$|^pim6?reg/

/** Reads the output of `ip -d link`. All interfaces come before the ports of bridges. */
export function interfacesIn(text: string): Added[] {
  const devices = text.split(/^\d+: /m).flatMap((block) => {
    const [, name, parent = 'NONE'] = /^([^:@\s]+)(?:@([^:\s]+))?:/.exec(block) ?? []
    return name === undefined ? [] : { name, parent, block }
  })
  return [
    ...devices.flatMap(({ name, parent, block }) => addedInterface(name, parent, block)),
    ...devices.flatMap(({ name, block }) => [
      ...bridgeOptions(name, block),
      ...port(name, block),
      ...shutdown(name, block)
    ])
  ]
}

export function canAdd({ add }: Added): boolean {
  return add !== cannotAdd
}

/** Names the MTUs and MAC addresses in the output of `ip link` that neither the topology nor a line of `scripts` has set. */
export function typedLinkValues(
  text: string,
  nics: readonly { readonly name: string; readonly mac: string; readonly mtu: number | undefined }[],
  scripts: readonly string[]
): string[] {
  const blocks = text.split(/^\d+: /m)
  const scripted = new Set(scripts.flatMap((line) => line.toLowerCase().split(/[^\w:]+/)))
  return nics.flatMap(({ name, mac, mtu = ethernetMtu }) => {
    const block = blocks.find((one) => one.split(/[:@]/, 1)[0] === name) ?? ''
    // The port of a bond gets the address of the bond.
    const address = /[<,]SLAVE[,>]/.test(block) ? mac : /link\/ether ([\da-f:]{17})/.exec(block)?.[1]
    const values = [
      ['MTU', / mtu (\d{1,6})/.exec(block)?.[1], String(mtu)],
      ['MAC address', address, mac]
    ]
    return values.flatMap(([what, value, given]) =>
      value === undefined || value === given || scripted.has(value) ? [] : `the ${what} ${value} of ${name}`
    )
  })
}

function addedInterface(name: string, parent: string, block: string): Added[] {
  const [, type, details = ''] = /^ +(?!altname|alias)([a-z\d]+)( .*)?$/m.exec(block) ?? []
  // A TAP belongs to a program or is a vNIC, as is a veth that leaves the machine.
  if (type === undefined || type === 'tun' || /^if\d+$/.test(parent) || fallbackDevice.test(name)) return []
  const pattern = optionsByType.get(type)
  const options = type === 'veth' ? ['peer name', parent] : ((pattern && details.match(pattern)) ?? [])
  const link = type.endsWith('vlan') ? ['link', parent] : []
  const words = [...link, 'name', name, 'type', type, ...options.flatMap((one) => one.split(' '))]
  // The other end of a veth may have made it.
  const script = 'ip link add "$@"; ip link set dev "$0" up'
  return [
    {
      name: `the interface ${name} (${[type, ...options].join(' ')})`,
      words: [name],
      add: pattern === undefined ? cannotAdd : ['sh', '-c', script, name, ...words],
      remove: ['ip', 'link', 'del', 'dev', name]
    }
  ]
}

function bridgeOptions(name: string, block: string): Added[] {
  const words = /^ +bridge .*/m.exec(block)?.[0].split(' ') ?? []
  const set = ['ip', 'link', 'set', 'dev', name, 'type', 'bridge']
  return Object.entries({ stp_state: '0', priority: '32768', vlan_filtering: '0' }).flatMap(
    ([option, usual]) => {
      const value = words.includes(option) ? (words[words.indexOf(option) + 1] ?? usual) : usual
      const add = option === 'vlan_filtering' ? cannotAdd : [...set, option, value]
      const remove = [...set, option, usual]
      return value === usual
        ? []
        : { name: `${option} ${value} of ${name}`, words: [name, option, value], add, remove }
    }
  )
}

function port(name: string, block: string): Added[] {
  const master = /^.* master (?!ovs-system)(\S+)/.exec(block)?.[1]
  if (master === undefined) return []
  // A bond takes only ports that are down.
  const script =
    'ip link set dev "$0" master "$1" || { ip link set dev "$0" down; ip link set dev "$0" master "$1"; ip link set dev "$0" up; }'
  const add = ['sh', '-c', script, name, master]
  const remove = ['ip', 'link', 'set', 'dev', name, 'nomaster']
  return [{ name: `the port ${name} of ${master}`, words: [name, master], add, remove }]
}

function shutdown(name: string, block: string): Added[] {
  if (/[<,]UP[,>]/.test(block) || fallbackDevice.test(name)) return []
  const set = ['ip', 'link', 'set', 'dev', name]
  return [
    { name: `the shutdown of ${name}`, words: [name, 'down'], add: [...set, 'down'], remove: [...set, 'up'] }
  ]
}

/** Queues without classes and filters. */
const plainQueue = /^(?:netem|tbf|[pb]fifo|codel|fq_codel)$/

/** Reads the output of `tc qdisc`. The kernel's own queues have the handle 0, and it numbers others from 8001. */
export function queuesIn(text: string): Added[] {
  const lines = text.matchAll(
    /^qdisc (\w+) (?!0:|ffff:)(\w+:) dev (\S+) (root|parent \S+)(?: refcnt \d+)?(.*)$/gm
  )
  return Array.from(lines, ([, type = '', handle = '', device = '', parent = '', printed = '']) => {
    const options =
      printed.replaceAll(/ (?:seed|direct_packets_stat) \d+|(?<=limit \d+)p/g, '').match(/\S+/g) ?? []
    const place = ['dev', device, ...parent.split(' ')]
    // tc rounds sizes and times each time that it prints them.
    const exact = options.join(' ').match(/\b(?:rate|delay|loss) \S+/g) ?? []
    return {
      name: `the queue "${[type, ...exact].join(' ')}" of ${device}`,
      words: [device, type],
      add: plainQueue.test(type)
        ? ['tc', 'qdisc', 'replace', ...place, 'handle', handle, type, ...options]
        : cannotAdd,
      remove: ['tc', 'qdisc', 'del', ...place]
    }
  })
}

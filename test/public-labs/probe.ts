/** The script that prints the state of a machine, and the facts in its output. */
import { quote } from '#core/base/shell.ts'
import { after, canonical, type Machine, present, routeKey } from './facts.ts'

/** Container images have it outside their PATH. */
export const busybox = 'PATH=$PATH:/usr/lib/violin busybox'

/** Values by the keys of {@link Machine.facts}; a route can have several. */
export type Observed = ReadonlyMap<string, readonly string[]>

/** Adds the fact that each interface reaches a neighbour of its subnet by ARP, which no IP firewall blocks. */
export function addNeighbours(machines: readonly Machine[]): void {
  const ends = machines.flatMap((machine) =>
    [...machine.facts].flatMap(([key, { origin }]) => {
      const [, nic = '', address = '', length] = /^address (\S+) ([\d.]+)\/(\d+)$/.exec(key) ?? []
      const network = machine.networks.get(nic)
      const isPlain = machine.facts.get(`state ${nic}`)?.value === 'up' && !machine.facts.has(`master ${nic}`)
      const bits = address.split('.').reduce((sum, byte) => sum * 256 + Number(byte), 0)
      const subnet = `${network} ${Math.floor(bits / 2 ** (32 - Number(length)))}/${length}`
      // netem can lose the request or its answer.
      const usesArp =
        !machine.facts.has('sysctl net.ipv4.conf.all.arp_ignore') &&
        machine.facts.get(`queue ${nic}`)?.value !== 'netem'
      return network !== undefined && isPlain && usesArp ? [{ machine, nic, address, subnet, origin }] : []
    })
  )
  for (const { machine, nic, address, subnet, origin } of ends) {
    const peer = ends.find(
      (end) => end.subnet === subnet && end.machine !== machine && end.address !== address
    )
    if (peer !== undefined)
      machine.facts.set(`neighbour ${nic} ${peer.address}`, {
        value: present,
        origin,
        peer: peer.machine.name
      })
  }
}

export function probeScript({ facts }: Machine): string {
  const rest = (kind: string): string[] =>
    [...facts.keys()].flatMap((key) => (key.startsWith(`${kind} `) ? [key.slice(kind.length + 1)] : []))
  const sections = {
    hostname: 'hostname',
    link: 'ip -o link',
    address: 'ip -o addr',
    route: 'ip route',
    route6: 'ip -6 route',
    process: 'cat /proc/[0-9]*/comm',
    queue: rest('queue').length === 0 ? ':' : 'tc qdisc',
    sysctl: `sysctl ${rest('sysctl').join(' ')}`,
    file: `md5sum /dev/null ${rest('file').map(quote).join(' ')}`,
    neighbour: `${rest('neighbour')
      .map((one) => `(${busybox} arping -q -f -w 3 -I ${one} && echo ${one}) & `)
      .join('')}wait`
  }
  return Object.entries(sections)
    .map(([name, command]) => `echo; echo '@@ ${name}'; { ${command}; } 2>/dev/null`)
    .join('\n')
}

export function readProbe(output: string): Observed {
  const observed = new Map<string, string[]>()
  let section = ''
  for (const line of output.split('\n')) {
    if (line.startsWith('@@ ')) section = line.slice(3)
    else if (line.trim() !== '')
      for (const [key, value] of factsOf(section, line))
        if (value !== undefined) observed.set(key, [...(observed.get(key) ?? []), value])
  }
  return observed
}

function factsOf(section: string, line: string): (readonly [string, string | undefined])[] {
  const words = line.trim().split(/\s+/)
  const [first = '', second = '', , fourth = ''] = words
  const nic = second.replace(/[@:].*/, '')
  switch (section) {
    case 'link':
      return [
        [`interface ${nic}`, present],
        [`state ${nic}`, /[<,]UP[,>]/.test(line) ? 'up' : 'down'],
        [`mtu ${nic}`, after(words, 'mtu')],
        [`mac ${nic}`, after(words, 'link/ether')],
        [`master ${nic}`, after(words, 'master')]
      ]
    case 'address':
      return [
        [
          `address ${nic} ${canonical(fourth)}`,
          /dynamic|scope (?:link|host)/.test(line) ? 'automatic' : 'static'
        ],
        ['management', nic === 'eth0' ? fourth.split('/')[0] : undefined]
      ]
    case 'route':
    case 'route6': {
      const via = after(words, 'via') ?? ''
      const key = routeKey(words.find((word) => /^default$|[.:]/.test(word)) ?? '', via, section === 'route6')
      // Without IPv6 in the kernel, busybox prints the routes of IPv4 instead.
      if (section === 'route6' && !line.includes(':')) return []
      // Routes of the kernel and of routing daemons state their protocol.
      return /^\s/.test(line) ? [] : [[key, via === '' || words.includes('proto') ? 'automatic' : via]]
    }
    case 'queue':
      return [[`queue ${after(words, 'dev')}`, second]]
    case 'sysctl':
      return [[`sysctl ${first}`, words.slice(2).join(' ')]]
    case 'file':
      return [[`file ${line.slice(first.length + 2)}`, first]]
    case 'process':
    case 'neighbour':
      return [[`${section} ${line}`, present]]
    default:
      return [[section, line]]
  }
}

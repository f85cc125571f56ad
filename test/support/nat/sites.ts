/**
 * Hosts of a lab at several sites: each site has a router of its own to an Internet of namespaces, with or without a
 * NAT. All private networks have the same addresses, as most homes do.
 *
 * This Internet has public addresses, because libp2p treats the ranges for documentation and benchmarks as private. No
 * link leads from it to the machine's own network.
 */
import { execFileSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import type { LabHost } from '#test-mesh/host.ts'
import { Lab } from '#test-mesh/lab.ts'
import { nearMs } from '../world.ts'

/**
 * `public`: hosts without a NAT, with IPv4 and IPv6; `ipv6`: with IPv6 only. `cone`: the NAT keeps the port of a socket
 * towards all destinations. `symmetric`: it chooses another one for each. `carrier`: as `cone`, behind a second one.
 * `forwarded`: as `cone`, with the ports of VIOLIN forwarded to the first host; `one-to-one`: with all ports.
 * `no-udp`: as `cone`, without UDP; `https`: only TCP port 443 leads out.
 */
export type Nat =
  | 'public'
  | 'ipv6'
  | Translation
  | 'carrier'
  | 'one-to-one'
  | 'forwarded'
  | 'no-udp'
  | 'https'
type Translation = 'cone' | 'symmetric'

export interface Site {
  readonly nat: Nat
  readonly hosts: readonly string[]
  /** Its hosts also have public addresses of both IP versions at which packets vanish, as behind a firewall. */
  readonly hasDeadAddresses?: boolean
}

const internet = 'net'
/** What a site's firewall drops on the way out. */
const blocked: Partial<Record<Nat, readonly string[]>> = {
  'no-udp': ['meta l4proto udp'],
  https: ['meta l4proto udp', 'tcp dport != 443']
}
const lan = '192.168.1'
const dead = { ipv4: '44.9', ipv6: '2a02:44:dead', count: 4 }

export class Sites implements AsyncDisposable {
  readonly lab: Lab
  readonly #name = `vn-${randomBytes(3).toString('hex')}`
  readonly #namespaces: string[] = []
  readonly #routers = new Map<string, string>()
  readonly #addresses = new Map<string, string>()
  #links = 0

  private constructor(lab: Lab) {
    this.lab = lab
    // The lab removes its own hosts when this process ends.
    process.once('exit', this.#deleteNamespaces)
  }

  /** Connects the hosts, and starts no daemon. Needs root. */
  static async create(sites: readonly Site[]): Promise<Sites> {
    const names = sites.flatMap(({ hosts }) => hosts)
    const made = new Sites(await Lab.create(names.map((name) => ({ name, delayMs: nearMs }))))
    try {
      const router = made.#addRouter(internet)
      for (const network of [`${dead.ipv4}.0.0/16`, `${dead.ipv6}::/48`])
        ip('-n', router, 'route', 'add', 'blackhole', network)
      for (const site of sites) made.#connect(site)
      return made
    } catch (error: unknown) {
      await made[Symbol.asyncDispose]()
      throw error
    }
  }

  /** Returns the address at which the Internet sees a host. */
  outsideAddress(host: LabHost): string {
    return this.#addresses.get(host.name) as string
  }

  /** Forwards the ports of VIOLIN from a NAT to a host behind it. */
  forward(host: LabHost, ports: 'own' | 'all' = 'own'): void {
    const router = this.#routers.get(host.name) as string
    const address = execFileSync('/usr/sbin/ip', ['-n', host.namespace, '-4', '-o', 'address', 'show', 'wan'])
    const target = /inet ([\d.]+)/.exec(address.toString())?.[1] as string
    const [tcp, udp] = ports === 'all' ? ['', ''] : ['tcp dport 4780', 'udp dport 4780-4889']
    this.#nft(
      router,
      `table ip forwarded {
        chain in {
          type nat hook prerouting priority dstnat
          iifname "wan" ${tcp} dnat to ${target}
          iifname "wan" ${udp} dnat to ${target}
        }
      }`
    )
  }

  /** Sets the longest packet between a host's site and the Internet; longer ones are dropped, without an ICMP message. */
  setMtu(host: LabHost, mtu: number, withIcmp = false): void {
    const router = this.#routers.get(host.name) as string
    const drop = withIcmp ? '' : 'meta l4proto icmp drop;'
    this.#nft(router, 'add table ip silent; delete table ip silent')
    this.#nft(router, `table ip silent { chain out { type filter hook output priority 0; ${drop} }; }`)
    ip('-n', router, 'link', 'set', 'wan', 'mtu', String(mtu))
  }

  /** Limits what a host's site sends to the Internet, as a slow uplink whose buffer is large by default. */
  limitUplink(host: LabHost, megabits: number, buffer: string = 'burst 32k latency 500ms'): void {
    const filter = ['tbf', 'rate', `${megabits}mbit`, ...buffer.split(' ')]
    inside(this.#borderOf(host), 'tc', 'qdisc', 'add', 'dev', 'wan', 'root', ...filter)
  }

  /** Ends the limit, and returns the number of bytes that were sent since its start. */
  freeUplink(host: LabHost): number {
    const router = this.#borderOf(host)
    const [, bytes] = /Sent (\d+) bytes/.exec(inside(router, 'tc', '-s', 'qdisc', 'show', 'dev', 'wan')) ?? []
    inside(router, 'tc', 'qdisc', 'del', 'dev', 'wan', 'root')
    return Number(bytes)
  }

  /** Drops a percentage of the packets between a host's site and the Internet, in each direction. */
  setLoss(host: LabHost, percent: number): void {
    const router = `${this.#name}-${internet}`
    const link = `to${this.outsideAddress(host).split('.')[2]}`
    const table = `table inet lossy-${link}`
    const drop = percent === 100 ? 'drop' : `numgen random mod 100 < ${percent} drop`
    const rules = percent === 0 ? '' : `iifname ${link} ${drop}; oifname ${link} ${drop};`
    this.#nft(router, `add ${table}; delete ${table}`)
    this.#nft(router, `${table} { chain forward { type filter hook forward priority 0; ${rules} }; }`)
  }

  /** Gives a host behind a NAT another address in its network. */
  changeAddress(host: LabHost): void {
    ip('-n', host.namespace, '-4', 'address', 'flush', 'dev', 'wan')
    this.#address(host.namespace, `${lan}.77`, `${lan}.1`)
  }

  /** Takes the device to the Internet of a host's NAT down and up, which ends all mappings. */
  restartNat(host: LabHost, withNewAddress = false): void {
    const router = this.#routers.get(host.name) as string
    const former = this.outsideAddress(host)
    const subnet = former.slice(0, former.lastIndexOf('.'))
    const address = withNewAddress ? `${subnet}.${Number(former.split('.')[3]) + 1}` : former
    ip('-n', router, 'link', 'set', 'wan', 'down')
    ip('-n', router, '-4', 'address', 'flush', 'dev', 'wan')
    this.#address(router, address, `${subnet}.1`)
    this.#addresses.set(host.name, address)
  }

  /** Lets UDP pass between a host's site and the Internet, or not. */
  setUdp(host: LabHost, passes: boolean): void {
    const router = this.#routers.get(host.name) as string
    if (passes) this.#nft(router, 'delete table ip without-udp')
    else
      this.#nft(
        router,
        'table ip without-udp { chain forward { type filter hook forward priority 0; meta l4proto udp drop; }; }'
      )
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.lab[Symbol.asyncDispose]()
    process.off('exit', this.#deleteNamespaces)
    this.#deleteNamespaces()
  }

  readonly #deleteNamespaces = (): void => {
    for (const namespace of this.#namespaces) ip('netns', 'del', namespace)
  }

  /** Returns the namespace whose device `wan` connects a host's site to the Internet. */
  #borderOf(host: LabHost): string {
    return this.#routers.get(host.name) ?? host.namespace
  }

  #connect({ nat, hosts, hasDeadAddresses = false }: Site): void {
    if (nat === 'public' || nat === 'ipv6') {
      for (const name of hosts) {
        const { namespace } = this.lab.host(name)
        this.#addresses.set(name, this.#joinInternet(namespace))
        this.#addIpv6(namespace)
        if (nat === 'ipv6') ip('-n', namespace, '-4', 'address', 'flush', 'dev', 'wan')
      }
    } else {
      const router = this.#addRouter(hosts[0] as string)
      const address = nat === 'carrier' ? this.#joinCarrier(router) : this.#joinInternet(router)
      ip('-n', router, 'link', 'add', 'lan', 'type', 'bridge')
      ip('-n', router, 'address', 'add', `${lan}.1/24`, 'dev', 'lan')
      ip('-n', router, 'link', 'set', 'lan', 'up')
      for (const [index, name] of hosts.entries()) this.#joinLan(router, name, `${lan}.${index + 2}`, address)
      this.#translate(router, nat === 'symmetric' ? 'symmetric' : 'cone', blocked[nat])
    }
    for (const name of hosts) {
      const host = this.lab.host(name)
      // The lab's own network is not part of this one.
      host.disconnect()
      ip('-n', host.namespace, 'address', 'flush', 'dev', 'eth0')
      if (hasDeadAddresses) this.#addDeadAddresses(host)
      if (nat === 'forwarded' && name === hosts[0]) this.forward(host)
      if (nat === 'one-to-one') this.forward(host, 'all')
    }
  }

  #addDeadAddresses(host: LabHost): void {
    const { namespace } = host
    const number = this.lab.hosts.indexOf(host) + 1
    ip('-n', namespace, 'link', 'add', 'dead', 'up', 'type', 'veth', 'peer', 'name', 'dead-end')
    ip('-n', namespace, 'link', 'set', 'dead-end', 'up')
    for (let i = 1; i <= dead.count; i++) {
      ip('-n', namespace, 'address', 'add', `${dead.ipv4}.${number}.${i}/32`, 'dev', 'dead')
      ip('-n', namespace, 'address', 'add', `${dead.ipv6}:${number}::${i}/128`, 'dev', 'dead', 'nodad')
    }
  }

  #addRouter(name: string): string {
    const namespace = `${this.#name}-${name}`
    ip('netns', 'add', namespace)
    this.#namespaces.push(namespace)
    const forward = 'echo 1 > /proc/sys/net/ipv4/ip_forward; echo 1 > /proc/sys/net/ipv6/conf/all/forwarding'
    inside(namespace, 'sh', '-c', forward)
    ip('-n', namespace, 'link', 'set', 'lo', 'up')
    return namespace
  }

  /** Gives a namespace its device `wan`, with an address and a default route. */
  #joinInternet(namespace: string): string {
    const subnet = `44.1.${++this.#links}`
    const router = `${this.#name}-${internet}`
    const outer = `to${this.#links}`
    ip('-n', namespace, 'link', 'add', 'wan', 'type', 'veth', 'peer', 'name', outer, 'netns', router)
    ip('-n', router, 'address', 'add', `${subnet}.1/24`, 'dev', outer)
    ip('-n', router, 'link', 'set', outer, 'up')
    this.#address(namespace, `${subnet}.2`, `${subnet}.1`)
    return `${subnet}.2`
  }

  /** Gives a router a second NAT on its way, as many providers do. Returns the outside address. */
  #joinCarrier(router: string): string {
    const carrier = this.#addRouter(`carrier${this.#links}`)
    const address = this.#joinInternet(carrier)
    ip('-n', router, 'link', 'add', 'wan', 'type', 'veth', 'peer', 'name', 'lan', 'netns', carrier)
    ip('-n', carrier, 'address', 'add', '100.64.0.1/24', 'dev', 'lan')
    ip('-n', carrier, 'link', 'set', 'lan', 'up')
    this.#address(router, '100.64.0.2', '100.64.0.1')
    this.#translate(carrier, 'cone')
    return address
  }

  /** Adds a NAT and a firewall to a router; `dropped` matches what does not get out. */
  #translate(router: string, how: Translation, dropped: readonly string[] = []): void {
    this.#nft(
      router,
      `table ip nat {
        chain out {
          type nat hook postrouting priority srcnat
          oifname "wan" masquerade ${how === 'symmetric' ? 'fully-random' : ''}
        }
      }
      table inet guard {
        # As home routers do. Otherwise a datagram from outside would take the port of the mapping that it seeks.
        chain input {
          type filter hook input priority 0
          iifname "wan" ct state new drop
        }
        chain forward {
          type filter hook forward priority 0; policy drop
          ${dropped.map((match) => `iifname "lan" ${match} drop`).join('\n')}
          iifname "lan" accept
          ct state established,related accept
          ct status dnat accept
        }
      }`
    )
  }

  /** Adds IPv6 to the link that was made last. */
  #addIpv6(namespace: string): void {
    const subnet = `2a02:44:${this.#links}:`
    const add = (where: string, address: string, device: string): void =>
      ip('-n', where, 'address', 'add', `${address}/64`, 'dev', device, 'nodad')
    add(`${this.#name}-${internet}`, `${subnet}:1`, `to${this.#links}`)
    add(namespace, `${subnet}:2`, 'wan')
    ip('-n', namespace, '-6', 'route', 'replace', 'default', 'via', `${subnet}:1`)
  }

  #joinLan(router: string, name: string, address: string, outside: string): void {
    const { namespace } = this.lab.host(name)
    const port = `p${address.split('.').at(-1) ?? ''}`
    ip('-n', namespace, 'link', 'add', 'wan', 'type', 'veth', 'peer', 'name', port, 'netns', router)
    ip('-n', router, 'link', 'set', port, 'master', 'lan', 'up')
    this.#address(namespace, address, `${lan}.1`)
    this.#addresses.set(name, outside)
    this.#routers.set(name, router)
  }

  #address(namespace: string, address: string, gateway: string): void {
    ip('-n', namespace, 'address', 'add', `${address}/24`, 'dev', 'wan')
    ip('-n', namespace, 'link', 'set', 'wan', 'up')
    ip('-n', namespace, 'route', 'replace', 'default', 'via', gateway)
  }

  #nft(namespace: string, rules: string): void {
    inside(namespace, 'nft', rules)
  }
}

function ip(...args: readonly string[]): void {
  execFileSync('/usr/sbin/ip', args, { stdio: ['ignore', 'ignore', 'pipe'] })
}

function inside(namespace: string, ...argv: readonly string[]): string {
  return execFileSync('/usr/bin/nsenter', [`--net=/run/netns/${namespace}`, '--', ...argv], {
    encoding: 'utf8',
    stdio: ['ignore', 'pipe', 'pipe']
  })
}

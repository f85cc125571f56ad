/** An Internet in a namespace for the tests of exits: a router with servers, which counts what a client sends past its exit. */
import assert from 'node:assert/strict'
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import type { LabHost } from '#test-mesh/host.ts'
import { Outside, serverAddress, serverPort } from './outside.ts'
import { succeeded } from './world.ts'

export const server = { ipv4: serverAddress, ipv6: '2001:db8:ffff::1' } as const
/** Further addresses of the same server, which the default route of every exit reaches. */
export const notPublic = ['192.168.9.1', '169.254.7.7', '100.64.9.1', 'fd99::1'] as const

export interface Uplink {
  readonly device: string
  readonly ipv4: string
  readonly ipv6: string
  readonly gateway: string
}

export class Internet implements AsyncDisposable {
  readonly outside: Outside
  #links = 0

  private constructor(outside: Outside) {
    this.outside = outside
  }

  static async create(): Promise<Internet> {
    const internet = new Internet(await Outside.create())
    for (const address of [server.ipv6, ...notPublic])
      internet.outside.ip('address', 'add', address, 'dev', 'lo')
    await internet.sh(
      'sysctl -qw net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1 net.ipv6.conf.default.accept_dad=0'
    )
    return internet
  }

  /** Gives a host default routes of both families, and no other way to the other hosts. */
  async connect(host: LabHost, subnet: string): Promise<Uplink> {
    const link = this.#links++
    const device = `wan${link}`
    const prefix = `2001:db8:${link + 1}:`
    host.disconnect()
    await sh(
      host,
      'sysctl -qw net.ipv6.conf.all.disable_ipv6=0 net.ipv6.conf.default.accept_dad=0 net.ipv4.conf.all.rp_filter=1'
    )
    const { host: ipv4, gateway } = this.outside.connect(host, subnet)
    this.outside.ip('address', 'add', `${prefix}:1/64`, 'dev', `to${link}`)
    await sh(host, `ip address add ${prefix}:2/64 dev ${device}; ip route add default via ${prefix}:1`)
    return { device, ipv4, ipv6: `${prefix}:2`, gateway }
  }

  /** Starts a name server that answers every query with the address from which it came; `names` have other addresses. */
  async serveNames(address: string, names: Readonly<Record<string, string>> = {}): Promise<void> {
    const child = this.outside.spawn([process.execPath, '-e', nameServer, address, JSON.stringify(names)])
    await once(child.stdout as NodeJS.ReadableStream, 'data')
  }

  /** Counts the packets of an uplink, except those between the hosts of the mesh, and those of the link itself. */
  async countLeaks({ device, gateway }: Uplink, members: readonly Uplink[]): Promise<void> {
    await this.sh(`nft -f - <<'END'
table inet watch {
  counter leaks {}
  chain uplink {
    type filter hook prerouting priority -400;
    iifname != "${device.replace('wan', 'to')}" accept
    ip daddr { ${members.map(({ ipv4 }) => ipv4).join(', ')}, 224.0.0.0/4 } accept
    ip6 daddr { ${members.map(({ ipv6 }) => ipv6).join(', ')}, ff00::/8 } accept
    icmpv6 type { nd-neighbor-solicit, nd-neighbor-advert } accept
    ip daddr ${gateway} tcp dport ${serverPort} accept
    tcp sport ${serverPort} accept
    counter name leaks
  }
}
END`)
  }

  async leaks(): Promise<number> {
    return Number(/packets (\d+)/.exec(await this.sh('nft list counter inet watch leaks'))?.[1])
  }

  async sh(script: string): Promise<string> {
    const { status, stdout } = await this.outside.run(['sh', '-ec', script])
    assert.equal(status, 0, script)
    return stdout
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.outside[Symbol.asyncDispose]()
  }
}

export async function sh(host: LabHost, script: string): Promise<string> {
  return succeeded(await host.run(['sh', '-ec', script])).stdout
}

/** Returns the address from which the server sees a connection of a host; empty: there is no connection. */
export async function seenAs(host: LabHost, address: string): Promise<string> {
  const script = `exec 3<>/dev/tcp/${address}/${serverPort} && read -r _ from <&3 && echo $from`
  return (await host.run(['timeout', '3', 'bash', '-c', script])).stdout.trim()
}

/** Lets a host send in every way that could leak, 50 times a second, until the result is disposed. */
export async function keepSending(host: LabHost, uplink: Uplink): Promise<AsyncDisposable> {
  const child = host.spawn([process.execPath, '-e', sender, JSON.stringify({ server, uplink })])
  await once(child.stdout as NodeJS.ReadableStream, 'data')
  return { [Symbol.asyncDispose]: () => end(child) }
}

export async function end(child: ChildProcess): Promise<void> {
  assert.equal(child.exitCode, null)
  if (child.kill('SIGKILL')) await once(child, 'exit')
}

const sender = `
const { server, uplink } = JSON.parse(process.argv[1])
const ways = [
  [server.ipv4, 7], [server.ipv6, 7], [server.ipv4, 7, uplink.ipv4], [server.ipv6, 7, uplink.ipv6],
  ['64:ff9b::cb00:7101', 7], [uplink.gateway, 53], [uplink.ipv6.replace(/2$/, '1'), 53], ['10.84.3.1', 7]
].map(([to, port, address]) => {
  const socket = require('node:dgram').createSocket(to.includes(':') ? 'udp6' : 'udp4').bind({ address })
  return () => socket.send('x', port, to, () => undefined)
})
let round = 0
setInterval(() => {
  for (const send of ways) send()
  if (++round % 10 !== 0) return
  for (const host of Object.values(server)) {
    const socket = require('node:net').connect({ host, port: 7 }).on('error', () => undefined)
    setTimeout(() => socket.destroy(), 200)
  }
  if (round === 10) console.log('sending')
}, 20)
`

const nameServer = `
const dns = require(${JSON.stringify(import.meta.resolve('dns-packet').replace('file://', ''))})
const names = JSON.parse(process.argv[2])
const socket = require('node:dgram').createSocket('udp4')
socket.on('message', (message, { address, port }) => {
  if (message.length < 12) return
  const { id, questions } = dns.decode(message)
  const answers = questions.filter(({ type }) => type === 'A').map((one) => ({ ...one, data: names[one.name] ?? address }))
  socket.send(dns.encode({ type: 'response', id, questions, answers }), port, address)
})
socket.bind(53, process.argv[1], () => console.log('up'))
`

/**
 * Virtual machines on two hosts, connected by an encrypted trunk, or by wireguard-go and routes between their networks.
 */
import { join } from 'node:path'
import { lanMtu } from '#core/spec/words.ts'
import { listenUnix } from '#syscalls/sockets/unix-socket.ts'
import { inNamespace } from '../slice/forwarder/underlay.ts'
import { lan, type TestHost, World } from '../slice/forwarder/world.ts'
import type { Machines } from '../slice/vhost/machines.ts'
import { macOf } from '../slice/vhost/network.ts'
import { WireGuard } from './wireguard.ts'

/** Number of a host's first virtual machine among its ports; the smaller numbers are namespaces. */
const firstMachine = 100

export class TwoHosts implements AsyncDisposable {
  readonly #world: World
  readonly #hosts: readonly [TestHost, TestHost]
  readonly #wireGuard = new WireGuard()

  constructor() {
    this.#world = new World('vh-')
    this.#hosts = [this.#world.add(), this.#world.add()]
  }

  /** Connects the hosts in both ways, and creates a TAP for a virtual machine on each. */
  async start(): Promise<void> {
    const hosts = this.#hosts
    this.#world.connect(...hosts)
    this.#world.configure()
    await this.#world.until('the switch', () =>
      hosts.every(({ reports }) =>
        reports.some((report) => report.kind === 'lan' && report.report.active !== null)
      )
    )
    const device = await this.#wireGuard.start(hosts)
    for (const { host, number } of hosts) {
      const ip = (...args: string[]): string => inNamespace(host, 'ip', ...args)
      ip('tuntap', 'add', 'tap0', 'mode', 'tap', 'user', '0', 'vnet_hdr')
      ip('addr', 'add', `${gatewayOf(number)}/24`, 'dev', 'tap0')
      ip('link', 'set', 'tap0', 'up')
      ip('route', 'add', `${networkOf(3 - number)}.0/24`, 'dev', device(number))
      inNamespace(host, 'sh', '-c', 'echo 1 > /proc/sys/net/ipv4/ip_forward')
    }
  }

  /** Adds a port for machine `number` to the host of this number; returns the device's argument for the kernel. */
  port({ folder }: Machines, number: number): string {
    const { forwarder } = this.#hostOf(number)
    const path = join(folder, `port${number}`)
    forwarder.post({
      kind: 'port',
      port: firstMachine,
      lan,
      mac: macOf(firstMachine + number),
      source: { kind: 'vhost-user', mtu: lanMtu, listenFd: listenUnix(path, 0o600) },
      link: null
    })
    return `${path}:1`
  }

  /** Returns the namespace of a host. */
  namespace(number: number): string {
    return this.#hostOf(number).host
  }

  #hostOf(number: number): TestHost {
    return this.#hosts[number - 1] as TestHost
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#wireGuard[Symbol.asyncDispose]()
    await this.#world[Symbol.asyncDispose]()
  }
}

/** Returns the first three bytes of the addresses behind a host. */
export function networkOf(number: number): string {
  return `192.168.${100 + number}`
}

/** Returns a host's own address in this network. */
export function gatewayOf(number: number): string {
  return `${networkOf(number)}.254`
}

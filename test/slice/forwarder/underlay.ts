/**
 * Network namespaces of hosts on one bridge of veth pairs, and of their machines. They are deleted however
 * the process ends. Needs root.
 */
import { execFileSync } from 'node:child_process'
import { randomInt } from 'node:crypto'
import type { Mac } from '#core/base/ids.ts'

/** Runs a program; returns its standard output. */
export function run(program: string, ...args: string[]): string {
  return execFileSync(program, args, { encoding: 'utf8', stdio: ['ignore', 'pipe', 'pipe'] })
}

export function inNamespace(namespace: string, ...command: string[]): string {
  return run('ip', 'netns', 'exec', namespace, ...command)
}

/** Namespaces and addresses of one host. */
export interface Site {
  readonly number: number
  /** Namespace of the host, and of the machine on its port. */
  readonly host: string
  readonly machine: string
  /** Address on the underlay, and the machine's on the vLAN. */
  readonly underlayIp: string
  readonly ip: string
  readonly mac: Mac
}

export class Underlay implements Disposable {
  readonly prefix: string
  readonly #namespaces: string[] = []
  readonly #sites: Site[] = []
  readonly #atExit = (): void => this.#remove()
  readonly #atSignal = (): void => process.exit(1)

  /** `prefix` starts the name of every namespace. */
  constructor(prefix: string) {
    this.prefix = `${prefix}${randomInt(36 ** 3).toString(36)}`
    process.once('exit', this.#atExit)
    process.once('SIGTERM', this.#atSignal)
    process.once('SIGINT', this.#atSignal)
    this.#add(this.net)
    for (const bridge of ['br0', 'br1']) {
      inNamespace(this.net, 'ip', 'link', 'add', bridge, 'type', 'bridge')
      inNamespace(this.net, 'ip', 'link', 'set', bridge, 'up')
    }
  }

  /** Namespace of the bridge; the link to host n is its `vN`. */
  get net(): string {
    return `${this.prefix}-net`
  }

  /** Creates the namespaces of host `number` (1..250) and its machine, and its link to the bridge. */
  site(number: number): Site {
    const site: Site = {
      number,
      host: `${this.prefix}-h${number}`,
      machine: `${this.prefix}-m${number}`,
      underlayIp: `10.99.0.${number}`,
      ip: `192.168.7.${number}`,
      mac: `02:00:00:00:00:${number.toString(16).padStart(2, '0')}` as Mac
    }
    this.#add(site.host)
    this.#add(site.machine)
    const veth = ['type', 'veth', 'peer', 'name', 'eth0', 'netns', site.host]
    inNamespace(this.net, 'ip', 'link', 'add', `v${number}`, ...veth)
    inNamespace(this.net, 'ip', 'link', 'set', `v${number}`, 'master', 'br0', 'up')
    inNamespace(site.host, 'ip', 'addr', 'add', `${site.underlayIp}/24`, 'dev', 'eth0')
    inNamespace(site.host, 'ip', 'link', 'set', 'eth0', 'address', underlayMac(number), 'up')
    for (const other of this.#sites) {
      this.way(site, other, true)
      this.way(other, site, true)
    }
    this.#sites.push(site)
    return site
  }

  /** Connects a host to one of two bridges: only hosts on the same bridge reach each other. */
  side(site: Site, bridge: 0 | 1): void {
    run('ip', '-n', this.net, 'link', 'set', `v${site.number}`, 'master', `br${bridge}`)
  }

  /** Disconnects a host silently, or connects it again. */
  link(site: Site, state: 'up' | 'down'): void {
    inNamespace(this.net, 'ip', 'link', 'set', `v${site.number}`, state)
  }

  /**
   * Delivers datagrams from `from` to `to`, or sends them to an unused MAC. A static entry also avoids ARP, which would
   * retry only once per second while datagrams wait in the kernel.
   */
  way(from: Site, to: Site, open: boolean): void {
    const mac = open ? underlayMac(to.number) : nobodysMac
    run('ip', '-n', from.host, 'neigh', 'replace', to.underlayIp, 'lladdr', mac, 'dev', 'eth0')
  }

  /**
   * Inserts a router between a host and all others, which sends ICMP for datagrams that exceed the MTU of its link to
   * the host. Returns the router's namespace, in which that link is `far`.
   */
  router(site: Site): string {
    const name = `${this.prefix}-r${site.number}`
    const routerMac = underlayMac(site.number + 128)
    const far = `v${site.number}`
    this.#add(name)
    run('ip', '-n', this.net, 'link', 'set', far, 'netns', name, 'name', 'far')
    run('ip', '-n', this.net, 'link', 'add', far, 'type', 'veth', 'peer', 'name', 'near', 'netns', name)
    run('ip', '-n', this.net, 'link', 'set', far, 'master', 'br0', 'up')
    for (const link of ['near', 'far']) run('ip', '-n', name, 'link', 'set', link, 'address', routerMac, 'up')
    run('ip', '-n', name, 'addr', 'add', `10.99.0.${site.number + 128}/24`, 'dev', 'near')
    run('ip', '-n', name, 'route', 'add', site.underlayIp, 'dev', 'far')
    inNamespace(name, 'sh', '-c', 'echo 1 > /proc/sys/net/ipv4/ip_forward')
    const set = (namespace: string, ip: string, mac: string, dev: string): string =>
      run('ip', '-n', namespace, 'neigh', 'replace', ip, 'lladdr', mac, 'dev', dev)
    set(name, site.underlayIp, underlayMac(site.number), 'far')
    for (const other of this.#sites.filter(({ number }) => number !== site.number)) {
      set(name, other.underlayIp, underlayMac(other.number), 'near')
      set(other.host, site.underlayIp, routerMac, 'eth0')
      set(site.host, other.underlayIp, routerMac, 'eth0')
    }
    return name
  }

  [Symbol.dispose](): void {
    this.#remove()
    process.removeListener('exit', this.#atExit)
    process.removeListener('SIGTERM', this.#atSignal)
    process.removeListener('SIGINT', this.#atSignal)
  }

  #add(name: string): void {
    run('ip', 'netns', 'add', name)
    this.#namespaces.push(name)
    run('ip', '-n', name, 'link', 'set', 'lo', 'up')
  }

  #remove(): void {
    for (const name of this.#namespaces.splice(0)) run('ip', 'netns', 'del', name)
  }
}

const nobodysMac = '02:00:00:00:02:00'

function underlayMac(number: number): string {
  return `02:00:00:00:01:${number.toString(16).padStart(2, '0')}`
}

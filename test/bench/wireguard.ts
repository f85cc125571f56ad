/**
 * wireguard-go between two namespaces of a world: the fastest peer in user space. It is set up by its own protocol
 * (wireguard.com/xplatform).
 */
import { type ChildProcess, spawn } from 'node:child_process'
import { generateKeyPairSync, type KeyObject } from 'node:crypto'
import { once } from 'node:events'
import { existsSync, rmSync } from 'node:fs'
import { connect } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { peerProgram } from '../../tools/bench-peers/cache.ts'
import { inNamespace } from '../slice/forwarder/underlay.ts'
import type { TestHost } from '../slice/forwarder/world.ts'
import { type Cores, onCore } from './iperf.ts'

const port = 51_820
/** Longest wait for its socket. */
const startMs = 10_000

export class WireGuard implements AsyncDisposable {
  readonly #processes: ChildProcess[] = []
  readonly #sockets: string[] = []

  /** Address of a host inside its network. */
  ip(host: TestHost): string {
    return `10.97.0.${host.number}`
  }

  /** Starts it on two hosts. Resolves when both have their interface, with its name by the host's number. */
  async start(hosts: readonly [TestHost, TestHost], cores?: Cores): Promise<(number: number) => string> {
    const deviceOf = (number: number): string => `wgb${process.pid}n${number}`.slice(-15)
    const keys = hosts.map(() => generateKeyPairSync('x25519'))
    for (const [index, host] of hosts.entries()) {
      const device = deviceOf(host.number)
      const socket = `/var/run/wireguard/${device}.sock`
      this.#sockets.push(socket)
      const command = onCore(cores?.[index], peerProgram('wireguard-go'), '-f', device)
      const child = spawn('ip', ['netns', 'exec', host.host, ...command], {
        stdio: 'ignore'
      })
      this.#processes.push(child)
      for (const until = Date.now() + startMs; !existsSync(socket); await sleep(20))
        if (Date.now() > until || child.exitCode !== null) throw new Error('wireguard-go did not start')
      const other = hosts[1 - index] as TestHost
      await configure(socket, [
        `private_key=${raw(keys[index]?.privateKey)}`,
        `listen_port=${port}`,
        `public_key=${raw(keys[1 - index]?.publicKey)}`,
        `endpoint=${other.underlayIp}:${port}`,
        // Its only peer also gets the packets for the networks behind it.
        'allowed_ip=0.0.0.0/0'
      ])
      inNamespace(host.host, 'ip', 'addr', 'add', `${this.ip(host)}/24`, 'dev', device)
      inNamespace(host.host, 'ip', 'link', 'set', device, 'mtu', '1420', 'up')
    }
    return deviceOf
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const child of this.#processes) {
      const ended = once(child, 'exit')
      if (child.exitCode === null && child.kill()) await ended
    }
    for (const socket of this.#sockets) rmSync(socket, { force: true })
  }
}

/** Returns a key in hex: the last 32 bytes of its DER form. */
function raw(key: KeyObject | undefined): string {
  const type = key?.type === 'private' ? 'pkcs8' : 'spki'
  return key?.export({ format: 'der', type }).subarray(-32).toString('hex') ?? ''
}

async function configure(socket: string, lines: readonly string[]): Promise<void> {
  const connection = connect(socket)
  connection.write(`set=1\n${lines.join('\n')}\n\n`)
  const [answer] = await once(connection, 'data')
  connection.destroy()
  if (!String(answer).includes('errno=0')) throw new Error(`wireguard-go refused its settings: ${answer}`)
}

/**
 * A WireGuard interface in a network namespace, whose UDP socket is in the network of this host (wireguard.com/netns).
 * The kernel runs the protocol if it can, and wireguard-go otherwise. Both end with this process.
 */
import { once } from 'node:events'
import { readFile } from 'node:fs/promises'
import { connect } from 'node:net'
import { setTimeout } from 'node:timers/promises'
import { doctorRemedy, ViolinError } from '#core/base/errors.ts'
import { bypassMark } from '#core/doors/mesh-bypass.ts'
import { whenEnded } from '#process/children.ts'
import { programPath } from '#process/programs.ts'
import { spawn } from '#process/spawn.ts'
import { deleteInterface } from '../doors/attached.ts'
import type { Door } from '../doors/door.ts'
import { deleteOnExit } from '../doors/owned-table.ts'
import { ip, namespacePath, runIn } from '../doors/tools.ts'

/** Time limit for wireguard-go to accept its settings, and again to bind its port. */
const startMs = 20_000
const retryMs = 50

type Implementation = Pick<Door, 'broken' | 'close'>

export interface WireGuardPlan {
  /** Unique on this machine. */
  readonly name: string
  readonly namespace: number
  readonly port: number
  /** In base64, as all keys here. */
  readonly privateKey: string
}

export interface PeerState {
  /** Null: it is unknown. */
  readonly endpoint: string | null
  /** Milliseconds since 1970; null: there was none. */
  readonly handshakeAt: number | null
  readonly receivedBytes: number
}

export class WireGuard {
  readonly #plan: WireGuardPlan
  readonly #implementation: Implementation
  readonly isInKernel: boolean

  private constructor(plan: WireGuardPlan, implementation: Implementation, isInKernel: boolean) {
    this.#plan = plan
    this.#implementation = implementation
    this.isInKernel = isInKernel
  }

  /** Creates the interface, disabled and without peers. Throws ViolinError. */
  static async create(plan: WireGuardPlan): Promise<WireGuard> {
    const { name, namespace, port, privateKey } = plan
    // wg reads a key only from a file, and cannot open the socket that is its standard input.
    const set = `cat | ${programPath('wg')} set ${name} listen-port ${port} fwmark ${bypassMark} private-key /dev/stdin`
    await deleteInterface(name)
    const isInKernel = await ip([`link add ${name} type wireguard`]).then(
      () => true,
      () => false
    )
    const implementation = isInKernel ? deleteOnExit(name, namespace) : startUserspace(name)
    const wireguard = new WireGuard(plan, implementation, isInKernel)
    try {
      // wg deletes a socket that refuses connections. wireguard-go exits if that happens before it listens.
      if (!isInKernel) await wireguard.#retry(() => probeControlSocket(name))
      await runIn(null, [programPath('sh'), '-c', set], privateKey)
      await ip([`link set ${name} netns ${namespacePath(namespace)}`])
      return wireguard
    } catch (error: unknown) {
      await implementation.close()
      await deleteInterface(name)
      throw error
    }
  }

  get broken(): Promise<string> {
    return this.#implementation.broken
  }

  /** Resolves when the enabled interface has its port. wireguard-go binds it within a second. Throws ViolinError. */
  waitListening(): Promise<void> {
    const { port } = this.#plan
    const row = new RegExp(`^ *\\d+: 0+:${port.toString(16).padStart(4, '0')} `, 'im')
    return this.#retry(async () => {
      if (!row.test(await readFile('/proc/self/net/udp', 'latin1')))
        throw new ViolinError(
          'port-taken',
          `WireGuard cannot use UDP port ${port}`,
          'choose another `--port`'
        )
    })
  }

  /** Adds a peer that may send from some addresses. With an endpoint, starts a handshake. Throws ViolinError. */
  async setPeer(key: string, addresses: readonly string[], endpoint: string | null): Promise<void> {
    await this.#wg('set', 'peer', key, 'allowed-ips', addresses.join(','))
    if (endpoint === null) return
    // Enabling keepalives sends one at once. They must not continue to a device that is gone.
    await this.#wg('set', 'peer', key, 'endpoint', endpoint, 'persistent-keepalive', '25')
    await this.#wg('set', 'peer', key, 'persistent-keepalive', 'off')
  }

  /** Throws ViolinError. */
  async removePeer(key: string): Promise<void> {
    await this.#wg('set', 'peer', key, 'remove')
  }

  /** Returns the peers by their keys. Throws ViolinError. */
  async peers(): Promise<ReadonlyMap<string, PeerState>> {
    const [, ...rows] = (await this.#wg('show', 'dump')).trim().split('\n')
    return new Map(
      rows.map((row) => {
        const [key = '', , endpoint = '(none)', , seconds, received] = row.split('\t')
        const state = {
          endpoint: endpoint === '(none)' ? null : endpoint,
          handshakeAt: Number(seconds) * 1_000 || null,
          receivedBytes: Number(received)
        }
        return [key, state]
      })
    )
  }

  /** Resolves when the interface is removed and its port is free. */
  close(): Promise<void> {
    return this.#implementation.close()
  }

  #wg(verb: string, ...words: readonly string[]): Promise<string> {
    return runIn(this.#plan.namespace, [programPath('wg'), verb, this.#plan.name, ...words])
  }

  async #retry(attempt: () => Promise<unknown>): Promise<void> {
    for (const until = performance.now() + startMs; ;) {
      try {
        await attempt()
        return
      } catch (error: unknown) {
        if (this.isInKernel || performance.now() > until) throw error
      }
      const why = await Promise.race([this.broken, setTimeout(retryMs, null)])
      if (why !== null) throw new ViolinError('internal', why, doctorRemedy)
    }
  }
}

async function probeControlSocket(name: string): Promise<void> {
  const socket = connect(`/var/run/wireguard/${name}.sock`)
  try {
    await once(socket, 'connect')
  } catch {
    throw new ViolinError('internal', 'wireguard-go does not open its control socket', doctorRemedy)
  } finally {
    socket.destroy()
  }
}

function startUserspace(name: string): Implementation {
  const limits = ['--pdeathsig=TERM', '--no-new-privs', '--bounding-set=-all,+net_admin,+net_bind_service']
  // Detached, so that signals of the terminal or the process group do not end it.
  const child = spawn(programPath('setpriv'), [...limits, '--', programPath('wireguard-go'), '-f', name], {
    stdio: ['ignore', 'pipe', 'pipe'],
    detached: true,
    cwd: '/'
  })
  let lastLine = ''
  for (const output of [child.stdout, child.stderr])
    output.on('data', (chunk: Buffer) => (lastLine = chunk.toString().trim().split('\n').at(-1) ?? ''))
  const ended = whenEnded(child, 'close')
  let isClosed = false
  return {
    broken: new Promise((resolve) => {
      const why = (): string => child.signalCode ?? lastLine.slice(0, 200)
      void ended.then(() => isClosed || resolve(`wireguard-go exited: ${why()}`))
    }),
    async close() {
      isClosed = true
      child.kill()
      await ended
    }
  }
}

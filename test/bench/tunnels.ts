/** Two hosts with a trunk between them, and the tunnels of other programs between the same hosts. */
import { processorsOf, setProcessors } from '#syscalls/affinity.ts'
import type { PeerName } from '../../tools/bench-peers/cache.ts'
import { type TestHost, World } from '../slice/forwarder/world.ts'
import type { Cores, IperfEnds } from './iperf.ts'
import { Nebula } from './nebula.ts'
import { WireGuard } from './wireguard.ts'

export const ownName = 'VIOLIN'

export interface Tunnel extends IperfEnds {
  readonly name: typeof ownName | PeerName
}

/** The calling thread, for sched_setaffinity(2). */
const thisThread = 0

export class Tunnels implements AsyncDisposable {
  readonly hosts: readonly [TestHost, TestHost]
  readonly #stack = new AsyncDisposableStack()
  readonly #world = this.#stack.use(new World('vb-'))
  readonly #cores: Cores | undefined

  /** With `cores`, each end of a tunnel runs on its core from its start, so that its runtime adapts to one core. */
  constructor(cores?: Cores) {
    this.#cores = cores
    this.hosts = [this.#addHost(cores?.[0]), this.#addHost(cores?.[1])]
  }

  /** Starts a tunnel; resolves when it accepts packets. */
  async start(name: Tunnel['name']): Promise<Tunnel> {
    const [left, right] = this.hosts
    const cores = this.#cores
    if (name === ownName) {
      await this.#connect()
      return { name, from: left.machine, to: right.machine, ip: right.ip, cores }
    }
    const peer = this.#stack.use(name === 'nebula' ? new Nebula() : new WireGuard())
    await peer.start(this.hosts, cores)
    return { name, from: left.host, to: right.host, ip: peer.ip(right), cores }
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#stack.disposeAsync()
  }

  /** A forwarder is a thread of this process, which inherits the processors of the thread that starts it. */
  #addHost(core: number | undefined): TestHost {
    const all = processorsOf(thisThread)
    if (core !== undefined) setProcessors(thisThread, [core])
    try {
      return this.#world.add()
    } finally {
      setProcessors(thisThread, all)
    }
  }

  async #connect(): Promise<void> {
    this.#world.connect(...this.hosts)
    this.#world.configure()
    await this.#world.until('the switch', () =>
      this.hosts.every(({ reports }) =>
        reports.some((one) => one.kind === 'lan' && one.report.active !== null)
      )
    )
  }
}

/** Returns two cores on which this process may run. Throws Error if it has only one. */
export function twoCores(): Cores {
  const [first, second] = processorsOf(thisThread)
  if (first === undefined || second === undefined) throw new Error('the part `pinned` needs two cores')
  return [first, second]
}

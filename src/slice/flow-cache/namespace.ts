/**
 * The network namespace of a flow cache. Each port has the outer end of a veth and a TAP there. A frame from the machine goes
 * to the veth of its flow, or else through the TAP to the forwarder. No process runs in the namespace, and it has no address.
 */
import { write } from 'node:fs'
import { promisify } from 'node:util'
import { SerialQueue } from '#core/async/serial-queue.ts'
import { flowLeaseMs, maxCachedFlows } from '#core/shortcuts/flow-cache.ts'
import { lanMtu } from '#core/spec/words.ts'
import { createNetwork, openNetlinkSocket, writeNetworkSettings } from '#syscalls/jails/enter.ts'
import {
  addPortChain,
  chainsDeletion,
  createFlowTable,
  FlowTable,
  vethIndexBit
} from '#syscalls/jails/flow-table.ts'
import {
  addVeth,
  indexOf,
  type Link,
  linksDeletion,
  setLinkUp,
  subscribeToLinks
} from '#syscalls/jails/rtnetlink.ts'
import { close, errno, SyscallError } from '#syscalls/libc.ts'
import { endOffloads, persistTap } from '#syscalls/tap.ts'
import { txQueueLength } from '../contract.ts'
import type { VethSource } from '../forwarder/base/contract.ts'

/** The requests for this many ports fit into the buffer of a socket. */
const maxDeletedPorts = 1_000

interface Sockets {
  readonly route: number
  readonly netfilter: number
}

/** A vNIC, with the descriptor of its machine's network namespace. */
export interface InnerEnd {
  readonly network: number
  readonly name: string
  readonly mac: string
  readonly mtu: number
  /** Default: true. */
  readonly offload?: boolean
}

export class CacheNamespace implements AsyncDisposable {
  readonly network: number
  readonly #descriptors: DisposableStack
  /** Each thread has its own sockets, so that it reads only its own answers. Those to deletions are not read. */
  readonly #own: Sockets
  readonly #forDeletions: Sockets
  readonly #forForwarder: VethSource['sockets']
  readonly #deletions = new SerialQueue()
  readonly #doomed: VethSource[] = []

  /** Throws SyscallError if the kernel lacks a part. */
  constructor() {
    using descriptors = new DisposableStack()
    const network = descriptors.adopt(createNetwork(), close)
    const open = (kind: keyof Sockets): number => descriptors.adopt(openNetlinkSocket(network, kind), close)
    const openBoth = (): Sockets => ({ route: open('route'), netfilter: open('netfilter') })
    this.network = network
    this.#own = openBoth()
    this.#forDeletions = openBoth()
    this.#forForwarder = { ...openBoth(), events: open('route') }
    // Otherwise its interfaces would send router solicitations.
    writeNetworkSettings(network, [['ipv6/conf/default/disable_ipv6', 1]])
    createFlowTable(this.#own.netfilter, maxCachedFlows, flowLeaseMs)
    this.#tryAllParts()
    subscribeToLinks(this.#forForwarder.events)
    this.#descriptors = descriptors.move()
  }

  /** Gives a machine a veth to a TAP of this namespace. Throws SyscallError, and then closes the TAP. */
  connect(tapName: string, fd: number, inner: InnerEnd): VethSource {
    const { route, netfilter } = this.#own
    using descriptors = new DisposableStack()
    descriptors.adopt(fd, close)
    const socket = descriptors.adopt(openNetlinkSocket(inner.network), close)
    const tap = { name: tapName, index: indexOf(route, tapName) }
    const outer = { name: `veth${tap.index}`, index: tap.index ^ vethIndexBit }
    setLinkUp(route, tap.name)
    addVeth(route, outer, { ...inner, txQueueLength })
    const index = indexOf(socket, inner.name)
    if (inner.offload === false) {
      endOffloads(route, outer.name)
      endOffloads(socket, inner.name)
    }
    addPortChain(netfilter, tap.name, [tap.name, outer.name])
    persistTap(fd)
    descriptors.move()
    return { kind: 'veth', fd, tap, outer, inner: { socket, index }, sockets: this.#forForwarder }
  }

  /** Deletes the devices of a port in the background, together with those of others. */
  async disconnect(port: VethSource): Promise<void> {
    this.#doomed.push(port)
    await this.#deletions.run(async () => {
      const ports = this.#doomed.splice(0, maxDeletedPorts)
      if (ports.length === 0) return
      const { route, netfilter } = this.#forDeletions
      await promisify(write)(netfilter, chainsDeletion(ports.map(({ tap }) => tap.name)))
      await promisify(write)(route, linksDeletion(ports.flatMap(({ tap, outer }): Link[] => [tap, outer])))
    })
  }

  /** No forwarder may use it any more. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.#doomed.length = 0
    await this.#deletions.settled()
    this.#descriptors.dispose()
  }

  /** Makes each kind of request once, so that an older kernel fails before a machine depends on it. */
  #tryAllParts(): void {
    const { route, netfilter } = this.#own
    const end = { name: 'trial0', index: vethIndexBit, mac: '02:00:00:00:00:00' }
    addVeth(route, end, { ...end, name: 'trial1', network: this.network, mtu: lanMtu, txQueueLength })
    addPortChain(netfilter, 'trial', ['trial0', 'trial1'])
    const table = new FlowTable(netfilter)
    const flows = [{ from: end, to: end }]
    table.add(flows)
    table.renewLease()
    if (table.remove(flows).length === 0) throw new SyscallError('count the frames of a flow', errno.ENOSYS)
  }
}

/**
 * The faults of a disk image, whose system VIOLIN does not control. During a fault, the controller uses a filter node in QEMU's
 * block layer instead of the node of the disk. So a healthy machine has no filter.
 */
import { createServer, type Socket } from 'node:net'
import { constants } from 'node:os'
import { errorData } from '#core/base/errors.ts'
import type { DiskFault } from '#core/faults/machine-faults.ts'
import type { OutsideDisk } from '../contract.ts'
import { replaceSocket } from '../virtual/sockets.ts'
import { fieldsOf } from './commands.ts'
import type { Connections } from './guest.ts'
import { serveDelays } from './nbd.ts'
import { jailSockets } from './nic-slots.ts'

export const diskNode = 'disk'
const filterNode = 'faulty-disk'
const emptyNode = 'no-disk'
const socketName = 'delays'
const failingRequests = {
  failing: ['read', 'write', 'write-zeroes', 'discard', 'flush'],
  full: ['write', 'write-zeroes']
} as const

interface Parts extends Pick<Connections, 'monitor' | 'pauses'> {
  readonly sockets: string
  /** Ends the machine. */
  readonly fail: (reason: string) => void
}

interface Disk {
  /** The path of the device in QEMU. */
  readonly controller: unknown
  readonly bytes: number
}

export class FaultyDisk implements OutsideDisk {
  readonly #parts: Parts
  /** Serves the delays of a slow or stalled disk. */
  #delays = new DisposableStack()

  constructor(parts: Parts) {
    this.#parts = parts
  }

  async beginFault({ mode, delayMs }: DiskFault): Promise<() => Promise<void>> {
    const { monitor } = this.#parts
    const disk = await this.#findDisk()
    const filter =
      mode === 'failing' || mode === 'full' ? errorFilter(mode) : this.#delayFilter(disk, delayMs ?? null)
    const refusals: unknown[] = []
    const addFilter = async (): Promise<string> => {
      try {
        await monitor.run('blockdev-add', { 'node-name': filterNode, ...filter })
        return filterNode
      } catch (error: unknown) {
        // A build of QEMU can lack the driver of the filter.
        refusals.push(error)
        this.release()
        return diskNode
      }
    }
    await this.#replaceNode(disk, addFilter)
    if (refusals.length > 0) throw refusals[0]
    const removeFilter = (): Promise<string> =>
      monitor.run('blockdev-del', { 'node-name': filterNode }).then(() => diskNode)
    return async () => {
      this.release()
      await this.#replaceNode(disk, removeFilter).catch(() => undefined)
    }
  }

  /** Lets delayed requests continue. QEMU waits for them before it replaces a node, or ends. */
  release(): void {
    this.#delays.dispose()
  }

  /**
   * Gives the controller the node that `prepare` returns. A filter permits no other writer of the disk, so the machine pauses on an
   * empty node meanwhile. It must not continue with that one, so an error ends it. Throws ViolinError.
   */
  async #replaceNode({ controller, bytes }: Disk, prepare: () => Promise<string>): Promise<void> {
    const { monitor, pauses, fail } = this.#parts
    const attach = (value: string): Promise<unknown> =>
      monitor.run('qom-set', { path: controller, property: 'drive', value })
    try {
      await pauses.begin()
      await monitor.run('blockdev-add', { 'node-name': emptyNode, driver: 'null-co', size: bytes })
      await attach(emptyNode)
      await attach(await prepare())
      await monitor.run('blockdev-del', { 'node-name': emptyNode })
      await pauses.end()
    } catch (error: unknown) {
      fail(`the fault of its disk could not be changed: ${errorData(error).message}`)
      throw error
    }
  }

  async #findDisk(): Promise<Disk> {
    const devices = [await this.#parts.monitor.run('query-block')].flat().map(fieldsOf)
    const disk = devices.find(({ inserted }) => fieldsOf(inserted)['node-name'] === diskNode) ?? {}
    const image = fieldsOf(fieldsOf(disk['inserted'])['image'])
    return { controller: disk['qdev'], bytes: Number(image['virtual-size']) }
  }

  /**
   * QEMU can limit the rate of requests, but not delay them. So this pairs the disk with one that fails each request late. A write
   * waits for both, and a read tries them in order. Either has the result of the real disk.
   */
  #delayFilter({ bytes }: Disk, delayMs: number | null): object {
    const delays = (this.#delays = new DisposableStack())
    const server = createServer((connection: Socket) => {
      delays.defer(() => connection.destroy())
      void serveDelays(connection, bytes, delayMs)
      server.close()
    })
    server.listen({ fd: replaceSocket(this.#parts.sockets, socketName) })
    delays.defer(() => void server.close())
    const late = { driver: 'nbd', server: { type: 'unix', path: `${jailSockets}/${socketName}` } }
    return { driver: 'quorum', children: [late, diskNode], 'vote-threshold': 1, 'read-pattern': 'fifo' }
  }
}

/** No controller can report a lack of space, and QEMU would pause the machine at ENOSPC. */
function errorFilter(mode: keyof typeof failingRequests): object {
  const rules = failingRequests[mode].map((iotype) => ({ event: 'none', iotype, errno: constants.errno.EIO }))
  return { driver: 'blkdebug', image: diskNode, 'inject-error': rules }
}

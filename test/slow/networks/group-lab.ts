/** Sends and receives multicast datagrams on the interface of a private network. */
import { once } from 'node:events'
import type { LabHost } from '#test-mesh/host.ts'
import { until } from '../../support/world.ts'

/** A link-local group, which passes the vSwitch as a broadcast does. */
export const allHosts = '224.0.0.251'

const socketFor = (group: string): string => `dgram.createSocket('${group.includes(':') ? 'udp6' : 'udp4'}')`

/** Sends datagrams from an address, until it has sent `count` or is disposed. */
export function stream(
  host: LabHost,
  address: string,
  group: string,
  { count = Infinity, everyMs = 10 } = {}
): Disposable {
  const program = `const socket = ${socketFor(group)}
    let left = ${count}
    socket.bind(0, '${address}', () => {
      socket.setMulticastInterface('${group.includes(':') ? '::%violin0' : address}')
      setInterval(() => left-- > 0 && socket.send(Buffer.alloc(1200), 5004, '${group}'), ${everyMs})
    })`
  const child = host.spawn([process.execPath, '-e', program])
  return { [Symbol.dispose]: () => void child.kill() }
}

/** Joins a group, until the result is disposed. */
export function listen(host: LabHost, group: string) {
  const device = group.includes(':') ? "'::%violin0'" : 'os.networkInterfaces().violin0[0].address'
  const program = `const socket = ${socketFor(group)}
    socket.on('message', () => process.stdout.write('.')).bind(5004, () => {
      socket.addMembership('${group}', ${device})
      console.error('joined')
    })`
  const child = host.spawn([process.execPath, '-e', program])
  let unclaimed = 0
  child.stdout?.on('data', (dots: Buffer) => (unclaimed += dots.length))
  return {
    joined: once(child.stderr!, 'data'),
    /** Waits for this number of datagrams that arrive from now on. */
    async gets(count: number): Promise<void> {
      unclaimed = 0
      await until(
        `${count} datagrams for ${group} at ${host.name}`,
        () => unclaimed,
        (arrived) => arrived >= count
      )
    },
    [Symbol.dispose]: () => void child.kill()
  }
}

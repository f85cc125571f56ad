/** Starts the two parts that serve classes: the broker in this process, and the HTTPS server in a jail. */
import { once } from 'node:events'
import { mkdtemp, rm } from 'node:fs/promises'
import { type AddressInfo, createServer, type Server } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Service } from '#api/contract.ts'
import { courseworkOf } from '#class/coursework.ts'
import { managementOf } from '#class/management.ts'
import { reasonOf, ViolinError } from '#core/base/errors.ts'
import { type Address, formatAddress } from './address.ts'
import { type BrokerOptions, type ServedClasses, startBroker } from './broker.ts'
import type { Certificate } from './certificate.ts'
import { type JailedServer, startJail } from './jail.ts'

interface Endpoint {
  /** An IP address. Port 0: any free one. */
  readonly listen: Address
  readonly certificate: Certificate
}

export type ClassServerOptions = BrokerOptions & Endpoint

export interface ClassServer extends JailedServer {
  readonly port: number
}

export function brokerOptionsOf(service: Service, dir: string, name: string): BrokerOptions {
  const coursework = courseworkOf(service, dir, name)
  return { dir, name, service, coursework, management: managementOf(service, dir, name), now: Date.now }
}

/** As {@link serveClasses}, for one class. */
export function serveClass(options: ClassServerOptions): Promise<ClassServer> {
  return serveClasses({ names: async () => [options.name], optionsOf: () => options }, options)
}

/** Throws ViolinError `refused` if it cannot listen, and `boot-failed` if the jail does not start. */
export async function serveClasses(classes: ServedClasses, options: Endpoint): Promise<ClassServer> {
  await using starting = new AsyncDisposableStack()
  await using parts = new AsyncDisposableStack()
  // The mount of the jail outlasts this folder, and is then the only way to the broker.
  const folder = await mkdtemp(join(tmpdir(), 'violin-class-'))
  starting.defer(() => rm(folder, { recursive: true, force: true }))
  const broker = join(folder, 'broker.sock')
  parts.use(await startBroker(classes, broker))
  // This process binds the port, because one below 1024 needs its privileges.
  const listener = starting.adopt(await listen(options.listen), (one) => void one.close())
  const { port } = listener.address() as AddressInfo
  const { exited } = parts.use(await startJail(listener, broker, options.certificate))
  const running = parts.move()
  return { port, exited, [Symbol.asyncDispose]: () => running.disposeAsync() }
}

async function listen(address: Address): Promise<Server> {
  const server = createServer().listen(address.port, address.host)
  await once(server, 'listening').catch((error: NodeJS.ErrnoException) => {
    const remedy =
      error.code === 'EADDRNOTAVAIL'
        ? 'behind a NAT, name an address of this host with --listen'
        : 'choose another port with --address HOST:PORT (classes share one only with --detach)'
    const reason = reasonOf(error).replace(/ \S+:\d+$/, '')
    throw new ViolinError('refused', `cannot listen on ${formatAddress(address)}: ${reason}`, remedy, {
      cause: error
    })
  })
  return server
}

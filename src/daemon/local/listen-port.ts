/** Finds out whether the daemon can listen at an address. */
import { createServer } from 'node:net'
import { defaultPort } from '#core/admission/endpoint.ts'
import { ViolinError } from '#core/base/errors.ts'
import { defaultPorts, listenAt } from './ports.ts'

/** Listens at a multiaddr for a moment. Returns the code of the error; null: it worked. */
export function listenError(address: string): Promise<string | null> {
  const [, family, host, , port] = address.split('/')
  return new Promise((resolve) => {
    const probe = createServer()
    probe.once('error', (error: NodeJS.ErrnoException) => resolve(error.code ?? error.message))
    probe.listen({ host, port: Number(port), ipv6Only: family === 'ip6' }, () =>
      probe.close(() => resolve(null))
    )
  })
}

/** Returns whether another program listens at one of the addresses. */
export async function isTaken(addresses: readonly string[]): Promise<boolean> {
  return (await Promise.all(addresses.map(listenError))).includes('EADDRINUSE')
}

/** Ports of trunks are left out, because the daemon also uses the number of its TCP port for UDP. */
const searchedPorts = 1_000

/** Returns the default addresses, with a higher port if other daemons of this computer use the default one. */
export async function freeListen(): Promise<readonly string[]> {
  for (let port = defaultPort; port < defaultPort + searchedPorts; port++) {
    if (port >= defaultPorts.first && port <= defaultPorts.last) continue
    const addresses = listenAt(port)
    if (!(await isTaken(addresses))) return addresses
  }
  throw new ViolinError(
    'port-taken',
    `all TCP ports from ${defaultPort} on are in use`,
    'choose another: violin init --listen /ip4/0.0.0.0/tcp/PORT'
  )
}

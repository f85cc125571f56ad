/**
 * Asks the router of this network to forward ports, by PCP, NAT-PMP or UPnP, and prints the mappings as JSON. It is a program
 * of its own because it reads XML from unknown devices, and because the daemon rarely needs its libraries.
 */
import { type Gateway, upnpNat } from '@achingbrain/nat-port-mapper'
import { mapByNatPmp } from './nat-pmp.ts'
import { mapByPcp } from './pcp.ts'
import type { Grant, MappedPort, MappingRequest, Port } from './port-mappings.ts'

/** Time for the answer of a router by PCP or NAT-PMP, and time to find one by UPnP. */
const answerMs = 2_000
const searchMs = 5_000
/** Time for which the router is asked to forward a port. It may grant less. */
const leaseSeconds = 7_200

const { gateway, local, nonce, ports } = JSON.parse(process.argv[2] ?? '') as MappingRequest

/** Maps the ports with a function that maps one. Throws if it maps none. */
async function mapAll(
  map: (port: Port, signal: AbortSignal) => Promise<Grant>
): Promise<readonly MappedPort[]> {
  const mapped: MappedPort[] = []
  let failure: unknown = null
  for (const port of ports) {
    try {
      mapped.push({ ...port, ...(await map(port, AbortSignal.timeout(answerMs))) })
    } catch (error: unknown) {
      failure = error
      // A router without the protocol does not answer at all.
      if (mapped.length === 0) break
    }
  }
  if (mapped.length === 0) throw failure
  return mapped
}

/** Maps the ports at a UPnP router, which grants the whole lease or refuses it. */
function mapAt(router: Gateway): Promise<readonly MappedPort[]> {
  const ttl = leaseSeconds * 1_000
  return mapAll(async ({ protocol, port }, signal) => {
    const options = { protocol, externalPort: port, ttl, signal, autoRefresh: false, description: 'VIOLIN' }
    const { externalHost, externalPort } = await router.map(port, local, options)
    return { outside: { ip: externalHost, port: externalPort }, lifetimeSeconds: leaseSeconds }
  })
}

async function mapByUpnp(): Promise<readonly MappedPort[]> {
  for await (const router of upnpNat().findGateways({ signal: AbortSignal.timeout(searchMs) }))
    if (router.family === 'IPv4') return mapAt(router)
  throw new Error('no router answered')
}

const identity = { gateway, local, nonce: Buffer.from(nonce, 'hex'), lifetimeSeconds: leaseSeconds }
const mapped = await mapAll((port, signal) => mapByPcp({ ...identity, ...port }, signal))
  .catch(() => mapAll((port, signal) => mapByNatPmp({ ...identity, ...port }, signal)))
  .catch(mapByUpnp)
process.stdout.write(JSON.stringify(mapped), () => process.exit(0))

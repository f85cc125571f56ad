/**
 * A jetway of mode `ports`: ports of this host lead to machines on a vLAN. The daemon accepts the connections on this
 * host, and connects to the machine from a network namespace that has only the TAP of the vLAN. So the vLAN reaches
 * nothing of this host, the host's firewall and routes do not matter, and VIOLINs with the same addresses do not
 * conflict.
 */
import { closeSync } from 'node:fs'
import { ViolinError } from '#core/base/errors.ts'
import { isIpv6 } from '#core/layout/addresses.ts'
import { namespaceInterfaces } from '#core/doors/jetway-rules.ts'
import { parsePublishedPort, type PublishedPort } from '#core/spec/published-port.ts'
import { close } from '#syscalls/libc.ts'
import { newNetworkNamespace } from '#syscalls/netns.ts'
import { type Door, type DoorPlan, openLanTap } from './door.ts'
import { deleteOnExit } from './owned-table.ts'
import { type Inside, type Listener, openPort } from './port-forwarder.ts'
import { ip } from './tools.ts'

/** Opens the jetway. Throws ViolinError `port-taken`; SyscallError. */
export async function openPorts(plan: DoorPlan): Promise<Door> {
  const { entity, addressOf } = plan
  const { lan: device } = namespaceInterfaces
  const namespace = newNetworkNamespace()
  let tap: number | null = null
  try {
    tap = openLanTap(plan, namespace)
    const addresses = entity.nics.flatMap(({ ips }) => ips)
    await ip(
      [
        ...addresses.map((one) => `address add ${one} dev ${device}${isIpv6(one) ? ' nodad' : ''}`),
        `link set ${device} up`
      ],
      namespace
    )
    const ports = publishedPorts(entity.jetway?.ports)
    const listeners = await openAll(ports, { namespace, addressOf })
    const keeper = deleteOnExit(device, namespace)
    return {
      tap,
      device,
      text: `${entity.jetway?.ports?.join(', ')}`,
      broken: keeper.broken,
      async close() {
        for (const listener of listeners) listener.close()
        await keeper.close()
        closeSync(namespace)
      }
    }
  } catch (error: unknown) {
    if (tap !== null) close(tap)
    closeSync(namespace)
    throw error
  }
}

/** Parses the ports of a jetway, which its record has checked. */
export function publishedPorts(texts: readonly string[] = []): PublishedPort[] {
  return texts.flatMap((text) => parsePublishedPort(text) ?? [])
}

/** Throws ViolinError `port-taken` if a program of this host uses one of the ports. */
export async function assertPortsFree(ports: readonly PublishedPort[]): Promise<void> {
  for (const listener of await openAll(ports, { namespace: -1, addressOf: () => null })) listener.close()
}

async function openAll(ports: readonly PublishedPort[], inside: Inside): Promise<readonly Listener[]> {
  const results = await Promise.allSettled(ports.map((port) => openPort(port, inside)))
  const failed = results.findIndex(({ status }) => status === 'rejected')
  const listeners = results.flatMap((result) => (result.status === 'fulfilled' ? [result.value] : []))
  if (failed < 0) return listeners
  for (const listener of listeners) listener.close()
  const { reason } = results[failed] as PromiseRejectedResult
  throw portError(ports[failed] as PublishedPort, reason)
}

function portError({ port, protocol, address }: PublishedPort, error: NodeJS.ErrnoException): ViolinError {
  const where = `${protocol} port ${port} of ${address ?? 'this host'}`
  if (error.code === 'EADDRINUSE')
    return new ViolinError(
      'port-taken',
      `another program uses ${where}`,
      `publish another port, or end the program: ss -lnp sport = :${port}`
    )
  const remedy = 'omit the address, or use one of this host'
  return new ViolinError('refused', `${where} cannot be opened (${error.code})`, remedy)
}

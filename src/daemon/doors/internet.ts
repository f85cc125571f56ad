/**
 * The jetway of `up --internet`. It translates addresses in a network namespace, rejects all that is not the Internet, and
 * forwards DNS to the servers of this host. pasta connects the namespace. Root can also use the kernel, if this host forwards.
 */
import { ViolinError } from '#core/base/errors.ts'
import { hostNetworksCommand, internetRules } from '#core/doors/jetway-rules.ts'
import { domainOf, type Zone } from '#core/doors/zone.ts'
import { parseNetwork } from '#core/ip/networks.ts'
import { addressOf } from '#core/layout/addresses.ts'
import { programPath } from '#process/programs.ts'
import { close } from '#syscalls/libc.ts'
import { dnsPort, Forwarder, hostUpstreams } from '../dns/forwarder.ts'
import { type DnsServer, startDnsServer } from '../dns/server.ts'
import { ownRoutes } from './attached.ts'
import type { Door, DoorPlan } from './door.ts'
import { monitoredDoor } from './monitored-door.ts'
import { assertForwarding, defaultDevice, openNat } from './nat.ts'
import { openPasta, pastaRemedy } from './pasta.ts'
import { nft } from './tools.ts'

/** Throws ViolinError. */
export async function assertCanReachInternet(): Promise<void> {
  programPath('nft')
  await defaultDevice()
  const remedy = pastaRemedy()
  if (remedy === null) return
  if (process.getuid?.() === 0) return assertForwarding(`\`--internet\` then needs pasta: ${remedy}`)
  throw new ViolinError('tool-missing', 'without root, `--internet` needs pasta', remedy)
}

/** Opens the jetway. Throws ViolinError, and SyscallError. */
export async function openInternet(plan: DoorPlan, randomNumber: number): Promise<Door> {
  await assertCanReachInternet()
  const { namespace, ...door } =
    pastaRemedy() !== null ? await openNat({ ...plan, reach: [] }, randomNumber) : await openPasta(plan)
  // A network of this host can have public addresses.
  const blockOwnNetworks = async (): Promise<void> => {
    const routes = (await ownRoutes('-4')).map(({ to }) => to)
    await nft([hostNetworksCommand('jetway', routes)], namespace)
  }
  try {
    // The slice gets the TAP only after this function, so no packet passes before these rules.
    await nft(internetRules(), namespace)
    await blockOwnNetworks()
    const names = await forwardNames(plan, namespace)
    const closeAll = (): Promise<void> => {
      names.close()
      return door.close()
    }
    return monitoredDoor({ ...door, text: 'NAT to the Internet', close: closeAll }, 'routes', (_, fail) =>
      blockOwnNetworks().catch(() => fail('cannot block the networks of this host'))
    )
  } catch (error: unknown) {
    close(door.tap)
    await door.close()
    throw error
  }
}

/** The empty zone keeps the short names and the addresses of machines from the servers outside. */
function forwardNames({ entity, lan }: DoorPlan, namespace: number): Promise<DnsServer> {
  const [address = ''] = entity.nics.flatMap((nic) => addressOf(nic, false) ?? [])
  const subnet = parseNetwork(lan.subnet ?? '')
  const zone: Zone = {
    domain: domainOf(lan.name),
    addresses: new Map(),
    networks: subnet === null ? [] : [subnet]
  }
  const forwarder = new Forwarder(() => hostUpstreams(null))
  const sourcesFor = (client: string) => ({ zone, forward: forwarder.forClient(client) })
  return startDnsServer({ address, port: dnsPort, namespace, sourcesFor })
}

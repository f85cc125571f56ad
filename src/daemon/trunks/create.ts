/** Creates the parts that agree on the keys of trunks and find their paths. */
import { isPrivateBeyondUplink } from '#mesh/interfaces.ts'
import type { Identity } from '../local/identity.ts'
import type { UdpPorts } from '#syscalls/sockets/udp.ts'
import { listenPort } from '../local/ports.ts'
import type { HostParts } from '../peers/host-parts.ts'
import { DatagramRelay } from '../relay/datagram-relay.ts'
import type { Programs } from '../slices/program-copy.ts'
import { watchForRestore } from './restored-machine.ts'
import { TrunkAgreement } from './trunks.ts'

interface Needs extends HostParts<'records' | 'slices' | 'mesh' | 'peers' | 'settings' | 'log'> {
  readonly identity: Identity
  readonly programs: Programs
}

/** Creates the parts; `cleanup` closes them. */
export function createTrunks(needs: Needs, cleanup: AsyncDisposableStack): TrunkAgreement {
  const { identity, records, slices, mesh, peers, settings, programs, log } = needs
  const relays = (): boolean => settings.relay
  const relay = cleanup.adopt(
    new DatagramRelay({
      mesh,
      ports: relayPorts(identity),
      log,
      isPermitted: relays,
      ...(programs.relay === undefined ? {} : { program: programs.relay })
    }),
    (one) => one.close()
  )
  const trunks = cleanup.adopt(
    new TrunkAgreement({
      self: identity.id,
      signer: identity.host,
      records,
      slices,
      mesh,
      relay,
      relays,
      mayProbe: (ip) => settings.dialPrivate || !isPrivateBeyondUplink(ip),
      connect: (host) => peers.connectForTrunk(host),
      connectNow: (host) => peers.connect(host),
      slowdown: () => peers.slowdown,
      isAwaited: (host) => peers.isAwaited(host),
      log
    }),
    (one) => one.close()
  )
  cleanup.use(
    watchForRestore(() => {
      log.debug('this host was restored or cloned: trunks get new keys')
      trunks.endSessions()
    })
  )
  // Running trunks learn the addresses of a peer only with a session.
  let dialsPrivate = settings.dialPrivate
  cleanup.defer(
    settings.onChange(() => {
      if (settings.dialPrivate !== dialsPrivate) trunks.replaceSessions()
      dialsPrivate = settings.dialPrivate
    })
  )
  return trunks
}

/** Returns the UDP ports for relaying: first the number of the daemon's TCP port, then the ports of trunks. */
function relayPorts(identity: Identity): UdpPorts[] {
  const { ports } = identity
  const port = listenPort(identity) ?? ports.last
  return [{ ...ports, first: port, last: port }, ports]
}

/** What hosts observe of a probe. A host reports a sighting each time a frame of the probe passes a port or a trunk. */
import type { EchoPacket, Frame } from './packet.ts'

/** Most sightings of one trace. A probe causes two for each hop, and two more for each trunk. */
export const maxSightings = 20_000

/** The reason for which a frame took a trunk. */
export const trunkRoles = ['shortcut', 'to-vswitch', 'from-vswitch'] as const

/**
 * Where a frame was seen. `port` is the MAC of a vNIC. `sent`: its machine sent the frame, before the conditions of the
 * link. `received`: the machine got it. `reason` is one of frame/drops.ts; without a port, the vLAN dropped the frame.
 */
export type Place<Host = string> =
  | { readonly point: 'sent' | 'received'; readonly port: string }
  | { readonly point: 'dropped'; readonly port: string | null; readonly reason: string }
  | { readonly point: 'to-trunk'; readonly peer: Host }
  | { readonly point: 'from-trunk'; readonly peer: Host; readonly role: (typeof trunkRoles)[number] }

/** A sighting as its host reports it. `atMs` is only comparable with other times of that host. */
export type HostSighting = Place & { readonly lan: string; readonly frame: Frame; readonly atMs: number }
export type Sighting = HostSighting & { readonly host: string }
export type EchoSighting = Sighting & { readonly frame: EchoPacket }

/**
 * Returns whether a host reports a frame. A solicitation reaches every port of its vLAN, so neighbour discovery is only
 * reported at the machine that asks, and where a link drops it.
 */
export function isReported({ kind }: Frame, place: Place<unknown>): boolean {
  if (kind !== 'solicitation' && kind !== 'advertisement') return true
  if (place.point === 'dropped') return place.reason.startsWith('link-')
  return place.point === (kind === 'solicitation' ? 'sent' : 'received')
}

/**
 * Removes the sightings of other probes with the same mark, and of other connections. `ports` are the MACs of the machine
 * that sent this one.
 */
export function ownSightings(
  all: readonly Sighting[],
  ports: ReadonlySet<string>,
  { address, tcp }: { readonly address: string; readonly tcp?: number }
): Sighting[] {
  const isProbe = (frame: Frame): frame is Frame & EchoPacket =>
    frame.kind === 'request' &&
    (tcp === undefined || (frame.destination === address && frame.tcp?.port === tcp))
  const isFirstSent = new Map<string, boolean>()
  for (const one of all)
    if (isProbe(one.frame) && isAt(one, ports) && !isFirstSent.has(one.frame.stamp))
      isFirstSent.set(one.frame.stamp, one.point === 'sent')
  const [stamp] = [...isFirstSent].find(([, isSent]) => isSent) ?? []
  return all.filter(({ frame }) => !('stamp' in frame) || frame.stamp === stamp)
}

/** Returns whether a sighting shows that no reply will come, so that a trace need not wait for its time-out. */
export function isFinal(sighting: Sighting, ports: ReadonlySet<string>): boolean {
  const { frame } = sighting
  if (frame.kind === 'error') return sighting.point === 'received' && isAt(sighting, ports)
  if (!('ttl' in frame) || sighting.point !== 'dropped' || sighting.reason !== 'link-down') return false
  // At other ports, only a flooded copy was dropped.
  return sighting.port === frame.sourceMac || sighting.port === frame.destinationMac
}

/** Returns whether a sighting is at one of these ports. */
export function isAt(sighting: Sighting, ports: { has(mac: string): boolean }): boolean {
  return 'port' in sighting && sighting.port !== null && ports.has(sighting.port)
}

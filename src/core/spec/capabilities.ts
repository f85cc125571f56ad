/**
 * What a host announces in its record: the versions of its protocols, and the capabilities in which hosts differ. Code asks
 * for a capability before it uses one; it never reads the text of an error.
 */
import { recordFormats } from './record-formats.ts'

/** The oldest release whose hosts, slices and daemons work with this one. The stored data of every release opens. */
export const oldestPeer = '0.6.0'
/** The minor version of this release, which its hosts and slices announce. */
export const releaseNumber = 7

/** The field `protocols` of a host's record. Every release accepts up to 32 names in it, each with eight versions. */
export type Announcements = readonly { readonly name: string; readonly versions: readonly number[] }[]

/** What every host of this release announces. A version includes all below it. */
export const protocolVersions: Readonly<Record<string, number>> = {
  record: Math.max(...Object.values(recordFormats)),
  image: 4,
  // Hosts of release 0.6.0 ask for these.
  admins: 3,
  'fresh-copy': 1,
  wires: 1
}

/** Each of these depends on the host. */
export const hostCapabilities = {
  /** It runs this release or a later one. The gate in releases.ts applies to the other hosts. */
  thisRelease: { name: 'release', version: releaseNumber as number },
  /** It has criu, and sends the programs of a machine that moves. */
  movedMemory: { name: 'machine-memory', version: 1 },
  /** It has written a recovery file. */
  backedUp: { name: 'backup', version: 1 },
  /** Its operator has disabled IPv6, so it has no such address in a private network. */
  ipv6Off: { name: 'ipv6-off', version: 1 },
  /** Rare signs of life are enough for it at present (records/quiet.ts). */
  quiet: { name: 'quiet', version: 1 },
  /** It neither lends nor relays, so it avoids the roles of a private network (records/vswitch-order.ts). */
  lastChoice: { name: 'last-choice', version: 1 },
  /** It has ids for machines with `users:`. */
  subordinateIds: { name: 'subordinate-ids', version: 1 },
  /** Its operator permits machines with `usr: host`. */
  sharedUsr: { name: 'shared-usr', version: 1 },
  /** Its machines run without a jail. */
  withoutJail: { name: 'without-jail', version: 1 },
  /** Its QEMU uses KVM. */
  kvm: { name: 'kvm', version: 1 }
} as const

export type HostCapability = keyof typeof hostCapabilities

interface Announcer {
  readonly protocols: Announcements
}

/** Returns what a host of this release announces, without the capabilities that it lacks. */
export function announcements(lacking: readonly HostCapability[] = []): Announcements {
  const highest = new Map<string, number>(Object.entries(protocolVersions))
  for (const [key, { name, version }] of Object.entries(hostCapabilities))
    if (!lacking.includes(key as HostCapability)) highest.set(name, Math.max(version, highest.get(name) ?? 0))
  return Array.from(highest, ([name, version]) => ({ name, versions: [version] }))
}

/** Returns whether a host's record has a name with a version, or with a later one. */
export function announces(host: Announcer | undefined, name: string, version: number = 1): boolean {
  return (
    host?.protocols.some((one) => one.name === name && one.versions.some((other) => other >= version)) ===
    true
  )
}

export function hasCapability(host: Announcer | undefined, capability: HostCapability): boolean {
  const { name, version } = hostCapabilities[capability]
  return announces(host, name, version)
}

/** Returns whether the record of a host shows a daemon that is older than {@link oldestPeer}. False without a record. */
export function isOlderHost(host: Announcer | undefined): boolean {
  return host !== undefined && !announces(host, 'record', recordFormats.computedRoutes)
}

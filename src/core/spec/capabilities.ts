/**
 * What a release can do that an earlier one cannot. A host announces its capabilities in its record, and a slice in its
 * first answer. Code asks these tables before it uses one; it never compares releases or reads the text of an error.
 */

/** The oldest release whose hosts, slices and daemons work with this one. The stored data of every release opens. */
export const oldestPeer = '0.4.0'

/** The field `protocols` of a host's record. Every release accepts up to 32 names in it, each with eight versions. */
export type Announcements = readonly { readonly name: string; readonly versions: readonly number[] }[]

export const hostCapabilities = {
  /** Fields of records that it does not know are kept. Release 0.1.0 rejects a record with any such field. */
  extensibleRecords: { release: '0.2.0', name: 'record', version: 2 },
  /** Records of unknown kinds are kept and passed on. Older hosts reject them, and blame their sender. */
  unknownRecords: { release: '0.2.0', name: 'record', version: 3 },
  /** Large specifications are packed (packed-spec.ts). */
  packedRecords: { release: '0.2.0', name: 'record', version: 4 },
  publishedPorts: { release: '0.2.0', name: 'record', version: 5 },
  /** Older hosts ignore `threads:`, and cannot exchange frames with the others. */
  threads: { release: '0.2.0', name: 'record', version: 6 },
  /** Older hosts would run a machine with `keep:` without keeping its files. */
  keptFiles: { release: '0.3.0', name: 'record', version: 7 },
  /** Older hosts reject a record that only a grant entitles to be signed, and ignore roles. */
  sharedViolins: { release: '0.3.0', name: 'record', version: 8 },
  /** Older hosts would switch a hub. They reject over 16 vNICs and an MTU over 9000, and never remove a carrier. */
  labWiring: { release: '0.3.0', name: 'record', version: 9 },
  /** Older hosts would start a machine without the files that its record only names. */
  fileSets: { release: '0.3.0', name: 'record', version: 10 },
  /** Older hosts reject a record of over 64 KiB, or above `formerLimits`, and blame its sender. */
  largeRecords: { release: '0.3.0', name: 'record', version: 11 },
  /** Older hosts would ignore the directions, queue disciplines, traces and later conditions of a link. */
  linkModels: { release: '0.3.0', name: 'record', version: 12 },
  /** Older hosts would ignore the access rules, devices and exits of a private network. */
  networkAccess: { release: '0.3.0', name: 'record', version: 13 },
  /** Older hosts reject a record with `driver: qemu`, and blame its sender. */
  qemuMachines: { release: '0.3.0', name: 'record', version: 14 },
  /** Older hosts would start the init of a container image as an ordinary program. */
  initMachines: { release: '0.3.0', name: 'record', version: 15 },
  /** Older hosts would ignore a rollback, and save no part of a checkpoint. */
  checkpoints: { release: '0.3.0', name: 'record', version: 16 },
  /** Older hosts would run a machine with `users:` with root as its only user. */
  machineUsers: { release: '0.3.0', name: 'record', version: 17 },
  /** Older hosts would not list the `alias:` of a machine in /etc/hosts. */
  aliases: { release: '0.3.0', name: 'record', version: 18 },
  /** Older hosts would start a machine with `wait:` at once. */
  delayedStarts: { release: '0.3.0', name: 'record', version: 19 },
  /** Older hosts would run a machine with `usr: host` with busybox alone. */
  hostUsr: { release: '0.4.0', name: 'record', version: 20 },
  /** Older hosts reject access rules for the hosts of a site. */
  siteRules: { release: '0.4.0', name: 'record', version: 21 },
  /** Older hosts would delete the kept files of a renamed machine. */
  renamedMachines: { release: '0.4.0', name: 'record', version: 22 },
  /** Key shares have an ML-KEM part, and relayed ones a nonce. Older hosts refuse such a key share. */
  hybridKeys: { release: '0.2.0', name: 'trunk', version: 2 },
  /** Its daemon accepts connections inside trunks. */
  trunkStreams: { release: '0.4.0', name: 'trunk', version: 3 },
  /** Images have hard links, times and capabilities of files. */
  linkedImages: { release: '0.3.0', name: 'image', version: 2 },
  diskImages: { release: '0.3.0', name: 'image', version: 3 },
  /** It sends the files of a machine that moves. */
  movedFiles: { release: '0.2.0', name: 'moved-files', version: 1 },
  /** It also sends the edited files of the topology, and changes during a move. Older hosts refuse a request for them. */
  movedEdits: { release: '0.3.0', name: 'moved-files', version: 2 },
  /** It copies one instant of a machine's whole tree. Older hosts exchange archives of cpio and tar. */
  treeCopies: { release: '0.4.0', name: 'moved-files', version: 3 },
  /** It sends the programs of a machine that moves. Only hosts with criu announce this. */
  movedMemory: { release: '0.2.0', name: 'machine-memory', version: 1 },
  /** It sends its stored copies of machines with `snapshot:`. */
  storedCopies: { release: '0.3.0', name: 'snapshots', version: 1 },
  /** It expects one private network from several hosts with the same owner key. Older hosts take them for several. */
  sharedNetworks: { release: '0.3.0', name: 'networks', version: 2 },
  /** It applies the entries that hosts state in a private network. Older hosts know only the owner's version. */
  statedEntries: { release: '0.3.0', name: 'networks', version: 3 },
  /** It compares the daemons behind its connections to one host, to find a clone. */
  cloneCheck: { release: '0.3.0', name: 'networks', version: 4 },
  /** As an owner, it gives a joining host the address that it asks for. Older owners ignore the request. */
  requestedAddresses: { release: '0.4.0', name: 'networks', version: 5 },
  /** Memberships, VIOLINs and revocations do not expire there, and it obeys the revocations of every admin. */
  equalAdmins: { release: '0.3.0', name: 'admins', version: 1 },
  /** It frees the slot of an ephemeral member that has left. An older host could refuse the next member in that slot. */
  releasedSlots: { release: '0.4.0', name: 'admins', version: 2 },
  /** It answers its roles, and obeys role handovers. An older host takes every role, and every grant of a revoked key. */
  roleConsent: { release: '0.4.0', name: 'admins', version: 3 },
  /** It watches its ports and trunks for the probes of `violin trace`. */
  probes: { release: '0.3.0', name: 'probe', version: 1 },
  /** It follows any eligible vSwitch of a large vLAN. A host announces this only while all its slices do. */
  livingCandidates: { release: '0.4.0', name: 'election', version: 1 },
  /** It answers the frames of `violin ping`. A host announces this only while all its slices do. */
  pingFrames: { release: '0.4.0', name: 'probe', version: 2 },
  /** It moves the files of users to a trash. Older hosts delete them. */
  trash: { release: '0.4.0', name: 'trash', version: 1 },
  /** It has written a recovery file. Only such a host announces this. */
  backedUp: { release: '0.3.0', name: 'backup', version: 1 },
  /** Its operator has disabled IPv6, so it has no such address in a private network. Only such a host announces this. */
  ipv6Off: { release: '0.3.0', name: 'ipv6-off', version: 1 },
  /** Rare signs of life are enough for it. A host announces this only while that is so (records/quiet.ts). */
  quiet: { release: '0.3.0', name: 'quiet', version: 1 },
  /** It has ids for machines with `users:`. Only such a host announces this. */
  subordinateIds: { release: '0.3.0', name: 'subordinate-ids', version: 1 },
  /** Its operator permits machines with `usr: host`. Only such a host announces this. */
  sharedUsr: { release: '0.4.0', name: 'shared-usr', version: 1 },
  /** Its machines run without a jail. Only such a host announces this. */
  withoutJail: { release: '0.5.0', name: 'without-jail', version: 1 },
  /** Its QEMU uses KVM. Only such a host announces this. */
  kvm: { release: '0.3.0', name: 'kvm', version: 1 }
} as const

export type HostCapability = keyof typeof hostCapabilities

/** `flag` is the field of the slice's status. A slice closes the connection after a request that it does not know. */
export const sliceCapabilities = {
  /** It restarts an entity when its `services` change. Older slices compare generated text (legacy-spec.ts). */
  services: { release: '0.2.0', flag: 'comparesServices' },
  counters: { release: '0.2.0', flag: 'counts' },
  measureRate: { release: '0.2.0', flag: 'measuresRates' },
  /** It runs machines with `keep:`. The daemon that started it must have had this release, too. */
  keptFiles: { release: '0.3.0', flag: 'keepsFiles' },
  shortcuts: { release: '0.3.0', flag: 'hasShortcuts' },
  /** It runs the settings that need the host capability of this name. */
  labWiring: { release: '0.3.0', flag: 'hasLabWiring' },
  linkModels: { release: '0.3.0', flag: 'hasLinkModels' },
  /** Its forwarder enforces access rules. */
  accessRules: { release: '0.3.0', flag: 'enforcesAccess' },
  siteRules: { release: '0.4.0', flag: 'enforcesSites' },
  qemuMachines: { release: '0.3.0', flag: 'runsQemu' },
  initMachines: { release: '0.3.0', flag: 'runsInits' },
  machineUsers: { release: '0.3.0', flag: 'runsUsers' },
  delayedStarts: { release: '0.3.0', flag: 'delaysStarts' },
  probes: { release: '0.3.0', flag: 'watchesProbes' },
  checkpoints: { release: '0.3.0', flag: 'holdsMachines' },
  /** It adds and removes a vNIC with an MTU while the machine runs. Older slices restart the machine. */
  hotplugMtu: { release: '0.3.0', flag: 'hotplugsMtu' },
  /** It installs files from the disk, and mounts shared folders. Older slices would write empty files. */
  storedFiles: { release: '0.3.0', flag: 'readsStoredFiles' },
  livingCandidates: { release: '0.4.0', flag: 'followsEligibleHosts' },
  trunkStreams: { release: '0.4.0', flag: 'carriesStreams' },
  hostUsr: { release: '0.4.0', flag: 'mountsHostUsr' },
  pingFrames: { release: '0.4.0', flag: 'answersPings' },
  treeCopies: { release: '0.4.0', flag: 'copiesTrees' }
} as const

export type SliceCapability = keyof typeof sliceCapabilities
export type SliceFlags = { readonly [C in SliceCapability as (typeof sliceCapabilities)[C]['flag']]?: true }

interface Announcer {
  readonly protocols: Announcements
}

/** Returns what a host of this release announces, without the capabilities that it lacks. */
export function announcements(lacking: readonly HostCapability[] = []): Announcements {
  const rows = Object.entries(hostCapabilities).flatMap(([key, row]) =>
    lacking.includes(key as HostCapability) ? [] : [row]
  )
  return [...Map.groupBy(rows, ({ name }) => name)].map(([name, all]) => ({
    name,
    versions: listedVersions(Math.max(...all.map(({ version }) => version)))
  }))
}

/** Release 0.2.0 looks for each version that it knows. For later releases, a version includes all below it. */
export function listedVersions(highest: number): number[] {
  return [...[1, 2, 3, 4, 5, 6].filter((version) => version < highest), highest]
}

/** Returns the flags of a slice of this release, without the capabilities that it lacks. */
export function sliceFlags(lacking: readonly SliceCapability[]): SliceFlags {
  const rows = Object.entries(sliceCapabilities).filter(([key]) => !lacking.includes(key as SliceCapability))
  return Object.fromEntries(rows.map(([, { flag }]) => [flag, true]))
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

/** Returns whether the daemon of a host, or one of its slices, is older than {@link oldestPeer}. False without a record. */
export function isOlderHost(host: Announcer | undefined): boolean {
  return host !== undefined && !hasCapability(host, 'livingCandidates')
}

/** Returns whether a host reads a version of a format. All hosts read the first. */
export function readsFormat(
  host: Announcer | undefined,
  format: 'record' | 'image',
  version: number
): boolean {
  return version === 1 || announces(host, format, version)
}

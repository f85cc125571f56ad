/**
 * Drivers of entities and how they differ. To add one, name it here: the compiler then asks for its traits and for its
 * entry in each table of drivers, such as its start (slice/main.ts) and its detection (daemon/peers/drivers.ts).
 * The compiler does not report code that compares with a name. Such code serves that one driver, for example with its
 * default memory or its disk for binds: search for the name of the most similar driver.
 */

/** Drivers that run a machine, which topology files may name. */
export const machineDrivers = ['uml', 'netns', 'qemu'] as const
export type MachineDriver = (typeof machineDrivers)[number]

/** `tap`: no machine, but a network device of the host itself or of its jetway. */
export type DriverName = MachineDriver | 'tap'
export const drivers: readonly DriverName[] = [...machineDrivers, 'tap']
export const defaultDriver: MachineDriver = 'uml'

/** QEMU's PCI bus has 32 slots, and the chipset, the disks and the console need up to 8. */
const maxQemuNics = 24

/** How QEMU runs a guest: with the host's processor, or by software emulation. */
export type Acceleration = 'kvm' | 'tcg'

export interface DriverTraits {
  /** Its own limit of vNICs, if that is below the one of all entities. */
  readonly maxNics?: number
  /** The whole memory of an entity counts against its host's limits; false: only the little that its processes use. */
  readonly reservesMemory: boolean
  /** Memory that its own process needs besides that. */
  readonly overheadMiB?: number
  /** Smallest memory with which a machine boots. */
  readonly minMemoryMiB: number
  /** Program that configures packet filters and address translation in its kernel. */
  readonly packetFilter: 'iptables' | 'nftables'
  /** Its programs use the kernel of their host, so they must be trusted. */
  readonly sharesHostKernel: boolean
  /** Its kernel can forward IPv6 multicast. */
  readonly forwardsIpv6Multicast: boolean
  /** Its kernel loads IPv6 as a module, which the image `tiny` does not have. */
  readonly loadsIpv6FromImage: boolean
  /** It cannot run on a host without jails. */
  readonly needsJail: boolean
  /** It boots disk images, and writes their changes to an overlay. */
  readonly bootsDiskImages: boolean
  /** A checkpoint saves the memory of a running machine, and not only its files. */
  readonly checkpointsMemory: boolean
  /** It uses KVM, and emulates the processor on a host without KVM. */
  readonly canUseKvm: boolean
}

/** Entities in the kernel of their host. */
const hostKernel: DriverTraits = {
  reservesMemory: false,
  minMemoryMiB: 0,
  packetFilter: 'nftables',
  sharesHostKernel: true,
  forwardsIpv6Multicast: true,
  loadsIpv6FromImage: false,
  needsJail: true,
  bootsDiskImages: false,
  checkpointsMemory: false,
  canUseKvm: false
}

export const driverTraits: Readonly<Record<DriverName, DriverTraits>> = {
  /** Debian's kernel for User-Mode Linux. */
  uml: {
    reservesMemory: true,
    minMemoryMiB: 64,
    packetFilter: 'iptables',
    sharesHostKernel: false,
    forwardsIpv6Multicast: false,
    loadsIpv6FromImage: true,
    needsJail: false,
    bootsDiskImages: false,
    checkpointsMemory: false,
    canUseKvm: false
  },
  /** Debian's kernel for PCs, or that of a disk image. */
  qemu: {
    maxNics: maxQemuNics,
    reservesMemory: true,
    overheadMiB: 128,
    minMemoryMiB: 32,
    packetFilter: 'nftables',
    sharesHostKernel: false,
    forwardsIpv6Multicast: true,
    loadsIpv6FromImage: false,
    needsJail: true,
    bootsDiskImages: true,
    checkpointsMemory: true,
    canUseKvm: true
  },
  netns: hostKernel,
  tap: hostKernel
}

/** Returns whether an entity is a machine, not a network device of a real host. */
export function isMachine({ driver }: { readonly driver: DriverName }): boolean {
  return driver !== 'tap'
}

/** Returns whether an entity is a machine in the kernel of its host. It uses the host's memory and user ids. */
export function isNamespace(entity: { readonly driver: DriverName }): boolean {
  return isMachine(entity) && driverTraits[entity.driver].sharesHostKernel
}

/** Why a host lacks a driver. Hosts publish the cause, so that `apply` on another host can name it. Pure. */
import { doctorRemedy } from '../base/errors.ts'
import { installCommand } from '../base/packages.ts'
import { type DriverName, isMachine } from './drivers.ts'

const programGaps = ['bwrap', 'setpriv', 'nsenter', 'nice', 'setarch'] as const
/** A program of the host that a driver needs. */
export type ProgramGap = (typeof programGaps)[number]
/** Why a host cannot create jails. */
export type JailGap = 'bwrap' | 'namespaces'
export type DriverGap =
  | 'root'
  | 'off'
  | 'own-only'
  | 'tun'
  | 'tun-closed'
  | 'processor'
  | 'nested'
  | 'kernel'
  | 'guest-system'
  | 'qemu'
  | 'namespaces'
  | ProgramGap
export const driverGaps: readonly DriverGap[] = [
  'root',
  'off',
  'own-only',
  'tun',
  'tun-closed',
  'processor',
  'nested',
  'kernel',
  'guest-system',
  'qemu',
  'namespaces',
  ...programGaps
]

export interface GapText {
  readonly cause: string
  /** What the operator of that host can do. */
  readonly remedy: string
}

const useNetns = 'use `driver: netns`'
const installAgain = 'install VIOLIN again (in a checkout: npm run setup), and restart the daemon'
const texts: Readonly<Record<Exclude<DriverGap, ProgramGap>, GapText>> = {
  root: { cause: 'its daemon does not run as root', remedy: 'run the daemon as root' },
  off: {
    cause: 'its setting `netns` is false, which is the default without root and without subordinate ids',
    remedy: 'violin settings set netns true'
  },
  'own-only': {
    cause: 'VIOLINs with another owner need its setting `netns`',
    remedy: 'violin settings set netns true'
  },
  tun: {
    cause: '/dev/net/tun cannot be opened',
    remedy: 'modprobe tun (a container needs --device /dev/net/tun)'
  },
  'tun-closed': { cause: 'only root may open /dev/net/tun', remedy: 'as root: chmod 666 /dev/net/tun' },
  processor: { cause: 'there is no User-Mode Linux for its processor', remedy: useNetns },
  nested: { cause: 'User-Mode Linux does not run inside itself', remedy: useNetns },
  qemu: { cause: 'QEMU is not installed', remedy: 'install qemu-system-x86 and qemu-utils' },
  namespaces: { cause: 'the namespaces of jails are not permitted', remedy: doctorRemedy },
  kernel: { cause: 'the kernel of virtual machines is missing', remedy: installAgain },
  'guest-system': { cause: 'the guest system is missing', remedy: installAgain }
}

export function isJailGap(gap: DriverGap | undefined): gap is JailGap {
  return gap === 'bwrap' || gap === 'namespaces'
}

export function isProgramGap(gap: DriverGap): gap is ProgramGap {
  return (programGaps as readonly string[]).includes(gap)
}

/** Describes a gap of any host, whose package manager is unknown. */
export function describeGap(gap: DriverGap): GapText {
  return isProgramGap(gap)
    ? { cause: `${gap} is not installed`, remedy: installCommand(gap, null) }
    : texts[gap]
}

/** Returns the end of a sentence that begins with the host's name. */
export function describeLack(driver: DriverName, gap: DriverGap | undefined): string {
  const lack = isMachine({ driver }) ? `has no ${driver} driver` : 'cannot create network devices'
  return gap === undefined ? lack : `${lack}, because ${describeGap(gap).cause}`
}

/**
 * Builds the further seccomp filter of a machine that can write a folder of its host. On the host, a set-ID bit or a file capability
 * would give rights to everybody who runs that file. The filter of the slice has denied other architectures and io_uring.
 */
import {
  allow,
  argumentAt,
  encodeFilter,
  end,
  failWith,
  type Instruction,
  jumpIfEqual,
  load,
  numberAt
} from './seccomp.ts'

type Numbers = readonly [x64: number | null, arm64: number | null]

const jumpIfAnyBit = 0x45
/** A filter loads 32 bits at a time. */
const upperHalfAt = 4
const EPERM = 1
const ENOSYS = 38
const S_ISUID_ISGID = 0o6000
const O_CREAT_TMPFILE = 0o20000100
const MS_REMOUNT_BIND_MOVE_PROPAGATION = 0x20 | 0x1000 | 0x2000 | 0x1e0000
/** No flag has these bits, but the magic number of old programs has. */
const MS_MGC_BITS = 0xc0000000
/** The lengths of `security.capability`. A filter cannot read the name of an attribute. */
const capabilityBytes = [20, 24] as const

const refuse: Instruction = [end, 0, 0, failWith(EPERM)]
const permit: Instruction = [end, 0, 0, allow]
/** These calls have their arguments in memory, and programs fall back to older ones. */
const unavailable: readonly Instruction[] = [[end, 0, 0, failWith(ENOSYS)]]

function withoutSetId(mode: number): Instruction[] {
  return [[load, 0, 0, argumentAt(mode)], [jumpIfAnyBit, 0, 1, S_ISUID_ISGID], refuse, permit]
}

/** Unless it creates a file, the mode of `open` is undefined. */
function createsWithoutSetId(flags: number): Instruction[] {
  return [
    [load, 0, 0, argumentAt(flags)],
    [jumpIfAnyBit, 1, 0, O_CREAT_TMPFILE],
    permit,
    ...withoutSetId(flags + 1)
  ]
}

const withoutCapability: readonly Instruction[] = [
  [load, 0, 0, argumentAt(3)],
  ...capabilityBytes.flatMap((bytes): Instruction[] => [[jumpIfEqual, 0, 1, bytes], refuse]),
  permit
]

/**
 * An overlay copies set-ID files into its upper folder. A filter cannot read the type of a file system, but an overlay needs
 * options. With a magic number in the flags, the kernel ignores their upper half.
 */
const withoutOverlay: readonly Instruction[] = [
  [load, 0, 0, argumentAt(4)],
  [jumpIfEqual, 0, 3, 0],
  [load, 0, 0, argumentAt(4) + upperHalfAt],
  [jumpIfEqual, 0, 1, 0],
  permit,
  [load, 0, 0, argumentAt(3)],
  [jumpIfAnyBit, 1, 0, MS_MGC_BITS],
  [jumpIfAnyBit, 1, 0, MS_REMOUNT_BIND_MOVE_PROPAGATION],
  refuse,
  permit
]

const rules: Readonly<Record<string, readonly [Numbers, readonly Instruction[]]>> = {
  chmod: [[90, null], withoutSetId(1)],
  fchmod: [[91, 52], withoutSetId(1)],
  fchmodat: [[268, 53], withoutSetId(2)],
  fchmodat2: [[452, 452], withoutSetId(2)],
  creat: [[85, null], withoutSetId(1)],
  mknod: [[133, null], withoutSetId(1)],
  mknodat: [[259, 33], withoutSetId(2)],
  open: [[2, null], createsWithoutSetId(1)],
  openat: [[257, 56], createsWithoutSetId(2)],
  openat2: [[437, 437], unavailable],
  setxattr: [[188, 5], withoutCapability],
  lsetxattr: [[189, 6], withoutCapability],
  fsetxattr: [[190, 7], withoutCapability],
  setxattrat: [[463, 463], unavailable],
  mount: [[165, 40], withoutOverlay]
}

export function bindFilter(architecture: string): Uint8Array {
  const checks = Object.values(rules).flatMap(([[x64, arm64], rule]): Instruction[] => {
    const number = architecture === 'x64' ? x64 : arm64
    return number === null ? [] : [[jumpIfEqual, 0, rule.length, number], ...rule]
  })
  return encodeFilter([[load, 0, 0, numberAt], ...checks, permit])
}

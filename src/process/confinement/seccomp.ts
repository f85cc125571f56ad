/**
 * Builds the seccomp filter of a jail, such as a slice with all its machines (seccomp(2)). The filter denies the same calls as most
 * container runtimes: those that affect the whole machine, or expose much of the kernel. Denied calls fail as if the
 * kernel did not implement them. Starting a machine needs `mount`, `unshare`, `setns` and `ptrace`, so these are
 * permitted. So is `mount_setattr`, for which some builds of bubblewrap 0.13 have no fallback.
 */

/** Numbers of the denied system calls, on x86-64 and arm64; null: the architecture has none. */
const denied: Readonly<Record<string, readonly [x64: number | null, arm64: number | null]>> = {
  acct: [163, 89],
  add_key: [248, 217],
  bpf: [321, 280],
  clock_adjtime: [305, 266],
  clock_settime: [227, 112],
  delete_module: [176, 106],
  fanotify_init: [300, 262],
  finit_module: [313, 273],
  fsconfig: [431, 431],
  fsmount: [432, 432],
  fsopen: [430, 430],
  fspick: [433, 433],
  init_module: [175, 105],
  io_uring_enter: [426, 426],
  io_uring_register: [427, 427],
  io_uring_setup: [425, 425],
  ioperm: [173, null],
  iopl: [172, null],
  kcmp: [312, 272],
  kexec_file_load: [320, 294],
  kexec_load: [246, 104],
  keyctl: [250, 219],
  lookup_dcookie: [212, 18],
  move_mount: [429, 429],
  nfsservctl: [180, 42],
  open_by_handle_at: [304, 265],
  open_tree: [428, 428],
  perf_event_open: [298, 241],
  quotactl: [179, 60],
  quotactl_fd: [443, 443],
  request_key: [249, 218],
  settimeofday: [164, 170],
  swapoff: [168, 225],
  swapon: [167, 224],
  syslog: [103, 116],
  userfaultfd: [323, 282],
  uselib: [134, null],
  ustat: [136, null],
  vhangup: [153, 58]
}

interface Architecture {
  /** AUDIT_ARCH of linux/audit.h. */
  readonly audit: number
  readonly socket: number
  readonly denied: readonly (number | null)[]
}

const architectures: Readonly<Record<string, Architecture>> = {
  x64: { audit: 0xc000003e, socket: 41, denied: Object.values(denied).map(([number]) => number) },
  arm64: { audit: 0xc00000b7, socket: 198, denied: Object.values(denied).map(([, number]) => number) }
}

/** Operations of classic BPF (linux/bpf_common.h). */
export const load = 0x20
export const jumpIfEqual = 0x15
const jumpIfAtLeast = 0x35
export const end = 0x06
/** Offsets in struct seccomp_data. */
export const numberAt = 0
const architectureAt = 4
export const argumentAt = (index: number): number => 16 + 8 * index
export const allow = 0x7fff0000
export const failWith = (errno: number): number => 0x00050000 | errno
const ENOSYS = 38
/** System calls of the x32 interface, which have other numbers. */
const firstX32 = 0x40000000
/** Sockets to the hypervisor and other virtual machines, which no network namespace contains. */
const AF_VSOCK = 40

/** Returns the filter for bubblewrap's `--seccomp`; null: this architecture has none. */
export function systemCallFilter(architecture: string): Uint8Array | null {
  const known = architectures[architecture]
  if (known === undefined) return null
  const numbers = known.denied.filter((number) => number !== null)
  const checks: readonly (readonly [code: number, value: number])[] = [
    [jumpIfAtLeast, firstX32],
    ...numbers.map((number) => [jumpIfEqual, number] as const)
  ]
  /** Position of the last instruction, which denies. */
  const last = checks.length + 7
  const program: Instruction[] = [
    [load, 0, 0, architectureAt],
    [jumpIfEqual, 0, last - 2, known.audit],
    [load, 0, 0, numberAt],
    ...checks.map(([code, value], index): Instruction => [code, last - index - 4, 0, value]),
    [jumpIfEqual, 0, 2, known.socket],
    [load, 0, 0, argumentAt(0)],
    [jumpIfEqual, 1, 0, AF_VSOCK],
    [end, 0, 0, allow],
    [end, 0, 0, failWith(ENOSYS)]
  ]
  return encodeFilter(program)
}

export type Instruction = readonly [code: number, jumpIfTrue: number, jumpIfFalse: number, value: number]

/** Encodes struct sock_filter for a little-endian machine. */
export function encodeFilter(program: readonly Instruction[]): Uint8Array {
  const view = new DataView(new ArrayBuffer(program.length * 8))
  for (const [index, [code, jumpIfTrue, jumpIfFalse, value]] of program.entries()) {
    view.setUint16(index * 8, code, true)
    view.setUint8(index * 8 + 2, jumpIfTrue)
    view.setUint8(index * 8 + 3, jumpIfFalse)
    view.setUint32(index * 8 + 4, value, true)
  }
  return new Uint8Array(view.buffer)
}

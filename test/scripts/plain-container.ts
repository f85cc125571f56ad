/**
 * Restricts the new namespaces of scripts/plain-container as Docker does, and runs a command in them. It makes the system
 * calls itself, because a minimal system has neither `mount` nor `ip`.
 */
import { existsSync } from 'node:fs'
import koffi from 'koffi'
import { encodeFilter, type Instruction } from '#process/confinement/seccomp.ts'
import { programPath } from '#process/programs.ts'
import { call } from './libc.ts'

const capabilities = [
  'chown',
  'dac_override',
  'fowner',
  'fsetid',
  'kill',
  'setgid',
  'setuid',
  'setpcap',
  'net_bind_service',
  'net_raw',
  'sys_chroot',
  'mknod',
  'audit_write',
  'setfcap'
]
/** The system calls that Docker denies and VIOLIN might use, with their numbers on x86-64. */
const denied = {
  unshare: 272,
  setns: 308,
  mount: 165,
  umount2: 166,
  pivot_root: 155,
  bpf: 321,
  io_uring_setup: 425,
  pidfd_getfd: 438,
  kcmp: 312
}

if (!process.env['KEEP_NET']) await import('./raise-loopback.ts')
mountAsDocker()
installFilter(encodeFilter(dockerFilter()))
const bounds = ['-all', ...capabilities.map((name) => `+${name}`)].join()
// The command would inherit that Node ignores these signals.
const command = ['env', '--default-signal=PIPE,XFSZ', ...process.argv.slice(2)]
process.execve?.(programPath('setpriv'), ['setpriv', '--bounding-set', bounds, '--inh-caps=-all', ...command])

function mountAsDocker(): void {
  const MS_RDONLY = 1
  const MS_NOSUID = 2
  const MS_NODEV = 4
  const MS_NOEXEC = 8
  const MS_REMOUNT = 32
  const MS_BIND = 4096
  const mount = (source: string, target: string, flags: number, options = ''): void => {
    if (existsSync(target))
      call('int mount(str, str, str, long, str)', source, target, 'tmpfs', flags, options)
  }
  mount('none', '/dev/net', 0)
  mount('shm', '/dev/shm', MS_NOSUID | MS_NODEV | MS_NOEXEC, 'size=64m')
  mount('none', '/run', 0, 'mode=755')
  mount('none', '/sys/fs/cgroup', MS_RDONLY)
  mount('/proc/sys', '/proc/sys', MS_BIND)
  mount('none', '/proc/sys', MS_REMOUNT | MS_BIND | MS_RDONLY)
  mount('/dev/null', '/dev/kvm', MS_BIND)
}

function dockerFilter(): Instruction[] {
  const load = 0x20
  const jumpIfEqual = 0x15
  const jumpIfAnyBit = 0x45
  const end = 0x06
  const numberAt = 0
  const firstArgumentAt = 16
  const allow = 0x7fff0000
  const failWithEperm = 0x50001
  const failWithEnosys = 0x50026
  const clone = 56
  const clone3 = 435
  const personality = 135
  const newNamespaces = 0x7e020000
  const ADDR_NO_RANDOMIZE = 0x40000
  const queryPersonality = 0xffffffff
  const deny = (number: number, result: number): Instruction[] => [
    [jumpIfEqual, 0, 1, number],
    [end, 0, 0, result]
  ]
  const denyFlags = (number: number, flags: number): Instruction[] => [
    [jumpIfEqual, 0, 5, number],
    [load, 0, 0, firstArgumentAt],
    [jumpIfEqual, 2, 0, queryPersonality],
    [jumpIfAnyBit, 0, 1, flags],
    [end, 0, 0, failWithEperm],
    [end, 0, 0, allow]
  ]
  return [
    [load, 0, 0, numberAt],
    ...Object.values(denied).flatMap((number) => deny(number, failWithEperm)),
    // The C library then uses `clone`, whose flags a filter can read.
    ...deny(clone3, failWithEnosys),
    ...denyFlags(clone, newNamespaces),
    ...denyFlags(personality, ADDR_NO_RANDOMIZE),
    [end, 0, 0, allow]
  ]
}

function installFilter(filter: Uint8Array): void {
  const PR_SET_SECCOMP = 22
  const SECCOMP_MODE_FILTER = 2
  koffi.struct('sock_fprog', { length: 'ushort', filter: 'uint8_t *' })
  const program = { length: filter.length / 8, filter }
  call('int prctl(int, long, sock_fprog *)', PR_SET_SECCOMP, SECCOMP_MODE_FILTER, program)
}

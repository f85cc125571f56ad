/** timerfd_create(2): a timer for a thread that blocks in epoll, where Node's timers do not run. */
import { allocate, check, libc } from './libc.ts'

const CLOCK_MONOTONIC = 1
const TFD_NONBLOCK_CLOEXEC = 0o2000000 | 0o4000
/** struct itimerspec: the interval, then the first expiry, each as seconds and nanoseconds. */
const setting = allocate(32)
const expiryAt = 16

const createCall = libc.func('int timerfd_create(int clock, int flags)')
const setCall = libc.func('int timerfd_settime(int fd, int flags, uint64_t setting, uint64_t former)')

/** Opens a stopped timer, which the caller must close. Throws SyscallError. */
export function openTimer(): number {
  return check(createCall(CLOCK_MONOTONIC, TFD_NONBLOCK_CLOEXEC) as number, 'timerfd_create')
}

/** Clears the timer's expiry, and makes it readable after a whole number of ms; 0 stops it. Throws SyscallError. */
export function setTimer(fd: number, ms: number): void {
  setting.view.setBigUint64(expiryAt, BigInt(Math.floor(ms / 1_000)), true)
  setting.view.setBigUint64(expiryAt + 8, BigInt((ms % 1_000) * 1e6), true)
  check(setCall(fd, 0, setting.address, 0) as number, 'timerfd_settime')
}

/**
 * Repeats the interrupts that User-Mode Linux leaves unread in their sockets. Its kernel can miss one while several
 * devices interrupt it, and then notices only the next write. Without that, the device would wait forever.
 */
import { epollEvents } from '#syscalls/epoll.ts'
import { close } from '#syscalls/libc.ts'
import { unsentBytes } from '#syscalls/sockets/udp.ts'
import { openTimer, setTimer } from '#syscalls/timerfd.ts'
import type { DescriptorWatcher } from '../forwarder/base/port.ts'

/** Time until the first check. It doubles with each repetition, so that the sockets of a paused machine do not fill. */
const firstDelayMs = 20

type Signal = (fd: number) => void

export class InterruptRepeater {
  readonly #watcher: DescriptorWatcher
  readonly #guard: (work: () => void) => void
  /** The sockets whose last interrupt may be unread. */
  readonly #pending = new Map<number, Signal>()
  /** Opened by the first interrupt. */
  #timerFd = -1
  /** 0: the timer is stopped. */
  #delayMs = 0

  /** `guard` runs each check, which can throw SyscallError. */
  constructor(watcher: DescriptorWatcher, guard: (work: () => void) => void) {
    this.#watcher = watcher
    this.#guard = guard
  }

  /** Calls `signal` now, and again until the guest has read the socket. Throws SyscallError. */
  send(fd: number, signal: Signal): void {
    signal(fd)
    this.#pending.set(fd, signal)
    if (this.#delayMs !== firstDelayMs) this.#schedule(firstDelayMs)
  }

  /** Call it before a socket is closed. */
  forget(fd: number): void {
    this.#pending.delete(fd)
  }

  close(): void {
    if (this.#timerFd < 0) return
    this.#watcher.unwatch(this.#timerFd)
    close(this.#timerFd)
    this.#timerFd = -1
  }

  #check(): void {
    for (const [fd, signal] of this.#pending) {
      if (unsentBytes(fd) > 0) signal(fd)
      else this.#pending.delete(fd)
    }
    this.#schedule(this.#pending.size === 0 ? 0 : 2 * this.#delayMs)
  }

  #schedule(delayMs: number): void {
    if (this.#timerFd < 0) {
      this.#timerFd = openTimer()
      this.#watcher.watch(this.#timerFd, epollEvents.in, () => this.#guard(() => this.#check()))
    }
    this.#delayMs = delayMs
    setTimer(this.#timerFd, delayMs)
  }
}

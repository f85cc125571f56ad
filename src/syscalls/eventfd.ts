/**
 * eventfd(2): a descriptor with which one thread wakes another thread that is blocked in epoll.
 */
import { allocate, check, errno, libc, readInto, SyscallError, writeFrom } from './libc.ts'

const EFD_NONBLOCK_CLOEXEC = 0o2000000 | 0o4000
const IOCB_CMD_POLL = 5
const IOCB_FLAG_RESFD = 1
const POLLOUT = 4

/** Numbers of the calls for asynchronous I/O, for which the C library has no functions. */
interface AioCalls {
  readonly setup: number
  readonly submit: number
  readonly getEvents: number
}
const aioCalls: Readonly<Record<string, AioCalls>> = {
  x64: { setup: 206, submit: 209, getEvents: 208 },
  arm64: { setup: 0, submit: 2, getEvents: 4 }
}
/** The memory of a {@link Signaller} has the address of its struct iocb, this struct, and the completions. */
const iocb = { at: 8, opcode: 16, fd: 20, events: 24, flags: 56, resultFd: 60 } as const
const completionsAt = 72
const completionBytes = 32
/** Completions that are discarded together. They count towards fs.aio-max-nr. */
const maxCompletions = 16

const systemCall = libc.func(
  'long syscall(long number, uint64_t a, uint64_t b, uint64_t c, uint64_t d, uint64_t e)'
)
const eventfdCall = libc.func('int eventfd(uint32_t initial, int flags)')

const one = allocate(8)
one.view.setBigUint64(0, 1n, true)
const drained = allocate(8)
/** Created by the first signal of a thread. */
let signaller: Signaller | null = null

/** Opens a non-blocking eventfd. The caller closes it. */
export function openEventfd(): number {
  return check(eventfdCall(0, EFD_NONBLOCK_CLOEXEC) as number, 'eventfd')
}

/**
 * Wakes the thread that waits on the descriptor. Several wake-ups count as one until that thread calls {@link drain}.
 */
export function wake(fd: number): void {
  writeFrom(fd, one.address, 8)
}

/**
 * Signals an eventfd of an untrusted process, and never blocks. A write could: that process can fill the counter and
 * clear O_NONBLOCK. So the kernel signals it, as the completion of an asynchronous poll that succeeds at once
 * (io_submit(2), IOCB_FLAG_RESFD). Throws SyscallError, also if `fd` is no eventfd.
 */
export function signalEventfd(fd: number): void {
  signaller ??= new Signaller()
  signaller.signal(fd)
}

class Signaller {
  readonly #calls: AioCalls
  readonly #context: bigint
  readonly #memory = allocate(completionsAt + maxCompletions * completionBytes)
  #completions = 0

  constructor() {
    const calls = aioCalls[process.arch]
    if (calls === undefined) throw new SyscallError('io_setup', errno.ENOSYS)
    const { address, view } = this.#memory
    check(systemCall(calls.setup, maxCompletions, address, 0, 0, 0) as number, 'io_setup')
    this.#calls = calls
    this.#context = view.getBigUint64(0, true)
    view.setBigUint64(0, BigInt(address + iocb.at), true)
    view.setUint16(iocb.at + iocb.opcode, IOCB_CMD_POLL, true)
    view.setUint32(iocb.at + iocb.fd, openEventfd(), true)
    view.setUint32(iocb.at + iocb.events, POLLOUT, true)
    view.setUint32(iocb.at + iocb.flags, IOCB_FLAG_RESFD, true)
  }

  signal(fd: number): void {
    const { address, view } = this.#memory
    if (this.#completions === maxCompletions) {
      const read = systemCall(
        this.#calls.getEvents,
        this.#context,
        0,
        maxCompletions,
        address + completionsAt,
        0
      )
      this.#completions -= check(read as number, 'io_getevents')
    }
    view.setUint32(iocb.at + iocb.resultFd, fd, true)
    check(systemCall(this.#calls.submit, this.#context, 1, address, 0, 0) as number, 'io_submit')
    this.#completions++
  }
}

/** Clears all wake-ups so far. */
export function drain(fd: number): void {
  readInto(fd, drained.address, 8)
}

/** Follows the messages of the kernel in /dev/kmsg. Node's streams would block a thread on this device. */
import { closeSync, constants, openSync } from 'node:fs'
import koffi from 'koffi'
import { Epoll, epollEvents } from './epoll.ts'
import { allocate, errno, lastErrno, libc, readInto } from './libc.ts'

const SEEK_END = 2
/** Time from a message until it is read, so that a flood of them wakes the process less often. */
const gatherMs = 20
/** Size of the buffer for one record. The kernel skips longer records (Documentation/ABI/testing/dev-kmsg). */
const maxRecordBytes = 8_192
/** Maximum number of records read in one call; the next call reads the rest. */
const maxRecords = 1_000
/** `PRIORITY,SEQUENCE,TIME,FLAGS;TEXT`. Records with priority 8 and above come from programs, not from the kernel. */
const kernelRecord = /^[0-7],[^;]*;(.*)$/gm

const seekCall = libc.func('int64_t lseek(int fd, int64_t offset, int whence)')

export class KernelLog implements Disposable {
  readonly #fd: number
  readonly #memory = allocate(maxRecordBytes)
  readonly #poll: ReturnType<typeof koffi.node.poll>
  #timer: NodeJS.Timeout | undefined

  /**
   * Calls `onMessage` with each later message. Throws if the log cannot be followed: only root can read that of most
   * kernels.
   */
  constructor(onMessage: (message: string) => void, path = '/dev/kmsg') {
    this.#fd = openSync(path, constants.O_RDONLY | constants.O_NONBLOCK)
    seekCall(this.#fd, 0, SEEK_END)
    // libuv stops a poll itself when unread records were overwritten, so each read starts it again.
    const onReadable = (): void => {
      this.#poll.stop()
      this.#timer = setTimeout(() => {
        this.#poll.start(onReadable)
        for (const message of this.#read()) onMessage(message)
      }, gatherMs)
    }
    try {
      checkPollable(this.#fd)
      this.#poll = koffi.node.poll(this.#fd, onReadable)
    } catch (error: unknown) {
      closeSync(this.#fd)
      throw error
    }
  }

  /** Returns the kernel's messages since the last call. */
  #read(): string[] {
    const messages: string[] = []
    for (let i = 0; i < maxRecords; i++) {
      const length = readInto(this.#fd, this.#memory.address, maxRecordBytes)
      // EPIPE: unread records were overwritten. The next call continues after them.
      if (length < 0 && lastErrno() === errno.EPIPE) continue
      if (length <= 0) break
      const text = Buffer.from(this.#memory.bytes.subarray(0, length)).toString()
      for (const [, message] of text.matchAll(kernelRecord)) messages.push(message as string)
    }
    return messages
  }

  [Symbol.dispose](): void {
    clearTimeout(this.#timer)
    this.#poll.close()
    closeSync(this.#fd)
  }
}

/** Throws SyscallError for a file such as /dev/null, for which koffi's `poll` would abort the process. */
function checkPollable(fd: number): void {
  const epoll = new Epoll(1)
  try {
    epoll.add(fd, epollEvents.in)
  } finally {
    epoll.close()
  }
}

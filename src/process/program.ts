/**
 * Runs the main function of a program, and ends the process by a system call after its output is written. Node's own
 * exit can hang forever: it waits for compiler threads, which may wait for the main thread (nodejs/node#54918).
 */
import { channel } from 'node:diagnostics_channel'
import { flushCompileCache } from 'node:module'
import { inspect } from 'node:util'
import { loadLibc } from './libc.ts'
import { releaseMemory } from './release-memory.ts'
import { adaptToSmallHost } from './small-host.ts'
import { warmChannel } from './warm-channel.ts'

const F_GETFL = 3
const F_SETFL = 4
const O_NONBLOCK = 0o4000
const releaseIntervalMs = 30_000

/** Runs a program and ends the process with the status that it returns, or with 1 and a stack trace if it throws. */
export function runProgram(main: () => Promise<number>): void {
  let hasCrashed = false
  const crash = (error: unknown): void => {
    // Writing the trace also fails if nobody reads standard error.
    if (hasCrashed) return
    hasCrashed = true
    process.stderr.write(`${inspect(error)}\n`)
    void exit(1)
  }
  process.on('uncaughtException', crash)
  setInterval(releaseMemory, releaseIntervalMs).unref()
  adaptToSmallHost()
  main().then(exit, crash)
}

/** Ends this process after its output is written. Does not wait for other work. */
export async function exit(status: number): Promise<never> {
  await Promise.all([process.stdout, process.stderr].map(flushed))
  // Node would write its cache of compiled code at its own exit.
  flushCompileCache()
  // A program that has failed has compiled too little.
  if (status === 0) channel(warmChannel).publish(null)
  const libc = loadLibc()
  const fcntl = libc.func('int fcntl(int fd, int command, int argument)')
  // Other programs share these pipes and terminals, and expect blocking mode.
  for (const fd of [0, 1, 2]) {
    const flags = fcntl(fd, F_GETFL, 0) as number
    if (flags >= 0 && (flags & O_NONBLOCK) !== 0) fcntl(fd, F_SETFL, flags & ~O_NONBLOCK)
  }
  libc.func('void _exit(int status)')(status)
  throw new Error('_exit does not return')
}

/** Resolves when a stream has written all its data, or has failed. */
function flushed(stream: NodeJS.WriteStream): Promise<void> {
  if (stream.destroyed || stream.writableLength === 0) return Promise.resolve()
  return new Promise((resolve) => stream.write('', () => resolve()))
}

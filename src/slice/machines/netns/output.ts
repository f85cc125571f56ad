/**
 * Reads the output of a `netns` machine from the named pipes in its jail. A program with an inherited pipe out of its jail could
 * not move with its memory.
 */
import { closeSync, fstatSync } from 'node:fs'
import { Socket } from 'node:net'
import { outputPipe, type OutputSource } from '#core/run/machine-output.ts'
import type { MachineEvents } from '../contract.ts'
import { openInside } from './files.ts'
import { type Jail, readPipe } from './inside.ts'

/**
 * Reports the output until the jail ends. Must be called before a program of the guest runs. Returns a function that reports
 * at once what the pipes contain.
 */
export function readOutput(jail: Jail, sources: readonly OutputSource[], events: MachineEvents): () => void {
  const flushes = sources.map((source) => {
    const fd = openPipe(jail, outputPipe(source))
    const stream = new Socket({ fd, writable: false })
    const report = (bytes: Buffer): void => events.output(source, bytes)
    const flush = (): void => report(readPipe(stream, fd))
    stream.on('data', report).on('error', () => stream.destroy())
    void jail.ended.then(() => {
      flush()
      stream.destroy()
    })
    return flush
  })
  return () => flushes.forEach((flush) => flush())
}

function openPipe(jail: Jail, path: string): number {
  const fd = openInside(jail, path)
  if (fstatSync(fd).isFIFO()) return fd
  closeSync(fd)
  throw new Error(`${path} is not a pipe`)
}

/** Watches the process of a virtual machine, and the console of its kernel. */
import type { ChildProcess } from 'node:child_process'
import type { Readable } from 'node:stream'

/** Niceness of virtual machines, so that the forwarder and the host's own programs get the processor first. */
export const machineNiceness = 10
/** The kernel prints this as an error, so also with `quiet` (mm/oom_kill.c). */
const memoryKillMessage = 'Out of memory: Killed process'
/** Maximum number of characters kept of the console: enough for a kernel panic with its trace. */
const keptConsoleLength = 8_192
/** Number and length of the console's lines in a reason. */
const reasonLines = 4
const longestLine = 160
/** User-Mode Linux prints this for each device that has no vNIC yet. */
const unusedDevice = /virtio-uml.* failed with error -2$/

/** Reads the outputs of a machine. Returns a function that returns their last lines, or those around a kernel panic. */
export function watchConsole(
  outputs: readonly Readable[],
  onMemoryKill: (programs: number) => void
): () => string {
  let console = ''
  // Always read the output, because a full pipe would block the guest's kernel.
  for (const output of outputs)
    output.on('data', (chunk: Buffer) => {
      // A chunk can end inside the message.
      const unsearched = console.slice(1 - memoryKillMessage.length) + chunk.toString('latin1')
      if (unsearched.includes(memoryKillMessage)) onMemoryKill(unsearched.split(memoryKillMessage).length - 1)
      console = (console + chunk.toString('latin1')).slice(-keptConsoleLength)
    })
  return () => lastLines(console)
}

/** Waits for `close` instead of `exit`: all processes that hold the console must have ended, not only bubblewrap. */
export function untilEnded(child: ChildProcess): Promise<string> {
  const { promise, resolve } = Promise.withResolvers<string>()
  child.once('error', (error) => resolve(`it could not be started: ${error.message}`))
  child.once('close', (status, signal) =>
    resolve(signal === null ? `it ended with status ${status}` : `it ended by ${signal}`)
  )
  return promise
}

/** Removes register dumps, traces and control characters from a console's output. */
function lastLines(console: string): string {
  const lines = console
    .split('\n')
    .map((line) => line.replaceAll(/[^\x20-\x7e]/g, '').trim())
    .filter((line) => line !== '' && !/^(\[?<?[0-9a-f]{8}|Stack:|Call Trace:|CPU: )/.test(line))
    .filter((line) => !unusedDevice.test(line))
  const panic = lines.findIndex((line) => line.includes('Kernel panic'))
  const from = panic === -1 ? Math.max(0, lines.length - reasonLines) : Math.max(0, panic - 1)
  return lines
    .slice(from, from + reasonLines)
    .map((line) => line.slice(0, longestLine))
    .join(' | ')
}

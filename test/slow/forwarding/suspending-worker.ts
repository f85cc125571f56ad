/**
 * Runs the forwarding worker on a machine that is suspended when a vLAN is removed: its monotonic clock stops for a
 * while, and the boot clock continues.
 */
import { parentPort, receiveMessageOnPort, workerData } from 'node:worker_threads'
import { Election } from '#core/election/election.ts'
import { decodeMessage, encodeMessage } from '#core/election/message.ts'
import type { Command, ForwarderStart } from '#slice/forwarder/base/contract.ts'
import { ForwarderLoop } from '#slice/forwarder/loop.ts'
import { openTapSource } from './tap-source.ts'

const suspendedMs = 300

const port = parentPort
if (port === null) throw new Error('runs in a worker thread')

let suspendedAt = Infinity

function nextCommand(): Command | null {
  const command = (receiveMessageOnPort(port as NonNullable<typeof port>)?.message ?? null) as Command | null
  if (command?.kind === 'lan-remove') suspendedAt = performance.now()
  return command
}

new ForwarderLoop(workerData as ForwarderStart, {
  nextCommand,
  // oxlint-disable-next-line unicorn/require-post-message-target-origin -- a thread, not a window
  report: (report) => port.postMessage(report),
  now: () => {
    const now = performance.now()
    return now < suspendedAt ? now : Math.max(suspendedAt, now - suspendedMs)
  },
  openPort: openTapSource,
  election: { create: (options) => new Election(options), encode: encodeMessage, decode: decodeMessage }
}).run()

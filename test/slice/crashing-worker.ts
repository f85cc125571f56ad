/** Runs the forwarding worker, which throws when a vLAN is removed, to test its replacement. */
import { parentPort, receiveMessageOnPort, workerData } from 'node:worker_threads'
import { Election } from '#core/election/election.ts'
import { decodeMessage, encodeMessage } from '#core/election/message.ts'
import type { Command, ForwarderStart } from '#slice/forwarder/base/contract.ts'
import { ForwarderLoop } from '#slice/forwarder/loop.ts'
import { openMachinePort } from '#slice/vhost/open-port.ts'

const port = parentPort
if (port === null) throw new Error('runs in a worker thread')

function nextCommand(): Command | null {
  const command = (receiveMessageOnPort(port as NonNullable<typeof port>)?.message ?? null) as Command | null
  if (command?.kind === 'lan-remove') throw new Error('a defect')
  return command
}

new ForwarderLoop(workerData as ForwarderStart, {
  nextCommand,
  // oxlint-disable-next-line unicorn/require-post-message-target-origin -- a thread, not a window
  report: (report) => port.postMessage(report),
  now: () => performance.now(),
  openPort: openMachinePort,
  election: { create: (options) => new Election(options), encode: encodeMessage, decode: decodeMessage }
}).run()

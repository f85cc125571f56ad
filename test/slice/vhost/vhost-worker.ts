/**
 * The forwarding worker with the real election and vhost-user ports.
 */
import { parentPort, receiveMessageOnPort, workerData } from 'node:worker_threads'
import { Election } from '#core/election/election.ts'
import { decodeMessage, encodeMessage } from '#core/election/message.ts'
import type { Command, ForwarderStart } from '#slice/forwarder/base/contract.ts'
import { ForwarderLoop } from '#slice/forwarder/loop.ts'
import { openMachinePort } from '#slice/vhost/open-port.ts'

const port = parentPort
if (port === null) throw new Error('runs in a worker thread')

new ForwarderLoop(workerData as ForwarderStart, {
  nextCommand: () => (receiveMessageOnPort(port)?.message ?? null) as Command | null,
  // oxlint-disable-next-line unicorn/require-post-message-target-origin -- a thread, not a window
  report: (report) => port.postMessage(report),
  now: () => performance.now(),
  openPort: openMachinePort,
  election: {
    create: (options) => new Election(options),
    encode: encodeMessage,
    decode: decodeMessage
  }
}).run()

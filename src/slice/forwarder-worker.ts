/** Entry point of the forwarding worker: the loop with the production election and all kinds of ports. */
import { parentPort, receiveMessageOnPort, workerData } from 'node:worker_threads'
import { compactOnSmallHost } from '#process/small-host.ts'
import { Election } from '#core/election/election.ts'
import { decodeMessage, encodeMessage } from '#core/election/message.ts'
import { setThreadName, setTimeSlice } from '#syscalls/time-slice.ts'
import type { Command, ForwarderStart } from './forwarder/base/contract.ts'
import { deferCompilerThreads, forwarderName } from './machines/thread-times.ts'
import { openMachinePort } from './vhost/open-port.ts'
import { ForwarderLoop } from './forwarder/loop.ts'

/**
 * The forwarder runs for a short time, but often. With the default time slice of over a millisecond, busy programs would
 * run first more often, while frames fill the queues.
 */
const timeSliceMicroseconds = 100

const port = parentPort
if (port === null) throw new Error('the forwarding worker runs in a worker thread')

setTimeSlice(timeSliceMicroseconds)
setThreadName(forwarderName)
deferCompilerThreads()
compactOnSmallHost()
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

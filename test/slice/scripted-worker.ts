/**
 * Replaces the forwarding worker, for tests of its client: reports a trunk as up when it gets paths, and throws when it
 * must renew one.
 */
import { parentPort } from 'node:worker_threads'
import type { Command, Report } from '#slice/forwarder/base/contract.ts'

const port = parentPort
if (port === null) throw new Error('runs in a worker thread')

port.on('message', (command: Command) => {
  // oxlint-disable-next-line unicorn/require-post-message-target-origin -- a thread, not a window
  const report = (message: Report): void => port.postMessage(message)
  if (command.kind === 'trunk-paths') report({ kind: 'trunk', peer: command.peer, up: true, direct: true })
  if (command.kind === 'trunk-renew') throw new Error('a defect')
  if (command.kind === 'stop') port.close()
})

/**
 * Takes the memory and the devices of a paused machine out of QEMU, and puts them into a new one, as a migration does
 * (docs/devel/migration.rst of QEMU). QEMU gets only sockets, so it cannot reach a saved file.
 */
import { once } from 'node:events'
import { createServer, type Socket } from 'node:net'
import type { Readable, Writable } from 'node:stream'
import { pipeline } from 'node:stream/promises'
import { setTimeout as sleep } from 'node:timers/promises'
import { ViolinError } from '#core/base/errors.ts'
import { printable } from '#core/base/printable.ts'
import { replaceSocket } from '../../virtual/sockets.ts'
import { type Commands, fieldsOf } from '../commands.ts'
import { jailSockets } from '../nic-slots.ts'

const socketName = 'state'
const pollMs = 50
/** Bytes a second, in place of QEMU's limit for networks. */
const unlimitedRate = 2 ** 40
const maxErrorLength = 200

/** Passes the state to `store`, and returns its result when QEMU can continue. Throws the errors of `store`, or ViolinError. */
export async function saveState<Result>(
  monitor: Commands,
  sockets: string,
  store: (state: Readable) => Promise<Result>
): Promise<Result> {
  const server = createServer().listen({ fd: replaceSocket(sockets, socketName) })
  const ended = new AbortController()
  const stored = once(server, 'connection', { signal: ended.signal }).then(async ([socket]: Socket[]) => {
    server.close()
    return await store(socket as Socket).finally(() => socket?.destroy())
  })
  const sent = send(monitor).finally(() => ended.abort())
  const [result, outcome] = await Promise.allSettled([stored, sent])
  server.close()
  // If the store fails, QEMU reports only a broken pipe.
  if (result.status === 'rejected' && (result.reason as Error).name !== 'AbortError') throw result.reason
  if (outcome.status === 'rejected') throw outcome.reason
  return stored
}

async function send(monitor: Commands): Promise<void> {
  await monitor.run('migrate-set-parameters', { 'max-bandwidth': unlimitedRate })
  await monitor.run('migrate', { uri: `unix:${jailSockets}/${socketName}` })
  for (;;) {
    const { status, 'error-desc': reason } = fieldsOf(await monitor.run('query-migrate'))
    if (status === 'completed' || status === 'failed') {
      await untilOutOf(monitor, 'finish-migrate')
      if (status === 'completed') return
      const text = printable(typeof reason === 'string' ? reason : 'no reason', maxErrorLength)
      throw new ViolinError('refused', `QEMU failed to save the memory: ${text}`, 'try again')
    }
    await sleep(pollMs)
  }
}

/** Feeds a QEMU that was started with `-incoming`, and resolves when it has the machine. If it rejects the state, it ends. */
export async function loadState(monitor: Commands, state: Readable, input: Writable): Promise<void> {
  // Otherwise QEMU sends frames in the name of the guest.
  await monitor.run('migrate-set-parameters', { 'announce-rounds': 0 })
  // QEMU may close the socket as soon as it has the last byte. After any other failure it lacks some, and ends.
  await pipeline(state, input).catch(() => undefined)
  await untilOutOf(monitor, 'inmigrate')
}

async function untilOutOf(monitor: Commands, runState: string): Promise<void> {
  while (fieldsOf(await monitor.run('query-status'))['status'] === runState) await sleep(pollMs)
}

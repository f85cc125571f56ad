/** Runs a capture as a session: standard output carries pcapng, and any input ends it. */
import { Duplex } from 'node:stream'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Service } from '#api/contract.ts'
import { errorData } from '#core/base/errors.ts'
import { type CaptureTarget, encodeSessionFrame, sessionFrameType } from '#core/base/session.ts'
import { runCapture } from '#client/streams/capture.ts'

/** Most bytes that a capture sends in a second. The host drops and counts further frames. */
const maxCaptureRate = 2 * 1024 * 1024

export function openCapture(service: Service, violin: string, target: CaptureTarget): Duplex {
  const finish = new AbortController()
  const abort = new AbortController()
  let wanted = Promise.withResolvers<void>()
  const session = new Duplex({
    read: () => wanted.resolve(),
    // Further input is never read.
    write: () => finish.abort()
  }).once('close', () => {
    abort.abort()
    wanted.resolve()
  })
  const write = async (bytes: Uint8Array): Promise<void> => {
    abort.signal.throwIfAborted()
    wanted = Promise.withResolvers()
    if (!session.push(encodeSessionFrame(sessionFrameType.stdout, bytes))) await wanted.promise
    await sleep((1_000 * bytes.length) / maxCaptureRate)
  }
  const end = (type: number, payload: Uint8Array): void => {
    session.push(encodeSessionFrame(type, payload))
    session.push(null)
  }
  runCapture(service, { id: violin, name: violin }, target, {
    write,
    finish: finish.signal,
    abort: abort.signal,
    onStarted: () => undefined,
    // Warnings are about hosts.
    warn: () => undefined
  }).then(
    () => end(sessionFrameType.exit, new Uint8Array(4)),
    (error: unknown) => end(sessionFrameType.failed, Buffer.from(JSON.stringify(errorData(error))))
  )
  return session
}

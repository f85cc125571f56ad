/** Serves the serial port of a machine as its console. All callers see the same output, and each can type. */
import type { Duplex } from 'node:stream'
import { ViolinError } from '#core/base/errors.ts'
import { encodeSessionFrame, maxSessionPayload, sessionFrameType } from '#core/base/session.ts'
import { failSession } from '#process/sessions/fail-session.ts'
import { maxSessions, readFrames } from '../virtual/sessions.ts'

/** Bytes of earlier output that a new caller gets, so that it sees the prompt or the cause of a hang. */
const replayedBytes = 4_096
/** Unsent bytes above which a caller loses output. A slow caller must not block the guest. */
const maxUnsentBytes: number = 2 ** 20

export class SerialConsole {
  readonly #port: Duplex
  readonly #callers = new Set<Duplex>()
  #latest: Buffer

  constructor(port: Duplex, latest: Buffer) {
    this.#latest = latest
    this.#port = port
    port.on('data', (chunk: Buffer) => {
      this.#latest = Buffer.concat([this.#latest, chunk]).subarray(-replayedBytes)
      for (const caller of this.#callers) send(caller, chunk)
    })
  }

  get latest(): Buffer {
    return this.#latest
  }

  serve(stream: Duplex): void {
    stream.on('error', () => stream.destroy())
    if (this.#callers.size >= maxSessions)
      return failSession(
        stream,
        new ViolinError('refused', `the machine already has ${maxSessions} consoles`, 'end one of them')
      )
    this.#callers.add(stream)
    stream.once('close', () => this.#callers.delete(stream))
    stream.once('end', () => stream.end())
    // A terminal would answer the guest's earlier queries again, and these answers would be typed.
    send(
      stream,
      Buffer.from(this.#latest.toString('latin1').replaceAll(/\p{Cc}\[[\d;?]*[cnt]/gu, ''), 'latin1')
    )
    readFrames(stream, this.#port, ({ type, payload }) =>
      type === sessionFrameType.stdin ? this.#port.write(Buffer.from(payload)) : true
    )
  }

  end(reason: string): void {
    for (const caller of this.#callers)
      failSession(caller, new ViolinError('not-running-here', reason, 'check its state: violin show NAME'))
  }
}

function send(caller: Duplex, bytes: Uint8Array): void {
  for (let at = 0; at < bytes.length; at += maxSessionPayload)
    if (caller.writable && caller.writableLength < maxUnsentBytes)
      caller.write(encodeSessionFrame(sessionFrameType.stdout, bytes.subarray(at, at + maxSessionPayload)))
}

/**
 * Sends copies of running machines without `keep:`. After a copy for a move, the machine stays frozen until it is stopped,
 * or until a daemon reports that the move has failed. No time-out ends that freeze, because later writes would be lost.
 */
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { addAbortSignal, type Duplex } from 'node:stream'
import { setTimeout as sleep } from 'node:timers/promises'
import { constants, createZstdCompress } from 'node:zlib'
import { errorData, ViolinError } from '#core/base/errors.ts'
import type { HostId } from '#core/base/ids.ts'
import {
  type CopyRequest,
  encodeSessionFrame,
  freezeLeaseMs,
  type FreezeRequest,
  sessionFrameType
} from '#core/base/session.ts'
import { extendHistory } from '#core/files/file-history.ts'
import { holdTimeoutMs } from '#core/files/kept-files.ts'
import { copyTree } from '#process/copy/rounds.ts'
import { failSession } from '#process/sessions/fail-session.ts'
import { sendOutput } from '#process/sessions/send-output.ts'
import { assertDiskWorks, type EntityEntry, type MachineRun } from '../entity-state.ts'
import type { Layer } from '../machines/contract.ts'
import type { Hold } from '../machines/hold.ts'
import { encodeHeader } from './archive.ts'
import { copyToRootScript } from '../machines/binds/script.ts'

/** So much of the last round can wait in memory, so that a slow network does not prolong a freeze. */
const maxBufferedBytes = 32 * 2 ** 20
const turnCheckMs = 20
const compression = { params: { [constants.ZSTD_c_compressionLevel]: 1 }, chunkSize: 2 ** 16 }

export interface OutgoingCopiesOptions {
  readonly hold: Hold
  readonly entryOf: (name: string) => EntityEntry | undefined
  /** Called when a freeze has begun or ended. */
  readonly onChange: (entry: EntityEntry) => void
  readonly onFailure: (entry: EntityEntry, run: MachineRun, reason: string) => void
}

interface Copy {
  readonly request: CopyRequest
  readonly entry: EntityEntry
  readonly run: MachineRun
  readonly layer: Layer
  /** Ends the transfer and the freeze. */
  readonly cancel: AbortController
}

export class OutgoingCopies {
  readonly #options: OutgoingCopiesOptions

  constructor(options: OutgoingCopiesOptions) {
    this.#options = options
  }

  /** Returns the function that sends the copy in session frames. Throws ViolinError. */
  open(request: CopyRequest): (stream: Duplex) => void {
    const copy = this.#copyFor(request)
    const { freeze, spec } = copy.run
    if (spec.keptSince !== undefined) throw notRunning(request)
    // A host that asks again has discarded its copy.
    if (request.movesTo !== undefined && freeze?.movesTo === request.movesTo) freeze.cancel()
    return (stream) => void this.#serve(copy, stream)
  }

  /** Returns the function that freezes a machine for a copy that its caller makes. Throws ViolinError. */
  openFreeze({ violin, entity }: FreezeRequest): (stream: Duplex) => void {
    const copy = this.#copyFor({ violin, copyOf: entity })
    return (stream) => void this.#serveFreeze(copy, stream)
  }

  #copyFor(request: CopyRequest): Copy {
    const entry = this.#options.entryOf(request.copyOf)
    const run = entry?.run
    const layer = run?.machine.layer
    if (entry?.state !== 'running' || run == null || layer === undefined) throw notRunning(request)
    return { request, entry, run, layer, cancel: new AbortController() }
  }

  thaw(entity: string, id: string): void {
    const freeze = this.#options.entryOf(entity)?.run?.freeze
    if (freeze?.id === id) freeze.cancel()
  }

  async #serve(copy: Copy, stream: Duplex): Promise<void> {
    const { cancel, run, entry, request } = copy
    const disconnect = (): void => cancel.abort()
    stream
      .on('error', () => stream.destroy())
      .once('end', disconnect)
      .once('close', disconnect)
    try {
      while (this.#mustWait(copy)) await sleep(turnCheckMs)
      await this.#send(copy, stream)
      stream.off('end', disconnect).off('close', disconnect)
    } catch (error: unknown) {
      cancel.abort(error)
      failSession(
        stream,
        entry.run === run && entry.state === 'running' ? cancel.signal.reason : notRunning(request)
      )
    }
  }

  async #serveFreeze(copy: Copy, stream: Duplex): Promise<void> {
    const end = (): void => copy.cancel.abort()
    using lease = setTimeout(end, freezeLeaseMs)
    stream
      .on('error', () => stream.destroy())
      .on('data', () => lease.refresh())
      .once('end', end)
      .once('close', end)
    try {
      await this.#freeze(copy)
      const { freeze } = copy.run
      if (freeze !== null) stream.write(encodeSessionFrame(sessionFrameType.stdout, Buffer.from(freeze.id)))
      await freeze?.ended
      stream.end(encodeSessionFrame(sessionFrameType.exit, new Uint8Array(4)))
    } catch (error: unknown) {
      end()
      failSession(stream, error)
    }
  }

  async #send(copy: Copy, stream: Duplex): Promise<void> {
    const { request, run, layer, cancel } = copy
    const { signal } = cancel
    const sender = await layer.send(request.diskRoomMiB)
    signal.addEventListener('abort', () => sender.close())
    const stalled = new ViolinError('timeout', 'their copy made no progress', 'it is retried')
    using timer = setTimeout(() => cancel.abort(stalled), holdTimeoutMs)
    const packed = addAbortSignal(signal, createZstdCompress(compression)).on('error', () => undefined)
    const history = extendHistory(run.identity.origin, { run: run.identity.id, until: Date.now() })
    async function* archive(): AsyncGenerator<Uint8Array> {
      yield encodeHeader(history, run.spec, layer.content)
      yield* packed as AsyncIterable<Buffer>
    }
    const pack = async (): Promise<void> => {
      let thaw: (() => void) | undefined
      const freeze = async (): Promise<void> => {
        thaw = await this.#freeze(copy)
        if (run.hasBindStore === true && request.hasBindStore !== true)
          await layer.run?.(copyToRootScript(run.spec))
      }
      for await (const chunk of copyTree(sender, { freeze })) {
        timer.refresh()
        const hasRoom =
          packed.write(chunk) || (thaw !== undefined && packed.writableLength < maxBufferedBytes)
        if (!hasRoom) await once(packed, 'drain', { signal })
      }
      if (request.movesTo === undefined) thaw?.()
      packed.end()
    }
    await Promise.all([pack(), sendOutput(stream, archive(), () => void timer.refresh())])
  }

  /** Freezes the machine until the copy is cancelled, or the returned function is called. */
  async #freeze(copy: Copy): Promise<() => void> {
    const { request, entry, run, layer, cancel } = copy
    while (this.#mustWait(copy)) await sleep(turnCheckMs)
    const end = Promise.withResolvers<void>()
    cancel.signal.addEventListener('abort', () => end.resolve())
    const freezing = layer.freeze()
    run.freeze = {
      id: randomBytes(8).toString('hex'),
      movesTo: request.movesTo as HostId | undefined,
      cancel: () => cancel.abort(new ViolinError('refused', 'their copy was cancelled', 'it is retried')),
      ended: Promise.allSettled([freezing, end.promise]).then(() => this.#thaw(copy))
    }
    this.#options.onChange(entry)
    await freezing
    return end.resolve
  }

  async #thaw({ entry, run, layer }: Copy): Promise<void> {
    const isRunning = (): boolean => entry.run === run && entry.state === 'running'
    try {
      if (isRunning()) await layer.thaw()
    } catch (error: unknown) {
      const reason = `it did not resume after a copy: ${errorData(error).message}`
      if (isRunning()) this.#options.onFailure(entry, run, reason)
    }
    run.freeze = null
    if (isRunning()) this.#options.onChange(entry)
  }

  /** Returns whether the machine changes or is paused. Throws if the copy cannot succeed. */
  #mustWait({ request, entry, run, cancel }: Copy): boolean {
    const { hold } = this.#options
    cancel.signal.throwIfAborted()
    if (entry.run !== run || entry.state !== 'running') throw notRunning(request)
    assertDiskWorks(entry)
    // The machine that this move starts will have newer files.
    if (run.freeze?.movesTo !== undefined && run.freeze.movesTo !== request.movesTo)
      throw request.movesTo === undefined
        ? notRunning(request)
        : new ViolinError('refused', 'an earlier move has not ended', 'it is retried')
    return entry.isReconciling || hold.isPaused(run) || hold.includes(entry)
  }
}

function notRunning({ copyOf }: CopyRequest): ViolinError {
  return new ViolinError('not-running-here', `${copyOf} is not running`, 'wait for it: violin wait')
}

/**
 * Captures frames of this host's vNICs. Each capture is a session. It reads frames from the worker's ring
 * (frame/capture-ring.ts) and sends them as whole pcapng blocks in session frames, with back-pressure. When the caller
 * ends its input, the session sends the remaining frames and the statistics.
 */
import type { Duplex } from 'node:stream'
import { asError, ViolinError } from '#core/base/errors.ts'
import type { LanKey, Mac } from '#core/base/ids.ts'
import {
  type CaptureRequest,
  encodeSessionFrame,
  maxSessionPayload,
  SessionDecoder,
  sessionFrameType
} from '#core/base/session.ts'
import { captureMemory, CaptureReader, CaptureWriter } from '#frame/capture-ring.ts'
import { formatMac, parseMac } from '#frame/ethernet.ts'
import { frameBlockBytes, interfaceBlock, writeFrameBlock, statisticsBlock } from '#frame/pcapng.ts'
import { wallClock } from '#syscalls/clock.ts'
import type { SliceSpec } from './contract.ts'

/** Simultaneous captures of one slice: each has a ring of 2 MiB. */
const maxCaptures = 8

/**
 * Longer frames are truncated, so that a block fits into a session frame. They occur only with an MTU of nearly 64 KiB.
 */
const maxCapturedBytes = maxSessionPayload - frameBlockBytes(0)

/** Captures frames in the worker. */
export interface CaptureSource {
  /** Copies frames to a ring until `end` is called. */
  capture(
    what: { readonly lan: LanKey; readonly mac: Mac | null },
    memory: SharedArrayBuffer,
    events: CaptureEvents
  ): { end(): void }
  /** Resolves when no frame can bypass the captures. */
  applied(): Promise<void>
}

export interface CaptureEvents {
  available(): void
  ended(): void
}

export interface CapturesOptions {
  readonly source: CaptureSource
  readonly lanKey: (lan: string) => LanKey
  readonly macOf: (entity: string, nic: string) => Mac
  readonly spec: () => SliceSpec | null
}

export class Captures {
  readonly #options: CapturesOptions
  readonly #running = new Set<Capture>()

  constructor(options: CapturesOptions) {
    this.#options = options
  }

  /** Starts a capture over a session's stream. Throws ViolinError. */
  open({ capture: what }: CaptureRequest): (stream: Duplex) => void {
    const vnics = this.#vnics().filter(({ entity, nic, lan }) =>
      'lan' in what ? lan === what.lan : entity === what.entity && nic === what.nic
    )
    const [first] = vnics
    if (first === undefined)
      throw new ViolinError(
        'not-running-here',
        `${'lan' in what ? what.lan : `${what.entity}:${what.nic}`} has no running vNIC on this host`,
        'find its host: violin show'
      )
    if (this.#running.size === maxCaptures)
      throw new ViolinError('refused', `this host already runs ${maxCaptures} captures`, 'end one of them')
    const key = { lan: this.#options.lanKey(first.lan), mac: 'lan' in what ? null : first.mac }
    return (stream) => {
      const capture = new Capture(stream, (mac) => this.#nameOf(mac))
      this.#running.add(capture)
      const macs = vnics.map(({ mac }) => mac)
      capture.start(this.#options.source, key, macs, () => this.#running.delete(capture))
    }
  }

  /** Ends all captures, with their statistics. */
  end(): void {
    for (const capture of this.#running) capture.end()
  }

  /** Returns the vNICs of the entities that are configured on this host. */
  #vnics(): { readonly entity: string; readonly nic: string; readonly lan: string; readonly mac: Mac }[] {
    return (this.#options.spec()?.entities ?? []).flatMap(({ name: entity, nics }) =>
      nics.map(({ name: nic, lan }) => ({ entity, nic, lan, mac: this.#options.macOf(entity, nic) }))
    )
  }

  #nameOf(mac: string): string {
    const vnic = this.#vnics().find((candidate) => candidate.mac === mac)
    return vnic === undefined ? mac : `${vnic.entity}:${vnic.nic}`
  }
}

class Capture {
  readonly #stream: Duplex
  readonly #nameOf: (mac: string) => string
  readonly #memory = captureMemory()
  readonly #reader = new CaptureReader(this.#memory)
  /** Number of frames sent for each interface; has an entry for each interface whose description was sent. */
  readonly #sentFrames: number[] = []
  /** Buffer for the blocks of the next session frame. */
  readonly #payload = new Uint8Array(maxSessionPayload)
  #filled = 0
  #source: { end(): void } | null = null
  /** Whether the stream is full; reset by its event `drain`. */
  #blocked = false
  #ended = false

  constructor(stream: Duplex, nameOf: (mac: string) => string) {
    this.#stream = stream
    this.#nameOf = nameOf
  }

  start(
    source: CaptureSource,
    what: { readonly lan: LanKey; readonly mac: Mac | null },
    initialMacs: readonly Mac[],
    onClose: () => void
  ): void {
    const stream = this.#stream
    const table = new CaptureWriter(this.#memory)
    for (const { high, low } of initialMacs.map(parseMac).filter((mac) => mac !== null))
      table.interfaceIndex(high, low)
    this.#source = source.capture(what, this.#memory, {
      available: () => this.#sendFrames(),
      ended: () => {
        this.#ended = true
        this.#sendFrames()
      }
    })
    const decoder = new SessionDecoder()
    stream.on('data', (chunk: Uint8Array) => {
      try {
        for (const { type } of decoder.push(chunk)) if (type === sessionFrameType.stdinEnd) this.end()
      } catch (error: unknown) {
        stream.destroy(asError(error))
      }
    })
    stream.on('drain', () => {
      this.#blocked = false
      this.#sendFrames()
    })
    stream.on('error', () => stream.destroy())
    stream.once('end', () => this.end())
    stream.once('close', () => {
      this.end()
      onClose()
    })
    // The first session frame reports that the capture has started.
    this.#sendInterfaces()
    void source.applied().then(() => this.#sendFrames())
  }

  /** Stops capturing; the remaining frames and the statistics follow. */
  end(): void {
    this.#source?.end()
  }

  /** Sends captured frames until the stream is full. */
  #sendFrames(): void {
    if (this.#stream.destroyed || this.#stream.writableEnded) return
    this.#reader.rearm()
    while (!this.#blocked) {
      const record = this.#reader.peek()
      if (record === null) {
        this.#send()
        break
      }
      if (record.interface >= this.#sentFrames.length) this.#sendInterfaces()
      const { interface: index, stamp, direction, frame } = record
      const captured = frame.subarray(0, maxCapturedBytes)
      if (this.#payload.length - this.#filled < frameBlockBytes(captured.length)) {
        this.#send()
        continue
      }
      this.#filled = writeFrameBlock(
        this.#payload,
        this.#filled,
        index,
        stamp,
        direction,
        captured,
        frame.length
      )
      this.#sentFrames[index] = (this.#sentFrames[index] as number) + 1
      this.#reader.release()
    }
    if (this.#ended && !this.#blocked) this.#finish()
  }

  #sendInterfaces(): void {
    while (this.#sentFrames.length < this.#reader.interfaces) {
      const mac = this.#reader.macOf(this.#sentFrames.length)
      this.#append(interfaceBlock(this.#nameOf(formatMac(mac.high, mac.low)), mac))
      this.#sentFrames.push(0)
    }
  }

  /** Sends the statistics, whose counters are final now, and ends the session. */
  #finish(): void {
    this.#sendInterfaces()
    const now = wallClock()
    for (const [index, passed] of this.#sentFrames.entries()) {
      const dropped = this.#reader.droppedOf(index)
      this.#append(statisticsBlock(index, now, { received: passed + dropped, dropped }))
    }
    this.#send()
    this.#stream.end(encodeSessionFrame(sessionFrameType.exit, new Uint8Array(4)))
  }

  #append(block: Uint8Array): void {
    if (this.#payload.length - this.#filled < block.length) this.#send()
    this.#payload.set(block, this.#filled)
    this.#filled += block.length
  }

  #send(): void {
    if (this.#filled === 0) return
    const payload = this.#payload.subarray(0, this.#filled)
    this.#blocked = !this.#stream.write(encodeSessionFrame(sessionFrameType.stdout, payload))
    this.#filled = 0
  }
}

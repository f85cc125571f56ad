/**
 * Watches all ports and trunks of this host for a probe. Each watch is a session: an empty frame on standard output when
 * it has started, then one frame with JSON for each sighting. When the caller ends its input, the remaining ones follow.
 */
import type { Duplex } from 'node:stream'
import { ViolinError } from '#core/base/errors.ts'
import type { HostId, HostKey, LanKey } from '#core/base/ids.ts'
import { encodeSessionFrame, type ProbeWatchRequest, sessionFrameType } from '#core/base/session.ts'
import type { HostSighting } from '#core/trace/sighting.ts'
import type { Mark } from '#core/trace/packet.ts'
import type { ForwarderClient } from './client.ts'
import type { SightingReport } from '../forwarder/base/contract.ts'

/** Simultaneous watches of one slice: each one decodes the headers of every frame. */
const maxProbeWatches = 8

export interface ProbeWatchesOptions {
  readonly forwarder: Pick<ForwarderClient, 'watchProbe' | 'status'>
  readonly lanName: (lan: LanKey) => string | undefined
  readonly hostOf: (key: HostKey) => HostId | undefined
}

export class ProbeWatches {
  readonly #options: ProbeWatchesOptions
  #running = 0

  constructor(options: ProbeWatchesOptions) {
    this.#options = options
  }

  /** Starts a watch over a session's stream. Throws ViolinError. */
  open({ probeMark }: ProbeWatchRequest): (stream: Duplex) => void {
    if (this.#running === maxProbeWatches)
      throw new ViolinError(
        'refused',
        `it already follows ${maxProbeWatches} probes`,
        'try again in a moment'
      )
    return (stream) => void this.#serve(stream, probeMark)
  }

  async #serve(stream: Duplex, mark: Mark): Promise<void> {
    const send = (text: string): void => {
      if (stream.writable) stream.write(encodeSessionFrame(sessionFrameType.stdout, Buffer.from(text)))
    }
    const watch = this.#options.forwarder.watchProbe(mark, {
      sighting: (report) => send(JSON.stringify(this.#named(report))),
      failed: () => stream.destroy()
    })
    this.#running++
    // The only frame that a caller sends is the end of its input.
    const ended = new Promise((resolve) => {
      stream.on('data', resolve).once('end', resolve).once('close', resolve)
    })
    stream.on('error', () => stream.destroy())
    await this.#waitForWorkers(stream)
    send('')
    await ended
    await this.#waitForWorkers(stream)
    watch.end()
    this.#running--
    if (stream.writable) stream.end(encodeSessionFrame(sessionFrameType.exit, new Uint8Array(4)))
  }

  /** Resolves when all workers have run the earlier commands, and their earlier reports have arrived. */
  async #waitForWorkers(stream: Duplex): Promise<void> {
    while (stream.writable) if ((await this.#options.forwarder.status()) !== null) return
  }

  #named({ lan, place, frame, atMs }: SightingReport): HostSighting {
    const { lanName, hostOf } = this.#options
    const named = 'peer' in place ? { ...place, peer: hostOf(place.peer) ?? '' } : place
    return { ...named, lan: lanName(lan) ?? '', frame, atMs }
  }
}

/**
 * Relays connections between two members that cannot connect directly: copies bytes between its streams to both. The
 * members encrypt their connection end to end, so this host cannot read it.
 */
import { Transform } from 'node:stream'
import { pipeline } from 'node:stream/promises'
import { performance } from 'node:perf_hooks'
import { lpStream } from '@libp2p/utils'
import { fromString } from 'uint8arrays/from-string'
import { toString } from 'uint8arrays/to-string'
import { asError } from '#core/base/errors.ts'
import { answerTimeout } from '../limits/answer-timeout.ts'
import {
  maxConnections,
  maxRelayed,
  maxRelayedPerMember,
  relayBurstBytes,
  relayBytesPerSecond,
  relayLifetimeMs,
  relaySetupMs
} from '../bounds.ts'
import { streamDuplex } from '../streams/duplex.ts'
import { hostIdOfPeer } from '../peer.ts'
import { type TokenBucket, TokenBuckets } from '../limits/token-bucket.ts'
import type { Connection, Stream } from '@libp2p/interface'
import type { HostId } from '#core/base/ids.ts'

/** Each message of the set-up is a host id or one byte. */
export const setupLimits: { readonly maxDataLength: number; readonly maxBufferSize: number } = {
  maxDataLength: 128,
  maxBufferSize: 64 * 1024
}
/** Answers of the relay. `connected`: the stream now leads to the other member. `refused`: it does not. */
export const relayResponse = { refused: 0, connected: 1 } as const

export interface RelayOptions {
  /** Returns an open direct connection to a member. Relayed ones are excluded, so that relays form no chain. */
  readonly directConnection: (peer: HostId) => Connection | undefined
  /** Name of the protocol by which the other member receives the stream. */
  readonly relayedProtocol: string
  /** Returns whether the operator permits relaying. When the permission is withdrawn, relayed connections end. */
  readonly isPermitted: () => boolean
}

export class Relay {
  readonly #options: RelayOptions
  readonly #closing: AbortSignal
  /** Number of relayed connections by the member that requested them. */
  readonly #active = new Map<HostId, number>()
  readonly #buckets = new TokenBuckets(relayBurstBytes, relayBytesPerSecond, maxConnections)

  constructor(options: RelayOptions, closing: AbortSignal) {
    this.#options = options
    this.#closing = closing
  }

  /** Handles a member's request for a connection to another member. Resolves when the relayed connection ends. */
  async serve(stream: Stream, connection: Connection): Promise<void> {
    const from = hostIdOfPeer(connection.remotePeer)
    const signal = AbortSignal.any([this.#closing, answerTimeout(relaySetupMs)])
    const wire = lpStream(stream, setupLimits)
    const to = toString((await wire.read({ signal })).subarray()) as HostId
    const isDirect = this.#options.directConnection(from) !== undefined
    const release = isDirect && to !== from && this.#options.isPermitted() ? this.#reserve(from) : null
    try {
      const onward = release === null ? null : await this.#open(from, to, signal)
      await wire.write(Uint8Array.of(onward === null ? relayResponse.refused : relayResponse.connected), {
        signal
      })
      wire.unwrap()
      if (onward === null) await stream.close({ signal })
      else await this.#copy(stream, onward, this.#buckets.get(from))
    } finally {
      release?.()
    }
  }

  /** Reserves a relayed connection. Returns the function that releases it, or null if a limit is reached. */
  #reserve(from: HostId): (() => void) | null {
    const count = this.#active.get(from) ?? 0
    const total = [...this.#active.values()].reduce((sum, connections) => sum + connections, 0)
    if (count >= maxRelayedPerMember || total >= maxRelayed) return null
    this.#active.set(from, count + 1)
    return () => {
      const remaining = (this.#active.get(from) ?? 1) - 1
      if (remaining === 0) this.#active.delete(from)
      else this.#active.set(from, remaining)
    }
  }

  /** Opens the stream to the other member. Returns null if the member is unreachable. */
  async #open(from: HostId, to: HostId, signal: AbortSignal): Promise<Stream | null> {
    const connection = this.#options.directConnection(to)
    if (connection === undefined) return null
    try {
      const stream = await connection.newStream(this.#options.relayedProtocol, { signal })
      const wire = lpStream(stream, setupLimits)
      await wire.write(fromString(from), { signal })
      return wire.unwrap()
    } catch {
      return null
    }
  }

  /** Copies both directions until one side closes; a reset of one side resets the other. */
  async #copy(near: Stream, far: Stream, bucket: TokenBucket): Promise<void> {
    const signal = AbortSignal.any([this.#closing, AbortSignal.timeout(relayLifetimeMs)])
    const nearDuplex = streamDuplex(near)
    const farDuplex = streamDuplex(far)
    try {
      await Promise.all([
        pipeline(nearDuplex, this.#limiter(bucket), farDuplex, { signal }),
        pipeline(farDuplex, this.#limiter(bucket), nearDuplex, { signal })
      ])
    } catch (error: unknown) {
      nearDuplex.destroy(asError(error))
      farDuplex.destroy(asError(error))
    }
  }

  #limiter(bucket: TokenBucket): Transform {
    const { isPermitted } = this.#options
    return new Transform({
      transform(chunk: Uint8Array, _encoding, callback) {
        if (!isPermitted()) return callback(new Error('relaying is switched off on this host'))
        const waitMs = bucket.overdraw(chunk.byteLength, performance.now())
        if (waitMs === 0) callback(null, chunk)
        else setTimeout(callback, waitMs, null, chunk)
      }
    })
  }
}

/**
 * Limits the rate at which a service reads its peers' streams. libp2p reads data as fast as it arrives. Even if the
 * service ignores the data, this takes processor time, and memory until the next garbage collection. So the stream of
 * a peer above its rate is paused: its window fills up, and no data is lost.
 */
import { performance } from 'node:perf_hooks'
import type { Stream, StreamHandler } from '@libp2p/interface'
import type { Registrar } from '@libp2p/interface-internal'
import type { TokenBucket, TokenBuckets } from './token-bucket.ts'

/** Wraps a registrar so that its stream handlers read each peer at a limited rate. */
export function throttledRegistrar(registrar: Registrar, byteBuckets: TokenBuckets): Registrar {
  return Object.create(registrar, {
    handle: {
      value: (protocol: string, handler: StreamHandler, options?: Parameters<Registrar['handle']>[2]) =>
        registrar.handle(
          protocol,
          async (stream, connection) => {
            // The handler attaches its reader synchronously.
            const handling = handler(stream, connection)
            pauseAboveRate(byteBuckets.get(connection.remotePeer.toString()), stream)
            await handling
          },
          options
        )
    }
  }) as Registrar
}

function pauseAboveRate(bucket: TokenBucket, stream: Stream): void {
  let timer: NodeJS.Timeout | undefined
  const overdraw = (bytes = 0): number => bucket.overdraw(bytes, performance.now())
  const pause = (waitMs: number): void => {
    if (stream.readStatus === 'readable') stream.pause()
    if (stream.readStatus !== 'paused') return
    clearTimeout(timer)
    timer = setTimeout(resume, waitMs)
  }
  const resume = (): void => {
    if (stream.readStatus !== 'paused') return
    // Other streams of the peer may have used up the rate meanwhile.
    const waitMs = overdraw()
    if (waitMs > 0) pause(waitMs)
    else stream.resume()
  }
  stream.addEventListener('message', ({ data }) => {
    const waitMs = overdraw(data.byteLength)
    // Pausing a stream while it resumes would disable its flow control for good, so pause afterwards.
    if (waitMs > 0) queueMicrotask(() => pause(waitMs))
  })
  stream.addEventListener('close', () => clearTimeout(timer))
  // A new stream does not reset the rate.
  const waitMs = overdraw()
  if (waitMs > 0) pause(waitMs)
}

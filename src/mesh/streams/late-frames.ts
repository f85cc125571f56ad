/**
 * Drops the control frames that yamux sends after its connection has closed. The library sends them from microtasks and
 * listeners, where the error of the write would end the daemon. Writers of data still get that error.
 */
import type { StreamMuxerFactory } from '@libp2p/interface'
import { asError } from '#core/base/errors.ts'
import { onEachStream } from './yamux-streams.ts'

/** Members that the exported types lack. */
interface YamuxMuxer {
  sendGoAway(reason?: number): void
}
interface YamuxStream {
  sendWindowUpdate(): void
}

export function withoutLateFrames(factory: StreamMuxerFactory): StreamMuxerFactory {
  const createMuxer = factory.createStreamMuxer.bind(factory)
  factory.createStreamMuxer = (connection) => {
    const muxer = createMuxer(connection)
    const internals = muxer as unknown as YamuxMuxer
    internals.sendGoAway = unlessClosed(internals.sendGoAway.bind(muxer))
    onEachStream<YamuxStream>(muxer, (stream) => {
      stream.sendWindowUpdate = unlessClosed(stream.sendWindowUpdate.bind(stream))
    })
    return muxer
  }
  return factory
}

function unlessClosed<Args extends unknown[]>(send: (...args: Args) => void): (...args: Args) => void {
  return (...args) => {
    try {
      send(...args)
    } catch (error: unknown) {
      if (asError(error).name !== 'StreamStateError') throw error
    }
  }
}

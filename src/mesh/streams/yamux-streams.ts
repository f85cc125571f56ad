/** Gives access to the streams of yamux before their first frame. */
import type { StreamMuxer } from '@libp2p/interface'

/** Calls `adapt` with each new stream, of either direction. `S` has the members that the exported type lacks. */
export function onEachStream<S>(muxer: StreamMuxer, adapt: (stream: S) => void): void {
  const internals = muxer as unknown as { _newStream(...args: unknown[]): S }
  const createStream = internals['_newStream'].bind(muxer)
  internals['_newStream'] = (...args) => {
    const stream = createStream(...args)
    adapt(stream)
    return stream
  }
}

/**
 * Collects the window updates of yamux. The library sends one for each frame of data, which doubles the frames of all
 * requests. The protocol lets a receiver choose when it sends them.
 */
import type { StreamMuxerFactory } from '@libp2p/interface'
import { onEachStream } from './yamux-streams.ts'

/** Received bytes below which no update is sent. The smallest window has 256 KiB, so no sender waits for it. */
export const minUpdateBytes: number = 16 * 1024
/** State of a stream that both sides have acknowledged. Earlier updates carry the flags that open it. */
const established = 3

/** Members that the exported types lack. */
interface YamuxStream {
  readonly state: number
  readonly recvWindow: number
  readonly recvWindowCapacity: number
  sendWindowUpdate(): void
}

export function withFewWindowUpdates(factory: StreamMuxerFactory): StreamMuxerFactory {
  const createMuxer = factory.createStreamMuxer.bind(factory)
  factory.createStreamMuxer = (connection) => {
    const muxer = createMuxer(connection)
    onEachStream(muxer, collectUpdates)
    return muxer
  }
  return factory
}

function collectUpdates(stream: YamuxStream): void {
  const send = stream.sendWindowUpdate.bind(stream)
  stream.sendWindowUpdate = () => {
    const receivedBytes = stream.recvWindow - stream.recvWindowCapacity
    if (stream.state !== established || receivedBytes >= minUpdateBytes) send()
  }
}

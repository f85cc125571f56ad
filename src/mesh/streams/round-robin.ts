/**
 * Shares a full connection among the streams of yamux in turns, so that a request does not wait for a transfer. The library
 * sends a whole window in one frame, and always resumes its oldest stream first.
 */
import type { MessageStream, Stream, StreamMuxerFactory } from '@libp2p/interface'
import type { SendResult } from '@libp2p/utils'
import type { Uint8ArrayList } from 'uint8arraylist'
import { minTurnBytes } from '../bounds.ts'
import { TurnSize } from '../limits/turn-size.ts'
import { onEachStream } from './yamux-streams.ts'

/** Members that the exported type lacks. */
interface YamuxStream extends Stream {
  sendData(data: Uint8ArrayList): SendResult
}

export function withRoundRobin(factory: StreamMuxerFactory): StreamMuxerFactory {
  const createMuxer = factory.createStreamMuxer.bind(factory)
  factory.createStreamMuxer = (connection) => {
    const turns = new Turns(connection)
    // This listener precedes that of the multiplexer, which resumes the streams in the order of its list.
    connection.addEventListener('drain', () => turns.sort(muxer.streams))
    const muxer = createMuxer(connection)
    onEachStream<YamuxStream>(muxer, (stream) => turns.add(stream))
    return muxer
  }
  return factory
}

class Turns {
  readonly #connection: MessageStream
  /** The number of the last turn that each stream has completed. */
  readonly #lastTurn = new WeakMap<Stream, number>()
  #count = 0
  readonly #size = new TurnSize()

  constructor(connection: MessageStream) {
    this.#connection = connection
  }

  /** Puts the streams that have waited longest first. */
  sort(streams: Stream[]): void {
    streams.sort((one, other) => (this.#lastTurn.get(one) ?? 0) - (this.#lastTurn.get(other) ?? 0))
  }

  add(stream: YamuxStream): void {
    const send = stream.sendData.bind(stream)
    let bytesInTurn = 0
    stream.sendData = (data) => {
      // A window update resumes a stream even if the connection is full.
      if (this.#connection.writableNeedsDrain) return { sentBytes: 0, canSendMore: false }
      const now = performance.now()
      const result = send(data.sublist(0, Math.min(data.byteLength, this.#size.bytes(now))))
      this.#size.add(result.sentBytes, now)
      bytesInTurn += result.sentBytes
      if (bytesInTurn >= minTurnBytes) {
        this.#lastTurn.set(stream, ++this.#count)
        bytesInTurn = 0
      }
      return result
    }
  }
}

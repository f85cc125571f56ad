/** Counts the bytes of all streams by protocol. libp2p passes each stream to its `metrics` component. */
import type { Connection, Metrics, Stream, StreamMessageEvent } from '@libp2p/interface'
import type { ProtocolTraffic } from './contract.ts'

interface Bytes {
  received: number
  sent: number
}

export class Traffic {
  readonly #prefix: string
  readonly #bytes = new Map<string, Bytes>()

  /** `prefix`: the part that the names of the protocols of this mesh have in common, which is left out. */
  constructor(prefix: string) {
    this.#prefix = `${prefix}/`
  }

  /** The component for libp2p. Of everything that libp2p can measure, it only tracks streams. */
  component(): Metrics {
    const ignore = (): void => undefined
    const unused = {
      update: ignore,
      increment: ignore,
      decrement: ignore,
      observe: ignore,
      reset: ignore,
      timer: () => ignore
    }
    const register = (): typeof unused => unused
    return {
      trackMultiaddrConnection: ignore,
      trackProtocolStream: (stream) => this.#track(stream),
      registerMetric: register,
      registerMetricGroup: register,
      registerCounter: register,
      registerCounterGroup: register,
      registerHistogram: register,
      registerHistogramGroup: register,
      registerSummary: register,
      registerSummaryGroup: register,
      traceFunction: <F>(_name: string, traced: F): F => traced,
      createTrace: ignore
    }
  }

  /** Returns the traffic of each protocol that was used, with its streams that are open now. */
  read(connections: readonly Connection[]): ProtocolTraffic[] {
    const open = new Map<string, number>()
    for (const { protocol } of connections.flatMap(({ streams }) => streams))
      open.set(protocol, (open.get(protocol) ?? 0) + 1)
    return Array.from(this.#bytes, ([protocol, { received, sent }]) => ({
      protocol: protocol.replace(this.#prefix, ''),
      streams: open.get(protocol) ?? 0,
      receivedBytes: received,
      sentBytes: sent
    }))
  }

  #track(stream: Stream): void {
    const bytes = this.#bytes.getOrInsert(stream.protocol, { received: 0, sent: 0 })
    const dispatchEvent = stream.dispatchEvent.bind(stream)
    const send = stream.send.bind(stream)
    // A listener would start the stream before its protocol reads it.
    stream.dispatchEvent = (event) => {
      if (event.type === 'message') bytes.received += (event as StreamMessageEvent).data.byteLength
      return dispatchEvent(event)
    }
    stream.send = (data) => {
      bytes.sent += data.byteLength
      return send(data)
    }
  }
}

/** Adapts a byte stream inside a trunk, so that libp2p can use it as the transport of a connection. */
import { once } from 'node:events'
import type { Duplex } from 'node:stream'
import { AbstractMultiaddrConnection } from '@libp2p/utils'
import type { AbortOptions, Logger, MessageStreamDirection } from '@libp2p/interface'
import type { Multiaddr } from '@multiformats/multiaddr'
import type { Uint8ArrayList } from 'uint8arraylist'

export class TrunkTransport extends AbstractMultiaddrConnection {
  readonly #stream: Duplex

  constructor(
    stream: Duplex,
    init: { readonly remoteAddr: Multiaddr; readonly direction: MessageStreamDirection; readonly log: Logger }
  ) {
    super(init)
    this.#stream = stream
    stream.on('data', (data: Uint8Array) => this.onData(data))
    stream.on('drain', () => this.safeDispatchEvent('drain'))
    stream.once('close', () => this.onTransportClosed())
  }

  sendData(data: Uint8ArrayList): { sentBytes: number; canSendMore: boolean } {
    return { sentBytes: data.byteLength, canSendMore: this.#stream.write(data.slice()) }
  }

  async sendClose(options?: AbortOptions): Promise<void> {
    if (!this.#stream.destroyed) await once(this.#stream.end(), 'close', options)
  }

  sendReset(): void {
    this.#stream.destroy()
  }

  /** The stream cannot slow its sender. libp2p buffers what arrives meanwhile, up to a limit. */
  sendPause(): void {}

  sendResume(): void {}
}

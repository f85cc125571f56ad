/**
 * Connects a member with a valid membership and key that follows none of the rules of a daemon, over raw libp2p
 * streams.
 */
import { generateKeyPairFromSeed } from '@libp2p/crypto/keys'
import { RPC } from '@chainsafe/libp2p-gossipsub/message'
import { identify } from '@libp2p/identify'
import { noise } from '@libp2p/noise'
import { ping } from '@libp2p/ping'
import { tcp } from '@libp2p/tcp'
import { yamux } from '@libp2p/yamux'
import { multiaddr } from '@multiformats/multiaddr'
import { encode } from 'it-length-prefixed'
import { createLibp2p, type Libp2p } from 'libp2p'
import { protocolPrefix } from '#mesh/node.ts'
import { initiateExchange } from '#mesh/membership/membership-exchange.ts'
import type { Connection, Stream, StreamHandler } from '@libp2p/interface'
import type { Uint8ArrayList } from 'uint8arraylist'

/** A gossipsub packet, in which all fields are optional. */
export type Rpc = Parameters<typeof RPC.encode>[0]

export interface Rogue extends AsyncDisposable {
  readonly node: Libp2p
  readonly connection: Connection
  /** Opens `/violin/MESH/NAME/1`. */
  open(name: string): Promise<Stream>
  /** Sends gossipsub packets on a separate stream, and respects its backpressure. */
  gossip(packets: Iterable<Rpc> | AsyncIterable<Rpc>): Promise<number>
  /** Resolves when the host has answered a ping that was sent after everything else. */
  answered(): Promise<void>
}

export interface RogueOptions {
  readonly seed: Uint8Array
  readonly meshId: string
  /** The membership to present; null: connects as a stranger. */
  readonly presentation: Uint8Array | null
  readonly address: string
  /** Own handlers for protocols. */
  readonly handlers?: Readonly<Record<string, StreamHandler>>
}

const dialMs = 20_000

/** Tells the parent process that all members are connected. */
export function reportConnected(): void {
  process.stderr.write('in place\n')
}

/** Connects to a host and presents the membership; throws if the host rejects it. */
export async function rogueMember(options: RogueOptions): Promise<Rogue> {
  const node = await createLibp2p({
    privateKey: await generateKeyPairFromSeed('Ed25519', options.seed),
    // The DHT adds only members with an address.
    addresses: { listen: options.handlers === undefined ? [] : ['/ip4/0.0.0.0/tcp/0'] },
    transports: [tcp()],
    connectionEncrypters: [noise()],
    streamMuxers: [yamux({ maxOutboundStreams: 100_000, maxInboundStreams: 1_000 })],
    connectionGater: { denyDialMultiaddr: () => false },
    connectionMonitor: { enabled: false },
    services: { identify: identify(), ping: ping() }
  })
  // The host opens a gossip stream back, whose data is ignored.
  await node.handle(['/meshsub/1.2.0', '/meshsub/1.1.0'], (stream) => {
    stream.addEventListener('message', () => undefined)
  })
  for (const [protocol, handler] of Object.entries(options.handlers ?? {}))
    await node.handle(protocol, handler, { maxInboundStreams: 1_000 })
  try {
    const signal = AbortSignal.timeout(dialMs)
    const connection = await node.dial(multiaddr(options.address), { signal })
    const prefix = protocolPrefix(options.meshId)
    if (options.presentation !== null)
      await prove(connection, `${prefix}/member/1`, options.presentation, signal)
    return {
      node,
      connection,
      open: (name) => connection.newStream(`${prefix}/${name}/1`, { maxOutboundStreams: 100_000 }),
      gossip: (packets) => gossip(connection, packets),
      answered: async () => {
        await node.services.ping.ping(connection.remotePeer, { signal: AbortSignal.timeout(dialMs) })
      },
      [Symbol.asyncDispose]: async () => node.stop()
    }
  } catch (error: unknown) {
    await node.stop()
    throw error
  }
}

async function prove(
  connection: Connection,
  protocol: string,
  presentation: Uint8Array,
  signal: AbortSignal
): Promise<void> {
  const stream = await connection.newStream(protocol, { signal })
  const party = {
    presentation,
    admit: () => true,
    refusalReason: () => new Uint8Array(),
    onRefused: () => {}
  }
  const outcome = await initiateExchange(stream, party, signal)
  if (outcome !== 'member') throw new Error(`the rogue is ${outcome}`)
}

/** Returns how many packets were sent before the host accepted no more. */
async function gossip(connection: Connection, packets: Iterable<Rpc> | AsyncIterable<Rpc>): Promise<number> {
  const stream = await connection.newStream('/meshsub/1.2.0')
  let sent = 0
  try {
    for await (const packet of packets) {
      const bytes: Uint8ArrayList | Uint8Array = encode.single(RPC.encode(packet))
      if (!stream.send(bytes)) await whenSent(stream)
      sent++
    }
    await stream.close()
  } catch {
    // The host may close the stream.
  }
  return sent
}

/**
 * Waits until all data was sent. `onDrain` resolves as soon as a part of the window is free, and packets would pile
 * up.
 */
async function whenSent(stream: Stream): Promise<void> {
  if (stream.writeBufferLength === 0) return
  const { promise, resolve } = Promise.withResolvers<void>()
  for (const end of ['idle', 'close'] as const) stream.addEventListener(end, () => resolve(), { once: true })
  await promise
}

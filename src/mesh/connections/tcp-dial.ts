/** Opens TCP connections to other daemons: directly, or through a proxy where that is slow or fails. */
import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { tcp } from '@libp2p/tcp'
import type { Multiaddr } from '@multiformats/multiaddr'
import { errorData } from '#core/base/errors.ts'
import { socketSilenceMs } from '../bounds.ts'
import type { MeshOptions, OpenSocket } from '../contract.ts'
import { firstSuccess } from './first-success.ts'

/** Time for a direct connection before the proxy is asked, too. */
const directHeadStartMs = 500
const socketOptions = { noDelay: true, keepAlive: true } as const

export type Dialers = Pick<MeshOptions, 'proxyTo' | 'directTo'>
type Connect = (address: Multiaddr, options: { readonly signal: AbortSignal }) => Promise<Socket>

/** Returns libp2p's TCP transport, which opens the connections that have a dialer with {@link openTcp}. */
export function tcpTransport(dialers: Dialers): ReturnType<typeof tcp> {
  return (components) => {
    const transport = tcp({
      dialOpts: socketOptions,
      listenOpts: socketOptions,
      inboundSocketInactivityTimeout: socketSilenceMs,
      outboundSocketInactivityTimeout: socketSilenceMs
    })(components)
    // libp2p has no option for the function that opens a socket.
    const inner = transport as unknown as { _connect: Connect }
    const connectDirectly = inner['_connect'].bind(inner)
    inner['_connect'] = (address, options) =>
      [dialers.proxyTo, dialers.directTo].every((dialer) => dialer?.(...endpointOf(address)) == null)
        ? connectDirectly(address, options)
        : openTcp(address, dialers, options.signal)
    return transport
  }
}

/** Returns an open connection, which a later abort of the signal does not close. Throws Error with the reason. */
export async function openTcp(address: Multiaddr, dialers: Dialers, signal: AbortSignal): Promise<Socket> {
  const [host, port] = endpointOf(address)
  const plain: OpenSocket = async (closing) => {
    const socket = connect({ host, port, signal: closing })
    socket.on('error', () => undefined)
    await once(socket, 'connect')
    return socket
  }
  const direct = dialers.directTo?.(host, port) ?? plain
  const proxied = dialers.proxyTo?.(host, port) ?? null
  let hasWinner = false
  const attempt = async (open: OpenSocket, ended: AbortSignal): Promise<Socket> => {
    const closing = new AbortController()
    const close = (): void => closing.abort(ended.reason)
    ended.addEventListener('abort', close)
    const socket = await open(closing.signal)
    if (!hasWinner) ended.removeEventListener('abort', close)
    hasWinner = true
    return socket.setNoDelay(true).setKeepAlive(true)
  }
  try {
    return await firstSuccess(
      proxied === null ? [direct] : [direct, proxied],
      attempt,
      directHeadStartMs,
      signal
    )
  } catch (error: unknown) {
    const reasons = (error as AggregateError).errors.map((one) => errorData(one).message)
    throw new Error(reasons.join(', and '), { cause: error })
  }
}

function endpointOf(address: Multiaddr): [host: string, port: number] {
  const components = address.getComponents()
  const host = components.find(({ name }) => /^(ip4|ip6|dns[46]?)$/.test(name))?.value ?? ''
  return [host, Number(components.find(({ name }) => name === 'tcp')?.value)]
}

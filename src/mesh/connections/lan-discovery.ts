/**
 * Finds members on the LAN by mDNS, with the records of libp2p's specification. Every member there answers each query,
 * and all receive the answers. So one query serves all hosts (RFC 6762, 7.3), and a quiet host rarely sends one.
 */
import { isPrivate } from '@libp2p/utils'
import { multiaddr } from '@multiformats/multiaddr'
import type { Answer } from 'dns-packet'
import multicastDns, { type MulticastDNS, type ResponsePacket } from 'multicast-dns'
import { isHostId } from '#core/admission/host-id.ts'
import type { HostId } from '#core/base/ids.ts'
import { peerOfAddress, withoutPeer } from '../addresses.ts'
import type { MeshOptions } from '../contract.ts'

const group = '224.0.0.251'
const queryEveryMs = 10_000
/** Each host shortens that interval by a random part of this, so that one of them is first. */
const queryJitterMs = 3_000
const quietQueryEveryMs = 3600_000
const ttlSeconds = 120
const addressKey = 'dnsaddr='
/** Maximum length of a string in a TXT record (RFC 6763, 6.1). */
const maxTextLength = 255

interface Options extends Pick<MeshOptions, 'meshId' | 'log'> {
  readonly self: HostId
  /** Returns the addresses of this host, each with its id. */
  readonly addresses: () => readonly string[]
  readonly isQuiet: () => boolean
  readonly onPeer: (peer: HostId, addresses: readonly string[]) => void
}

function serviceOf(meshId: string): string {
  return `_violin-${meshId.slice(0, 16)}._udp.local`
}

/** Asks for members and answers their queries, until `closing` aborts. */
export function discoverOnLan(options: Options, closing: AbortSignal): void {
  const { meshId, self, log } = options
  const service = serviceOf(meshId)
  // Of all sockets on the wildcard address only one gets a unicast query, and that must be avahi's.
  const socket = multicastDns({ bind: group })
  const logFailure = ({ message }: Error): void => log('mDNS failed', { reason: message })
  socket.on('error', logFailure).on('warning', logFailure)
  socket.on('query', ({ questions = [] }) => {
    if (questions[0]?.name === service) socket.respond(answersOf(service, self, options.addresses()))
  })
  socket.on('response', (response) => {
    const peer = announcedPeer(service, response)
    if (peer !== null && peer.id !== self) options.onPeer(peer.id, peer.addresses)
  })
  closing.addEventListener('abort', () => socket.destroy())
  queryOften(socket, meshId, options.isQuiet, closing)
}

/** Announces no public address. */
function answersOf(service: string, self: HostId, addresses: readonly string[]): Answer[] {
  const instance = `${self}.${service}`
  const texts = addresses
    .filter((address) => isPrivate(multiaddr(address)))
    .map((address) => `${addressKey}${address}`)
    .filter((text) => text.length <= maxTextLength)
  return [
    { name: service, type: 'PTR', ttl: ttlSeconds, data: instance },
    ...texts.map((data) => ({ name: instance, type: 'TXT', ttl: ttlSeconds, data }) as const)
  ]
}

/** Returns null if a response is for another service, or is malformed. */
function announcedPeer(
  service: string,
  { answers = [] }: ResponsePacket
): { readonly id: HostId; readonly addresses: readonly string[] } | null {
  if (!answers.some(({ type, name }) => type === 'PTR' && name === service)) return null
  const addresses = answers
    .flatMap((answer) => (answer.type === 'TXT' ? [answer.data].flat().map(String) : []))
    .filter((text) => text.startsWith(addressKey))
    .map((text) => text.slice(addressKey.length))
  const id = peerOfAddress(addresses[0] ?? '')
  if (id === null || !isHostId(id)) return null
  try {
    return { id, addresses: addresses.map((address) => withoutPeer(multiaddr(address))) }
  } catch {
    return null
  }
}

/** Sends a query now and every hour, and further ones while this host is not quiet, until `closing` aborts. */
export function queryOften(
  socket: Pick<MulticastDNS, 'on' | 'query'>,
  meshId: string,
  isQuiet: () => boolean,
  closing: AbortSignal
): void {
  const name = serviceOf(meshId)
  const query = (): void => socket.query({ questions: [{ name, type: 'PTR' }] })
  const hourly = setInterval(query, quietQueryEveryMs)
  let timer: NodeJS.Timeout | undefined
  const postpone = (): void => {
    clearTimeout(timer)
    if (!closing.aborted) timer = setTimeout(queryAgain, queryEveryMs - Math.random() * queryJitterMs)
  }
  const queryAgain = (): void => {
    postpone()
    if (!isQuiet()) query()
  }
  socket.on('query', ({ questions = [] }) => {
    if (questions[0]?.name === name) postpone()
  })
  closing.addEventListener('abort', () => {
    clearInterval(hourly)
    clearTimeout(timer)
  })
  postpone()
  query()
}

/**
 * Asks a router to forward a port by the Port Control Protocol (RFC 6887), the successor of NAT-PMP. No library for it is
 * maintained.
 */
import { formatIpv4, parseIpv4 } from '#core/ip/ipv4.ts'
import type { Grant, Port } from './port-mappings.ts'
import { askRouter } from './router-request.ts'

const version = 2
const mapOpcode = 1
/** A response has the opcode of its request and this bit. */
const responseBit = 0x80
const protocolNumbers = { tcp: 6, udp: 17 } as const
const messageBytes = 60

export interface PcpRequest extends Port {
  /** Addresses of the router and of this host in its network. */
  readonly gateway: string
  readonly local: string
  /** 12 bytes, the same in each request: the router lets nobody else change the mapping. */
  readonly nonce: Uint8Array
  readonly lifetimeSeconds: number
}

/** Returns what the router granted. Throws if it refuses, or does not answer before the signal. */
export async function mapByPcp(request: PcpRequest, signal: AbortSignal): Promise<Grant> {
  const message = encodeRequest(request)
  const answer = await askRouter(request.gateway, message, (one) => isAnswerTo(one, message), signal)
  if (answer[0] !== version || answer[3] !== 0)
    throw new Error(`the router refused by PCP with the result ${answer[3]}`)
  return {
    outside: { ip: formatIpv4(answer.readUInt32BE(56)), port: answer.readUInt16BE(42) },
    lifetimeSeconds: answer.readUInt32BE(4)
  }
}

function encodeRequest({ protocol, port, local, nonce, lifetimeSeconds }: PcpRequest): Buffer {
  const message = Buffer.alloc(messageBytes)
  message[0] = version
  message[1] = mapOpcode
  message.writeUInt32BE(lifetimeSeconds, 4)
  writeMapped(message, 8, local)
  message.set(nonce, 24)
  message[36] = protocolNumbers[protocol]
  message.writeUInt16BE(port, 40)
  // The outside port and address that this host would like.
  message.writeUInt16BE(port, 42)
  writeMapped(message, 44, '0.0.0.0')
  return message
}

/** Writes an IPv4 address as an IPv6 address. */
function writeMapped(message: Buffer, at: number, ip: string): void {
  message.writeUInt16BE(0xffff, at + 10)
  message.writeUInt32BE(parseIpv4(ip) ?? 0, at + 12)
}

/** Returns whether a message answers the request; a router without PCP answers with its own version only. */
function isAnswerTo(answer: Buffer, request: Buffer): boolean {
  if (answer[0] !== version) return answer.length >= 4
  const [sent, received] = [request, answer].map((message) => message.subarray(24, 42))
  return (
    answer.length >= messageBytes &&
    answer[1] === (responseBit | mapOpcode) &&
    sent?.equals(received ?? Buffer.alloc(0)) === true
  )
}

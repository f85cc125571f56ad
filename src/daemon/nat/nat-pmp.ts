/** Asks a router to forward a port by NAT-PMP (RFC 6886). The library for UPnP can, too, but hides the granted lifetime. */
import { formatIpv4 } from '#core/ip/ipv4.ts'
import type { Grant, Port } from './port-mappings.ts'
import { askRouter } from './router-request.ts'

const opcodes = { address: 0, udp: 1, tcp: 2 } as const
/** A response has the opcode of its request and this bit. */
const responseBit = 0x80

/** Returns what the router granted. Throws if it refuses, or does not answer before the signal. */
export async function mapByNatPmp(
  {
    gateway,
    protocol,
    port,
    lifetimeSeconds
  }: Port & { readonly gateway: string; readonly lifetimeSeconds: number },
  signal: AbortSignal
): Promise<Grant> {
  const ask = async (message: Buffer, answerBytes: number): Promise<Buffer> => {
    const isAnswer = (answer: Buffer): boolean =>
      answer.length >= 4 && answer[1] === responseBit + message.readUInt8(1)
    const answer = await askRouter(gateway, message, isAnswer, signal)
    const result = answer.readUInt16BE(2)
    if (answer[0] !== 0 || result !== 0 || answer.length < answerBytes)
      throw new Error(`the router refused by NAT-PMP with the result ${result}`)
    return answer
  }
  const address = await ask(Buffer.of(0, opcodes.address), 12)
  const request = Buffer.alloc(12)
  request[1] = opcodes[protocol]
  request.writeUInt16BE(port, 4)
  // The outside port that this host would like.
  request.writeUInt16BE(port, 6)
  request.writeUInt32BE(lifetimeSeconds, 8)
  const mapping = await ask(request, 16)
  return {
    outside: { ip: formatIpv4(address.readUInt32BE(8)), port: mapping.readUInt16BE(10) },
    lifetimeSeconds: mapping.readUInt32BE(12)
  }
}

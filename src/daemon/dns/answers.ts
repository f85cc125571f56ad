/** Answers DNS messages (RFC 1035, with EDNS of RFC 6891) from a zone, and passes other questions to a forwarder. */
import * as dns from 'dns-packet'
import { type Lookup, lookUp, ownerEntry, type Zone } from '#core/doors/zone.ts'

/** Time for which resolvers keep an answer, also a negative one. Short, because members join and change their names. */
const ttlSeconds = 10
/** Size of a UDP message without EDNS, and the largest one that needs no fragments (DNS flag day 2020). */
const udpBytes = { plain: 512, extended: 1_232 } as const

const headerBytes = 12
const responseFlag = 0x8000
const opcodeBits = 0x7800
const codes = {
  ok: 0,
  malformed: 1,
  failed: 2,
  noName: 3,
  unsupported: 4,
  refused: 5,
  badVersion: 16
} as const

export type Transport = 'udp' | 'tcp'
/** Returns the response of another server to a query; null: there is none. Never rejects. */
export type Forward = (query: Buffer, transport: Transport) => Promise<Buffer | null>

export interface Sources {
  readonly zone: Zone
  /** Null: questions outside the zone are refused. */
  readonly forward: Forward | null
  /** Returns the way to the name servers that an owner has chosen for a domain; absent: such questions are refused. */
  readonly forwardTo?: (servers: readonly string[]) => Forward
  /** The zones of further networks, for a client that belongs to this host. */
  readonly further?: readonly Zone[]
}

interface Query {
  readonly message: Buffer
  readonly question: dns.Question | null
  /** The question as received. Encoding it again would change labels that contain dots or are not UTF-8. */
  readonly questionBytes: Buffer
  readonly edns: dns.OptAnswer | null
}

type Content = Pick<dns.Packet, 'flags' | 'answers' | 'authorities'>

/** Returns the response to a message; null: it is no query, and gets none. */
export async function respond(
  message: Buffer,
  transport: Transport,
  sources: Sources
): Promise<Buffer | null> {
  if (message.length < headerBytes || isResponse(message)) return null
  const query = readQuery(message)
  const { question, edns } = query
  const { zone, forward } = sourcesOfName(sources, question?.name.toLowerCase() ?? '')
  const reply = (code: number, { flags = 0, ...content }: Content = {}): Buffer =>
    encodeResponse(query, code, {
      ...content,
      flags: flags | (forward === null ? 0 : dns.RECURSION_AVAILABLE)
    })
  if ((message.readUInt16BE(2) & opcodeBits) !== 0) return reply(codes.unsupported)
  if (question === null) return reply(codes.malformed)
  if (edns !== null && edns.ednsVersion !== 0) return reply(codes.badVersion)
  if (question.class !== 'IN' || question.type === 'AXFR' || question.type === 'IXFR')
    return reply(codes.refused)
  const found = lookUp(zone, question.name, question.type)
  if (found === null && forward === null) return reply(codes.refused)
  const response =
    found === null
      ? ((await forward?.(message, transport)) ?? reply(codes.failed))
      : reply(found.exists ? codes.ok : codes.noName, contentOf(question, found, zone))
  const maxBytes = Math.max(udpBytes.plain, Math.min(edns?.udpPayloadSize ?? 0, udpBytes.extended))
  const fits = transport === 'tcp' || response.length <= maxBytes
  return fits ? response : reply(codes.ok, { flags: dns.TRUNCATED_RESPONSE })
}

function sourcesOfName({ zone: first, further = [], forward, forwardTo }: Sources, name: string): Sources {
  const hasName = (one: Zone): boolean =>
    ownerEntry(one.owner, name) !== null || lookUp(one, name, 'A')?.exists === true
  const zone = further.length === 0 ? first : ([first, ...further].find(hasName) ?? first)
  const entry = ownerEntry(zone.owner, name)
  return { zone, forward: entry?.kind === 'servers' ? (forwardTo?.(entry.addresses) ?? null) : forward }
}

/** Returns whether a response reports a failure of its server, after which the C library asks the next one. */
export function isServerFailure(response: Buffer): boolean {
  const code = response.readUInt16BE(2) & 0xf
  return code === codes.failed || code === codes.unsupported || code === codes.refused
}

/** Returns whether a message is the response to a query: it has its id, and its question unless it has none. */
export function isResponseTo(query: Buffer, message: Buffer): boolean {
  if (message.length < headerBytes || !isResponse(message)) return false
  if (message.readUInt16BE(0) !== query.readUInt16BE(0)) return false
  const textOf = (one: Buffer): string => questionBytesOf(one).toString('latin1').toLowerCase()
  return message.readUInt16BE(4) === 0 || textOf(message) === textOf(query)
}

function isResponse(message: Buffer): boolean {
  return (message.readUInt16BE(2) & responseFlag) !== 0
}

/** Reads a query. It has no question if it is malformed. */
function readQuery(message: Buffer): Query {
  const malformed = { message, question: null, questionBytes: Buffer.alloc(0), edns: null }
  const questionBytes = questionBytesOf(message)
  // A query has one question, and at most EDNS and a signature. This also limits the work of the decoder.
  const records = message.readUInt16BE(6) + message.readUInt16BE(8) + message.readUInt16BE(10)
  if (message.readUInt16BE(4) !== 1 || records > 2 || questionBytes.length === 0) return malformed
  try {
    const { questions = [], additionals = [] } = dns.decode(message)
    const [edns = null, second] = additionals.filter((record) => record.type === 'OPT')
    return second === undefined ? { message, question: questions[0] ?? null, questionBytes, edns } : malformed
  } catch {
    return malformed
  }
}

/** Returns the name, type and class of the first question; empty: it is cut off or compressed. */
function questionBytesOf(message: Buffer): Buffer {
  let at = headerBytes
  for (let length = message[at] ?? 0; length > 0 && length < 64; length = message[at] ?? 0) at += length + 1
  const end = at + 5
  return message.subarray(headerBytes, message[at] === 0 && end <= message.length ? end : headerBytes)
}

function contentOf({ name, type }: dns.Question, { records, apex }: Lookup, { domain }: Zone): Content {
  const ttl = ttlSeconds
  const times = { refresh: ttl, retry: ttl, expire: ttl, minimum: ttl }
  const soa: dns.Answer = {
    type: 'SOA',
    name: apex,
    ttl,
    data: { mname: domain, rname: `hostmaster.${domain}`, serial: 1, ...times }
  }
  const isForSoa = type === 'SOA' && name.toLowerCase() === apex
  const answers = isForSoa ? [soa] : records.map((record) => ({ ...record, name, ttl }))
  return { flags: dns.AUTHORITATIVE_ANSWER, answers, authorities: answers.length === 0 ? [soa] : [] }
}

function encodeResponse({ message, questionBytes, edns }: Query, code: number, content: Content): Buffer {
  const copied = message.readUInt16BE(2) & (opcodeBits | dns.RECURSION_DESIRED | dns.CHECKING_DISABLED)
  const ownEdns = (asked: dns.OptAnswer): dns.OptAnswer => ({
    ...asked,
    name: '.',
    udpPayloadSize: udpBytes.extended,
    extendedRcode: code >> 4,
    ednsVersion: 0,
    flags: asked.flags & dns.DNSSEC_OK,
    options: []
  })
  const encoded = dns.encode({
    ...content,
    type: 'response',
    id: message.readUInt16BE(0),
    flags: (content.flags ?? 0) | copied | (code & 0xf),
    additionals: edns === null ? [] : [ownEdns(edns)]
  })
  encoded.writeUInt16BE(questionBytes.length === 0 ? 0 : 1, 4)
  // The encoder compresses no names, so the records can move.
  return Buffer.concat([encoded.subarray(0, headerBytes), questionBytes, encoded.subarray(headerBytes)])
}

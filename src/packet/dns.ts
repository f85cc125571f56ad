/** Reads DNS messages (RFC 1035): the first question and the first answers. */
import { type Bytes, joined, type Layer, type Layout, MalformedPacketError, type Names } from './layer.ts'

const types: Names = {
  1: 'A',
  2: 'NS',
  5: 'CNAME',
  6: 'SOA',
  12: 'PTR',
  15: 'MX',
  16: 'TXT',
  28: 'AAAA',
  33: 'SRV',
  65: 'HTTPS',
  252: 'AXFR',
  255: 'ANY'
}
const errors: Names = { 1: 'FORMERR', 2: 'SERVFAIL', 3: 'NXDOMAIN', 4: 'NOTIMP', 5: 'REFUSED' }
const operations: Names = { 0: 'query', 4: 'notify', 5: 'update' }
const header: Layout = {
  ID: 16,
  Response: 1,
  Operation: [4, operations],
  Authoritative: 1,
  Truncated: 1,
  'Recursion desired': 1,
  'Recursion available': 1,
  Reserved: 1,
  Authenticated: 1,
  'Checking disabled': 1,
  'Response code': [4, errors],
  Questions: 16,
  Answers: 16,
  'Authority records': 16,
  'Additional records': 16
}
/** Most labels and pointers of a name; pointers can form a loop. The reverse name of an IPv6 address has 34 labels. */
const maxNameSteps = 48

export function readDns(bytes: Bytes): Layer {
  bytes.fields(header)
  const { maxItems } = bytes
  const flags = bytes.u16(2)
  const questions = bytes.u16(4)
  const answers = bytes.u16(6)
  const kind = flags >> 15 === 1 ? 'response' : (operations[(flags >> 11) & 0xf] ?? 'request')
  const code = flags & 0xf
  const parts: string[] = []
  let question = ''
  let at = 12
  for (let count = 0; count < Math.min(questions, maxItems); count++) {
    const { name, end } = readName(bytes, at)
    bytes.field('Question', name, at, end - at)
    bytes.fields({ Type: [16, types], Class: [16, { 1: 'IN' }] }, end)
    if (count === 0) question = ` ${typeOf(bytes.u16(end))} ${name}`
    at = end + 4
  }
  const listed = questions > maxItems ? 0 : Math.min(answers, maxItems)
  const readRecord = (section: string): string => {
    const { name, end } = readName(bytes, at)
    bytes.field(section, name, at, end - at)
    bytes.fields({ Type: [16, types], Class: [16, { 1: 'IN' }], TTL: 32, Length: 16 }, end)
    at = end + 10 + bytes.u16(end + 8)
    return bytes.field('Value', describeRecord(bytes, bytes.u16(end), end + 10), end + 10, at - end - 10)
  }
  for (let count = 0; count < listed; count++) parts.push(readRecord('Answer'))
  bytes.whenOpened(() => {
    const others =
      Math.max(questions, answers) > maxItems ? 0 : Math.min(bytes.u16(8) + bytes.u16(10), maxItems)
    for (let count = 0; count < others; count++) readRecord(count < bytes.u16(8) ? 'Authority' : 'Additional')
  })
  const error = code !== 0 && (errors[code] ?? `error ${code}`)
  return { summary: joined(`${kind} ${bytes.u16(0)}${question}`, error, ...parts, answers > listed && '…') }
}

function typeOf(type: number): string {
  return types[type] ?? `TYPE${type}`
}

function describeRecord(bytes: Bytes, number: number, at: number): string {
  const type = typeOf(number)
  if (type === 'A') return `A ${bytes.ipv4(at)}`
  if (type === 'AAAA') return `AAAA ${bytes.ipv6(at)}`
  if (type === 'MX') return `MX ${readName(bytes, at + 2).name}`
  return ['NS', 'CNAME', 'PTR'].includes(type) ? `${type} ${readName(bytes, at).name}` : type
}

/** Returns a name, and the offset of the field after it. */
function readName(bytes: Bytes, start: number): { readonly name: string; readonly end: number } {
  const labels: string[] = []
  let end: number | null = null
  for (let at = start, step = 0; step < maxNameSteps; step++) {
    const length = bytes.u8(at)
    if (length === 0) return { name: labels.join('.') || '.', end: end ?? at + 1 }
    if (length >= 0xc0) {
      end ??= at + 2
      at = bytes.u16(at) & 0x3fff
    } else {
      labels.push(bytes.slice(at + 1, at + 1 + length).text())
      at += 1 + length
    }
  }
  throw new MalformedPacketError()
}

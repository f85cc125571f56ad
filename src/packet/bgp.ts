/** Reads the BGP messages (RFC 4271) of a TCP segment that begins with one. */
import {
  type Bytes,
  joined,
  type Layer,
  type Layout,
  listItems,
  MalformedPacketError,
  type Names
} from './layer.ts'

const headerBytes = 19
const errors: Names = {
  1: 'header error',
  2: 'OPEN error',
  3: 'UPDATE error',
  4: 'hold timer expired',
  5: 'state machine error',
  6: 'cease'
}
const types: Names = { 1: 'OPEN', 2: 'UPDATE', 3: 'NOTIFICATION', 4: 'KEEPALIVE', 5: 'ROUTE-REFRESH' }
const bodies: Readonly<Record<number, Layout>> = {
  1: { Version: 8, AS: 16, 'Hold time': 16, Identifier: [32, 'ipv4'], 'Length of parameters': 8 },
  2: { 'Length of withdrawals': 16 },
  3: { Error: [8, errors], Subcode: 8 }
}
const attributeValues: Readonly<Record<number, Layout>> = {
  1: { Origin: [8, { 0: 'IGP', 1: 'EGP', 2: 'incomplete' }] },
  3: { 'Next hop': [32, 'ipv4'] },
  4: { MED: 32 },
  5: { 'Local preference': 32 },
  14: { AFI: 16, SAFI: 8 },
  15: { AFI: 16, SAFI: 8 }
}
/** `reach` and `unreach` contain the routes of other address families (RFC 4760). */
const attribute = { asPath: 2, reach: 14, unreach: 15 } as const
const maxAttributes = 16

export function startsBgpMessage(bytes: Bytes): boolean {
  return bytes.length >= headerBytes && [0, 4, 8, 12].every((at) => bytes.u32(at) === 0xffffffff)
}

export function readBgp(bytes: Bytes): Layer {
  const texts: string[] = []
  // A message has a longer text than other items.
  const maxMessages = bytes.maxItems / 2
  let rest = bytes
  while (texts.length < maxMessages && startsBgpMessage(rest) && rest.u16(16) <= rest.length) {
    rest.field('Marker', 'all ones', 0, 16)
    rest.fields({ Length: 16, Type: [8, types] }, 16)
    texts.push(describeMessage(rest.u8(18), rest.slice(headerBytes, rest.u16(16))))
    rest = rest.slice(rest.u16(16))
  }
  if (rest.length > 0) texts.push(texts.length === 0 ? 'start of a long message' : '…')
  return { summary: texts.join('; ') }
}

function describeMessage(type: number, body: Bytes): string {
  body.fields(bodies[type] ?? {})
  if (type === 1) return `OPEN AS ${readAs(body)}, hold time ${body.u16(3)} s, id ${body.ipv4(5)}`
  if (type === 2) return `UPDATE ${describeUpdate(body)}`
  if (type === 3) return `NOTIFICATION ${errors[body.u8(0)] ?? `error ${body.u8(0)}`}, subcode ${body.u8(1)}`
  return types[type] ?? `type ${type}`
}

/** Stands for an AS above 65,535, which a capability contains (RFC 6793). */
const transitionAs = 23_456
const maxCapabilitySteps = 32

function readAs(open: Bytes): number {
  const as = open.u16(1)
  // Steps into each parameter of capabilities (2), and over everything else.
  let parameterEnd = 10
  for (let at = 10, step = 0; as === transitionAs && at < open.length && step < maxCapabilitySteps; step++) {
    const code = open.u8(at)
    const end = at + 2 + open.u8(at + 1)
    const isParameter = at >= parameterEnd
    if (!isParameter && code === 65) return open.u32(at + 2)
    if (isParameter) parameterEnd = end
    at = isParameter && code === 2 ? at + 2 : end
  }
  return as
}

function describeUpdate(body: Bytes): string {
  const attributesAt = 4 + body.u16(0)
  const routesAt = attributesAt + body.u16(attributesAt - 2)
  const attributes = body.slice(attributesAt, routesAt)
  body.fields({ 'Length of attributes': 16 }, attributesAt - 2)
  let withdrawn = listPrefixes(body.slice(2, attributesAt - 2), 1)
  let announced = listPrefixes(body.slice(routesAt), 1)
  for (let at = 0, count = 0; at < attributes.length && count < maxAttributes; count++) {
    const isLong = (attributes.u8(at) & 0x10) !== 0
    const type = attributes.u8(at + 1)
    const start = at + (isLong ? 4 : 3)
    attributes.field('Attribute', String(type), at, start - at)
    at = start + (isLong ? attributes.u16(at + 2) : attributes.u8(at + 2))
    const value = attributes.slice(start, at)
    value.fields(attributeValues[type] ?? {})
    if (type === attribute.asPath) value.whenOpened(() => listAsPath(value))
    if (type === attribute.reach) announced ||= listFamily(value, 5 + value.u8(3))
    if (type === attribute.unreach) withdrawn ||= listFamily(value, 3)
  }
  const text = joined(announced && `announces ${announced}`, withdrawn && `withdraws ${withdrawn}`)
  return text === '' ? 'end of RIB' : text
}

/** Only the OPEN messages say whether an AS has two bytes or four, so the lengths of the segments decide. */
function listAsPath(path: Bytes): void {
  let end = 0
  while (end + 1 < path.length) end += 2 + 4 * path.u8(end + 1)
  const size = end === path.length ? 4 : 2
  listItems(path, 'AS path', (at) => {
    const numbers = Array.from({ length: path.u8(at + 1) }, (_, place) =>
      path[size === 4 ? 'u32' : 'u16'](at + 2 + place * size)
    )
    return [path.u8(at) === 1 ? `{${numbers.join(' ')}}` : numbers.join(' '), 2 + numbers.length * size]
  })
}

function listFamily(value: Bytes, routesAt: number): string {
  const afi = value.u16(0)
  const safi = value.u8(2)
  const routes = value.slice(routesAt)
  if ((afi === 1 || afi === 2) && safi === 1) return listPrefixes(routes, afi)
  if (routes.length === 0) return ''
  return afi === 25 && safi === 70 ? 'EVPN routes' : `routes of AFI ${afi}, SAFI ${safi}`
}

function listPrefixes(bytes: Bytes, afi: 1 | 2): string {
  return listItems(bytes, 'Prefix', (at) => {
    const bits = bytes.u8(at)
    const length = 1 + Math.ceil(bits / 8)
    if (bits > (afi === 1 ? 32 : 128) || at + length > bytes.length) throw new MalformedPacketError()
    const address = bytes.slice(at + 1, at + length).padded(16)
    return [`${afi === 1 ? address.ipv4(0) : address.ipv6(0)}/${bits}`, length]
  })
}

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { sectionBlock, statisticsBlock } from '#frame/pcapng.ts'
import { decodeHeaders, decodePacket, protocolNames } from '#packet/decode.ts'
import { filterOf } from '#packet/filter.ts'
import { maxListedPackets, PacketList } from '#packet/list.ts'
import { assertCovered, blockOf, frameWith, samples } from './frames.ts'

test('each sample frame has its line, and the samples cover every protocol', () => {
  const seen = new Set<string>()
  for (const { line, frame } of samples) {
    const { source, destination, protocol, summary, protocols } = decodePacket(frame)
    assert.equal([source, destination, protocol, summary].join(' | '), line)
    for (const name of protocols) seen.add(name)
  }
  assert.deepEqual(
    protocolNames.filter((name) => !seen.has(name)),
    []
  )
})

test('a truncated frame keeps the addresses of its complete headers', () => {
  const { source, protocol, summary } = decodePacket(frameWith('query').subarray(0, 56))
  assert.deepEqual([source, protocol, summary], ['10.0.0.1', 'DNS', 'malformed or truncated'])
  for (const { frame } of samples)
    for (let length = 0; length < frame.length; length++) decodePacket(frame.subarray(0, length))
})

test('an opened frame has its headers, and each field its bytes', () => {
  const frame = frameWith('query')
  const lines = decodeHeaders(frame).flatMap((header) =>
    header.fields.map(
      ({ name, value, start, end }) => `${header.name} ${name} ${value} ${frame.toString('hex', start, end)}`
    )
  )
  for (const line of [
    'Ethernet Type 0x0800 (IPv4) 0800',
    'IPv4 Header length 5 (20 bytes) 45',
    'IPv4 Source 10.0.0.1 0a000001',
    'UDP Destination port 53 0035',
    'DNS Question web.lab 03776562036c616200'
  ])
    assert.ok(lines.includes(line), line)
})

test('an opened frame that is truncated keeps its complete fields', () => {
  const last = decodeHeaders(frameWith('query').subarray(0, 37)).at(-1)
  assert.deepEqual([last?.isMalformed, last?.fields.map(({ name }) => name)], [true, ['Source port', 'Data']])
  for (const { frame } of samples)
    for (let length = 0; length <= frame.length; length++) assertCovered(frame.subarray(0, length))
})

test('a DNS name that points to itself is malformed, and control characters of names are replaced', () => {
  const frame = frameWith('query')
  frame.write('\u001b[m', 55)
  assert.match(decodePacket(frame).summary, / A \?\[m\.lab$/)
  frame.writeUInt16BE(0xc00c, 54)
  assert.equal(decodePacket(frame).summary, 'malformed or truncated')
})

test('BGP withdrawals and notifications are named', () => {
  const summaryOf = (type: number, ...body: number[]): string => {
    const keepalive = frameWith('KEEPALIVE')
    const frame = Buffer.concat([keepalive.subarray(0, -3), Buffer.of(0, 19 + body.length, type, ...body)])
    frame.writeUInt16BE(frame.length - 14, 16)
    return decodePacket(frame).summary
  }
  assert.equal(summaryOf(2, 0, 3, 16, 10, 7, 0, 0), 'UPDATE withdraws 10.7.0.0/16')
  assert.equal(summaryOf(2, 0, 0, 0, 9, 0x80, 15, 6, 0, 2, 1, 16, 0xfd, 7), 'UPDATE withdraws fd07::/16')
  assert.equal(summaryOf(3, 6, 2), 'NOTIFICATION cease, subcode 2')
})

test('a filter selects by protocol, address, port and text', () => {
  const packets = ['who has', 'VXLAN', 'KEEPALIVE', 'query', 'no route'].map((text) =>
    decodePacket(frameWith(text))
  )
  const all = 'ARP ICMP BGP DNS ICMPv6'
  for (const [filter, expected] of [
    ['', all],
    ['not', all],
    ['icmp', 'ICMP'],
    ['icmp or', 'ICMP'],
    ['TCP', 'BGP'],
    ['arp or icmp6', 'ARP ICMPv6'],
    ['udp and not port 53', 'ICMP'],
    ['!ip', 'ARP ICMPv6'],
    ['src port 53', ''],
    ['dst port 53', 'DNS'],
    ['host 10.5.0.2', 'ICMP'],
    ['src host FD00:0::b451:a7ff:fe7f:e3f7', 'ICMPv6'],
    ['10.0.0.2 arp', 'ARP'],
    ['10.0.0.22', ''],
    ['web.lab', 'DNS'],
    ['(icmp or arp) and src 10.0.0.1', 'ARP ICMP'],
    ['!(icmp||arp)&&ip', 'BGP DNS'],
    ['arp or tcp and udp', 'ARP'],
    ['net 10.5.0.0/30', 'ICMP'],
    ['net 10.5.0.3/30', 'ICMP'],
    ['net 0.0.0.0/0', 'ARP ICMP BGP DNS'],
    ['src net fd00::/16', 'ICMPv6'],
    ['port 53 or 179', 'BGP DNS'],
    ['not not arp', 'ARP']
  ] as const) {
    const { matches, problem } = filterOf(filter)
    const found = packets.filter(matches).map(({ protocol }) => protocol)
    assert.deepEqual([found.join(' '), problem], [expected, null], filter)
  }
})

test('a filter that is not understood says why, and hides no packet', () => {
  const packet = decodePacket(frameWith('who has'))
  for (const [filter, expected] of [
    ['ip.addr==10.0.1.1', /"ip.addr==10.0.1.1" is not supported; write host 10.0.0.1/],
    ['tcp.port == 80', /"tcp.port" is not supported/],
    ['tcp[13] & 2 != 0', /not supported/],
    ['portrange 1-9', /not supported/],
    ['(icmp or arp', /"\(" has no/],
    ['icmp)', /"\)" has no/],
    ['icmp and ()', /a condition is missing/],
    ['port http', /"port" needs a value, as in port 53/],
    ['port 70000', /"port" needs a value/],
    ['net 10.0.1', /"net" needs a value/],
    ['src 10.0.0', /"src" needs a value/],
    ['('.repeat(100_000), /can have 200 words/]
  ] as const) {
    const { matches, problem } = filterOf(filter)
    assert.match(problem ?? '', expected)
    assert.ok(matches(packet))
  }
  assert.deepEqual(filterOf('tcp and htp').texts, ['htp'])
})

test('the list orders the batches of several hosts by time, and counts dropped frames', () => {
  const list = new PacketList()
  const atUs = 1_800_000_000_123_456
  list.add(sectionBlock('violin'))
  list.add(blockOf(frameWith(' is at '), atUs + 1))
  assert.equal(list.read().length, 1)
  list.add(blockOf(frameWith('who has'), atUs))
  list.add(statisticsBlock(0, { seconds: 1, nanoseconds: 0 }, { received: 5, dropped: 3 }))
  assert.deepEqual(
    list.read().map((packet) => [packet.number, packet.atUs, packet.length]),
    [
      [2, atUs, 42],
      [1, atUs + 1, 42]
    ]
  )
  assert.equal(list.dropped, 3)
})

test('the list keeps only the newest packets', () => {
  const list = new PacketList()
  const frame = frameWith('who has')
  for (const count of [10, 2.5 * maxListedPackets, 7]) {
    for (let step = 0; step < count; step++) list.add(blockOf(frame, list.count + 1))
    const packets = list.read()
    assert.equal(packets.length, Math.min(list.count, maxListedPackets))
    assert.equal(packets.at(-1)?.number, list.count)
    assert.ok(packets.every(({ number, atUs }) => number === atUs))
  }
})

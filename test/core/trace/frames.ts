/** Builds frames in hexadecimal. Lengths and checksums are 0, because the decoder reads neither. */
export const mark = 0xa7

const payload = `${'01'.repeat(16)}${mark.toString(16).repeat(40)}`
const address6 = (last: string): string => `fd00${'00'.repeat(13)}${last}`

const ethernet = (type: string, rest: string): string => `020000000002020000000001${type}${rest}`
const ipv4 = (protocol: string, rest: string, fragment: string = '0000', ttl: string = '3f'): string =>
  `450000000000${fragment}${ttl}${protocol}00000a0000010a000002${rest}`
const ipv6 = (next: string, rest: string): string =>
  `600000000000${next}3f${address6('01')}${address6('02')}${rest}`
const echo = (type: string): string => `${type}00000012340000${payload}`

const request4 = ipv4('01', echo('08'))
const request6 = ipv6('3a', echo('80'))
const tunnel = (protocol: string, rest: string): string =>
  ethernet('0800', ipv4(protocol, rest, '0000', '09'))
const arp = (operation: string, sender: string): string =>
  ethernet('0806', `000108000604${operation}020000000001${sender}0000000000000a000002`)

/** Frames with the fields that the decoder must return; null: it must ignore the frame. */
export const frames: Readonly<Record<string, readonly [frame: string, fields: object | null]>> = {
  'a request': [
    ethernet('0800', request4),
    {
      kind: 'request',
      source: '10.0.0.1',
      destination: '10.0.0.2',
      ttl: 63,
      sourceMac: '02:00:00:00:00:01',
      stamp: '01'.repeat(16)
    }
  ],
  'a reply in IPv6': [
    ethernet('86dd', ipv6('3a', echo('81'))),
    { kind: 'reply', source: 'fd00::1', destination: 'fd00::2', ttl: 63 }
  ],
  'a ping with another mark': [ethernet('0800', request4.replaceAll('a7', 'a8')), null],
  'a ping that ends inside the mark': [ethernet('0800', request4.slice(0, 2 * 59)), null],
  'TCP with the same bytes': [ethernet('0800', ipv4('06', echo('08'))), null],
  'a first fragment': [ethernet('0800', ipv4('01', echo('08'), '2000')), { isFragment: true }],
  'a later fragment': [ethernet('0800', ipv4('01', echo('08'), '00b9')), null],
  'a first fragment in IPv6': [
    ethernet('86dd', ipv6('2c', `3a00000100000000${echo('80')}`)),
    { isFragment: true }
  ],
  'a later fragment in IPv6': [ethernet('86dd', ipv6('2c', `3a0005a800000000${echo('80')}`)), null],
  'a VLAN': [ethernet('8100', `00070800${request4}`), { kind: 'request', tunnel: null }],
  MPLS: [ethernet('8847', `0001000900011108${request6}`), { ttl: 63, tunnel: { kind: 'MPLS', ttl: 9 } }],
  'IP in IP': [tunnel('29', request6), { source: 'fd00::1', tunnel: { kind: 'IP', ttl: 9 } }],
  'GRE with a key': [
    tunnel('2f', `2000080000000001${request4}`),
    { ttl: 63, tunnel: { kind: 'GRE', ttl: 9 } }
  ],
  VXLAN: [
    tunnel('11', `c00012b5000000000800000000000100${ethernet('0800', request4)}`),
    { tunnel: { kind: 'VXLAN', ttl: 9 } }
  ],
  'fragmentation needed': [
    ethernet('0800', ipv4('01', `0304000000000514${request4}`)),
    { problem: 'too-big', mtu: 1300, about: 'request' }
  ],
  'a prohibited packet': [
    ethernet('0800', ipv4('01', `030d000000000000${request4}`)),
    { problem: 'rejected' }
  ],
  'a redirect': [ethernet('0800', ipv4('01', `0501000000000000${request4}`)), null],
  'no route in IPv6': [ethernet('86dd', ipv6('3a', `0100000000000000${request6}`)), { problem: 'no-route' }],
  'too big in IPv6': [
    ethernet('86dd', ipv6('3a', `0200000000000500${request6}`)),
    { problem: 'too-big', mtu: 1280 }
  ],
  'an exceeded hop limit': [
    ethernet('86dd', ipv6('3a', `0300000000000000${request6}`)),
    { problem: 'ttl-exceeded' }
  ],
  'an ARP request': [arp('0001', '0a000001'), { kind: 'solicitation', address: '10.0.0.2' }],
  'an ARP reply': [arp('0002', '0a000001'), { kind: 'advertisement', address: '10.0.0.1' }],
  'an ARP announcement': [arp('0001', '0a000002'), null],
  'a neighbour solicitation': [
    ethernet('86dd', ipv6('3a', `8700000000000000${address6('09')}`)),
    { kind: 'solicitation', address: 'fd00::9' }
  ]
}

const tcp = (flags: string): string => `c0000050ffffffff0000000050${flags}000000000000`

/** The same for a probe with TCP. Its sequence number wraps around in the answer. */
export const handshakes: typeof frames = {
  'a SYN with ECN': [
    ethernet('0800', ipv4('06', tcp('c2'))),
    { kind: 'request', stamp: 'ffffffff', tcp: { port: 80, isReset: false } }
  ],
  'a SYN-ACK': [
    ethernet('86dd', ipv6('06', tcp('12'))),
    { kind: 'reply', stamp: 'ffffffff', tcp: { port: 49_152, isReset: false } }
  ],
  'a reset': [
    ethernet('0800', ipv4('06', tcp('14'))),
    { kind: 'reply', tcp: { port: 49_152, isReset: true } }
  ],
  'a rejected SYN': [
    ethernet('0800', ipv4('01', `0303000000000000${ipv4('06', tcp('02'))}`)),
    { problem: 'rejected', stamp: 'ffffffff' }
  ],
  'a segment with data': [ethernet('0800', ipv4('06', tcp('18'))), null],
  'a ping beside a probe with TCP': [ethernet('0800', request4), null]
}

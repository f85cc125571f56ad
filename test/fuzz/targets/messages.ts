/** The JSON messages between daemons: requests and their answers. */
import { ViolinError } from '#core/base/errors.ts'
import type { HostId } from '#core/base/ids.ts'
import '#daemon/daemon.ts'
import { decodeJson, encodeJson, jsonProtocols, maxJsonBytes } from '#daemon/local/wire.ts'
import type { Target } from '../target.ts'

const sender = '12D3KooWGoDm8BAexKgg8oVGn793ia6GfrvrRqvR3SwDdCsk4r54' as HostId
const id = 'ab'.repeat(32)
const endpoint = { ip: '192.0.2.1', port: 4790 }

const requestsAndAnswers: Target = {
  name: 'requests between daemons',
  enters: ['daemon/local/wire.ts decodeJson'],
  form: 'json',
  samples: [
    {},
    { position: [1, 2, 3, 4], heightMs: 1, error: 0.5, measurements: 3 },
    { host: id, redeemBy: 1 },
    { evidence: 'timely' },
    { violin: id, name: 'beta', addresses: ['10.84.3.2'] },
    { confirmed: { at: 1, signature: id + id } },
    { daemon: id },
    { hasClone: true },
    { refused: { 'ipv4/tcp_congestion_control': 'bbr' } },
    { entities: 1, load: 0.5, ownerFreeMiB: 64 },
    { violin: id, entities: [{ name: 'a', driver: 'uml', image: null, memoryMiB: 64, jetway: null }] },
    [{ name: 'a', reason: 'no memory' }],
    { open: 'ab'.repeat(16) },
    { seen: 'ab'.repeat(16), tcpPort: 4780 },
    { udp: endpoint, acceptsTcp: true },
    { index: 1, peer: 2, waits: true },
    { port: 4780, address: endpoint, ipv6: { ip: '2001:db8::1', port: 4790 } },
    { image: id, piece: null, from: 0 },
    { word: 'router' },
    [{ hash: id, name: 'router' }],
    { violin: id, own: 1, peer: 2, members: [sender] },
    { relays: [sender] },
    { violin: id, half: null },
    { networks: [{ id, name: 'home', subnet: '10.0.0.0/24', open: true }] },
    { violin: id, routes: ['192.168.1.0/24'] },
    { entity: 'a', version: 2 },
    { violin: id, put: null, take: 'a' },
    { version: 2 },
    { key: `id ${id}` },
    { pointer: 'AAAA' },
    { version: 1, state: 'running', expiresAt: '2030-01-01T00:00:00.000Z', hosts: [sender] },
    { violin: id, known: null, holdMs: 1 },
    { holds: 1, runs: null, digest: '', entities: [], switches: [] },
    [{ at: '2030-01-01T00:00:00.000Z', kind: 'started', text: 'a' }]
  ].map(encodeJson),
  maxBytes: maxJsonBytes + 16,
  weight: 1,
  decode(bytes) {
    let taken = false
    for (const { question, answer } of jsonProtocols.values())
      for (const schema of [question, answer])
        try {
          // An accepted value must be accepted again after encoding.
          decodeJson(encodeJson(decodeJson(bytes, schema, () => sender)), schema, () => sender)
          taken = true
        } catch (error: unknown) {
          if (!(error instanceof ViolinError) || error.code !== 'refused') throw error
        }
    return taken
  }
}

export const messages: readonly Target[] = [requestsAndAnswers]

/** The JSON messages between daemons: requests and their answers. */
import { ViolinError } from '#core/base/errors.ts'
import type { HostId } from '#core/base/ids.ts'
import { decodeJson, encodeJson, type JsonMessages, maxJsonBytes } from '#daemon/local/wire.ts'
import { coordinateMessages } from '#daemon/peers/coordinates.ts'
import { joinTimeMessages } from '#daemon/membership/join-confirmation.ts'
import { loadMessages } from '#daemon/peers/loads.ts'
import { reachabilityMessages } from '#daemon/nat/reachability.ts'
import { datagramRelayMessages } from '#daemon/relay/datagram-relay.ts'
import { handoffMessages } from '#daemon/runtime/handoff.ts'
import { imageMessages } from '#daemon/images/image-exchange.ts'
import { trunkPathMessages } from '#daemon/trunks/trunk-paths.ts'
import { trunkRelayMessages } from '#daemon/trunks/handshake-relay.ts'
import { trunkMessages } from '#daemon/trunks/trunks.ts'
import { networkMessages } from '#daemon/networks/network-admission.ts'
import { offerMessages } from '#daemon/networks/offers.ts'
import { pointerMessages } from '#daemon/status/pointers.ts'
import { sliceReportMessages } from '#daemon/status/slice-reports.ts'
import { keptMessages } from '#daemon/files/kept-handover.ts'
import { snapshotMessages } from '#daemon/files/snapshots.ts'
import { statusMessages } from '#daemon/status/statuses.ts'
import { eventMessages } from '#daemon/status/violin-events.ts'
import type { Target } from '../target.ts'

/** By protocol. */
export const jsonMessages: JsonMessages = {
  ...coordinateMessages,
  ...joinTimeMessages,
  ...loadMessages,
  ...reachabilityMessages,
  ...datagramRelayMessages,
  ...handoffMessages,
  ...imageMessages,
  ...trunkPathMessages,
  ...trunkRelayMessages,
  ...trunkMessages,
  ...networkMessages,
  ...offerMessages,
  ...pointerMessages,
  ...sliceReportMessages,
  ...statusMessages,
  ...keptMessages,
  ...snapshotMessages,
  ...eventMessages
}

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
    for (const { question, answer } of Object.values(jsonMessages))
      for (const schema of answer === null ? [question] : [question, answer])
        try {
          // An accepted value must be accepted again after encoding.
          decodeJson(encodeJson(decodeJson(bytes, schema, sender)), schema, sender)
          taken = true
        } catch (error: unknown) {
          if (!(error instanceof ViolinError) || error.code !== 'refused') throw error
        }
    return taken
  }
}

export const messages: readonly Target[] = [requestsAndAnswers]

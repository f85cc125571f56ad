/** Decoders of trunk datagrams, encrypted and plain: fragments of frames, control items, elections, probes. */
import assert from 'node:assert/strict'
import { type ElectionMessage, decodeMessage, encodeMessage } from '#core/election/message.ts'
import type { HostId, HostKey, Mac, ViolinId } from '#core/base/ids.ts'
import type { Tag } from '#core/election/types.ts'
import {
  decodeLoss,
  decodePort,
  decodeRekey,
  decodeTraffic,
  encodeLoss,
  encodePort,
  encodeRekey,
  encodeTraffic,
  probeBytes,
  readControlItems,
  writeControlItem,
  type ControlItem
} from '#frame/trunk/control.ts'
import { decodeSegment, encodeSegment, ReliableStream } from '#frame/trunk/reliable-stream.ts'
import { DatagramSplitter } from '#frame/trunk/datagram-stream.ts'
import { datagramHeaderBytes, datagramType, isDatagram, maxDatagramBytes } from '#frame/trunk/datagram.ts'
import { DropCounters } from '#frame/drops.ts'
import { ethernetHeaderBytes, formatMac, maxFrameBytes, parseMac } from '#frame/ethernet.ts'
import { checkOffload, FrameSplitter, hasOffload, maxUdpPackets, offloadHeaderBytes } from '#frame/offload.ts'
import { audience, audienceOf } from '#frame/listeners.ts'
import { Packer, dataHeaderBytes } from '#frame/trunk/packer.ts'
import {
  parseBlocks,
  blockType,
  parseFrame,
  parseStatistics,
  frameBlockBytes,
  interfaceBlock,
  blockInterface,
  writeFrameBlock,
  setBlockInterface,
  statisticsBlock
} from '#frame/pcapng.ts'
import { RepairDecoder, RepairEncoder } from '#frame/trunk/repair.ts'
import { ReplayWindow, replayWindow } from '#frame/trunk/replay-window.ts'
import { UdpCoalescer } from '#frame/udp-coalescer.ts'
import { FragmentPool } from '#frame/trunk/fragment-pool.ts'
import { Unpacker, assemblyBytes } from '#frame/trunk/unpacker.ts'
import { deriveTrunkSession, createKeyShare } from '#slice/trunks/keys.ts'
import { decodeKeys, encodeKeys, hostKeyBytes } from '#slice/forwarder/base/host-key.ts'
import { decodeTrainReport, encodeTrainReport, TrainReceiver } from '#frame/paths/path-rate.ts'
import { PathMtu } from '#frame/paths/path-mtu.ts'
import { readReplicatedFrame, trailerBytes, writeTrailer } from '#slice/forwarder/base/replicated-frame.ts'
import { UnderlayPaths } from '#frame/paths/underlay-paths.ts'
import { generateDhKey } from '#slice/forwarder/crypto/key-schedule.ts'
import { sealing } from '#slice/forwarder/crypto/datagram-cipher.ts'
import { phaseMs, TrunkSession } from '#slice/forwarder/crypto/trunk-session.ts'
import { allocate } from '#syscalls/libc.ts'
import { type Target, bytesOf, same, text } from '../target.ts'
import { ipv6Frames } from '../../frame/ipv6-frames.ts'
import { openDatagram } from '../../slice/forwarder/open-datagram.ts'
import { randomNonce } from '#slice/forwarder/crypto/nonce.ts'
import {
  decodeShortcutMessage,
  encodeShortcutMessage,
  type ShortcutMessage
} from '#core/shortcuts/message.ts'
import { decodeMemberMessage, encodeMemberMessage, type MemberMessage } from '#core/members/message.ts'
import { decodeWireMessage, encodeWireMessage, type WireMessage } from '#core/wires/message.ts'

const term = { counter: 7, host: '0011223344556677' as HostKey }
const header = { instanceId: 1, stamp: 2, echo: 3, highestCounter: 7, followedTerm: term }
const macs = ['02:00:00:00:00:01', '02:ff:00:00:00:02'] as Mac[]
const messages: readonly ElectionMessage[] = [
  { kind: 'probe', ...header },
  { kind: 'status', ...header, lostActive: true, acceptedTerm: term, rival: null, portsVersion: 4 },
  {
    kind: 'beat',
    ...header,
    followedTerm: null,
    state: 'active',
    counter: 7,
    tag: 9 as Tag,
    everyBeat: true,
    followers: 2,
    knownPortsVersion: 4,
    standby: term.host,
    successor: term,
    witnesses: [term.host, 'ffeeddccbbaa9988' as HostKey]
  },
  {
    kind: 'ports',
    ...header,
    version: 4,
    part: 0,
    parts: 2,
    ports: macs.map((mac, claim) => ({ mac, claim }))
  },
  { kind: 'close-ports', ...header, ports: macs.map((mac, claim) => ({ mac, claim, by: term.host })) },
  { kind: 'handoff', ...header, counter: 7 }
]

const election: Target = {
  name: 'election message',
  enters: ['core/election/message.ts decodeMessage'],
  form: 'bytes',
  samples: messages.map(encodeMessage),
  maxBytes: maxDatagramBytes,
  weight: 24,
  decode(bytes) {
    const message = decodeMessage(bytes)
    if (message === null) return false
    same(encodeMessage(message), bytes)
    return true
  }
}

const shortcuts: Target = {
  name: 'shortcut message',
  enters: ['core/shortcuts/message.ts decodeShortcutMessage'],
  form: 'bytes',
  samples: (
    [
      { kind: 'want', macs: ['02:00:00:00:00:01'] },
      { kind: 'grant', host: '0123456789abcdef', rttMs: 3, macs: ['02:00:00:00:00:02'] },
      { kind: 'hello', tag: 7, stamp: 1, echo: 0, digest: 9 }
    ] as unknown as ShortcutMessage[]
  ).map(encodeShortcutMessage),
  maxBytes: maxDatagramBytes,
  weight: 24,
  decode(bytes) {
    const message = decodeShortcutMessage(bytes)
    if (message !== null) same(encodeShortcutMessage(message), bytes)
    return message !== null
  }
}

const members: Target = {
  name: 'member message',
  enters: ['core/members/message.ts decodeMemberMessage'],
  form: 'bytes',
  samples: (
    [
      { kind: 'offer', tag: 7, digest: 9, isRequest: true },
      { kind: 'groups', groups: [0x01005e070707, 0x333300000001] },
      { kind: 'groups-ack', digest: 9 },
      { kind: 'stream', group: 0x01005e070707 },
      { kind: 'listeners', group: 0x01005e070707, hosts: ['0123456789abcdef'] }
    ] as unknown as MemberMessage[]
  ).map(encodeMemberMessage),
  maxBytes: maxDatagramBytes,
  weight: 24,
  decode(bytes) {
    const message = decodeMemberMessage(bytes)
    if (message !== null) same(encodeMemberMessage(message), bytes)
    return message !== null
  }
}

const port = { mac: '02:00:00:00:00:01', claim: 3 }
const wires: Target = {
  name: 'wire message',
  enters: ['core/wires/message.ts decodeWireMessage'],
  form: 'bytes',
  samples: (
    [
      { version: 1, acknowledged: null, wantsAnswer: true, tag: 7, ports: [], superseded: [] },
      {
        version: 2,
        acknowledged: 9,
        wantsAnswer: false,
        tag: 7,
        ports: [port],
        superseded: [{ ...port, by: term.host }]
      }
    ] as unknown as WireMessage[]
  ).map(encodeWireMessage),
  maxBytes: maxDatagramBytes,
  weight: 24,
  decode(bytes) {
    const message = decodeWireMessage(bytes)
    if (message !== null) same(encodeWireMessage(message), bytes)
    return message !== null
  }
}

const room = new Uint8Array(1 << 17)
const roomView = new DataView(room.buffer)

function itemBytes(items: readonly ControlItem[]): Uint8Array {
  const end = items.reduce((at, item) => writeControlItem(room, roomView, at, item), 0)
  return room.slice(0, end)
}

const segments: Target = {
  name: 'segments of streams in trunks',
  enters: ['frame/trunk/reliable-stream.ts decodeSegment'],
  form: 'bytes',
  samples: [0, 1, 2].map((kind) =>
    encodeSegment({ kind, stream: 7, number: 0, next: kind, payload: new Uint8Array(20) })
  ),
  maxBytes: maxDatagramBytes,
  weight: 5,
  decode(bytes) {
    const segment = decodeSegment(bytes)
    if (segment === null) return false
    assert.ok(Buffer.from(bytes).equals(encodeSegment(segment)))
    const stream = new ReliableStream(segment.stream, encodeSegment)
    stream.write(new Uint8Array(3_000), 0)
    stream.receive(segment, 1)
    return true
  }
}

const items: Target = {
  name: 'control items',
  enters: ['frame/trunk/control.ts readControlItems'],
  form: 'bytes',
  samples: [
    itemBytes([{ type: 1, lan: 0xdead_beef, body: encodeMessage(messages[2] as ElectionMessage) }]),
    itemBytes([
      { type: 2, lan: 0, body: new Uint8Array(8) },
      { type: 5, lan: 1, body: new Uint8Array(0) },
      { type: 0, lan: 0, body: new Uint8Array(300) }
    ])
  ],
  maxBytes: maxDatagramBytes,
  weight: 20,
  decode(bytes) {
    room.set(bytes, 100)
    const read = readControlItems(room, roomView, 100, bytes.length)
    if (read === null) return false
    same(itemBytes(read), bytes)
    return true
  }
}

const rekeys: Target = {
  name: 'rekey',
  enters: ['frame/trunk/control.ts decodeRekey'],
  form: 'bytes',
  samples: [encodeRekey({ phase: 1, answer: true, publicKey: new Uint8Array(32).fill(7) })],
  maxBytes: 128,
  weight: 8,
  decode(bytes) {
    const rekey = decodeRekey(bytes)
    if (rekey === null) return false
    same(encodeRekey(rekey), bytes)
    return true
  }
}

const losses: Target = {
  name: 'reported loss',
  enters: ['frame/trunk/control.ts decodeLoss'],
  form: 'bytes',
  samples: [encodeLoss(0.05), encodeLoss(0)],
  maxBytes: 16,
  weight: 2,
  decode(bytes) {
    const share = decodeLoss(bytes)
    if (share === null) return false
    same(encodeLoss(share), bytes)
    return true
  }
}

const traffic: Target = {
  name: 'reported traffic',
  enters: ['frame/trunk/control.ts decodeTraffic'],
  form: 'bytes',
  samples: [encodeTraffic({ received: 1_000, lost: 10, bytes: 1_200_000 })],
  maxBytes: 32,
  weight: 2,
  decode(bytes) {
    const counters = decodeTraffic(bytes)
    if (counters === null) return false
    same(encodeTraffic(counters), bytes)
    return true
  }
}

const dataPort: Target = {
  name: 'announced data port',
  enters: ['frame/trunk/control.ts decodePort'],
  form: 'bytes',
  samples: [encodePort(4791)],
  maxBytes: 8,
  weight: 1,
  decode(bytes) {
    const port = decodePort(bytes)
    if (port === 0) return false
    same(encodePort(port), bytes)
    return true
  }
}

const neighbours: Target = {
  name: 'reported neighbours',
  enters: ['slice/forwarder/base/host-key.ts decodeKeys'],
  form: 'bytes',
  samples: [encodeKeys([term.host]), encodeKeys([])],
  maxBytes: 1_200,
  weight: 2,
  decode(bytes) {
    const keys = decodeKeys(bytes, 64)
    assert.ok(keys.length <= 64)
    same(encodeKeys(keys), bytes.slice(0, keys.length * hostKeyBytes))
    return bytes.length % hostKeyBytes === 0
  }
}

const trainReports: Target = {
  name: 'report on the rate of a path',
  enters: ['frame/paths/path-rate.ts decodeTrainReport'],
  form: 'bytes',
  samples: [encodeTrainReport({ train: 3, rate: 94_000_000 })],
  maxBytes: 16,
  weight: 2,
  decode(bytes) {
    const report = new TrainReceiver().receive(bytes, 1_472, 1)
    assert.ok(report === null || decodeTrainReport(report) !== null)
    const read = decodeTrainReport(bytes)
    if (read === null) return false
    same(encodeTrainReport(read), bytes)
    return true
  }
}

/** Returns a frame of 60 bytes that is sent on to as many hosts. */
function replicatedFrame(count: number): Uint8Array {
  const receivers = Array.from({ length: count }, (_, tag) => ({ host: term.host, tag }))
  room.fill(7, 0, 60)
  return room.slice(0, 60 + writeTrailer(roomView, 60, term.host, 9, receivers))
}

const replicated: Target = {
  name: 'replicated frame',
  enters: ['slice/forwarder/base/replicated-frame.ts readReplicatedFrame'],
  form: 'bytes',
  samples: [replicatedFrame(0), replicatedFrame(3)],
  maxBytes: 1_500,
  weight: 4,
  decode(bytes) {
    room.set(bytes, 100)
    const frame = readReplicatedFrame(roomView, 100, bytes.length)
    if (frame === null) return false
    assert.ok(frame.length >= ethernetHeaderBytes)
    assert.equal(frame.length + trailerBytes(frame.receivers.length), bytes.length)
    const trailer = writeTrailer(roomView, 0, frame.vswitch, frame.tag, frame.receivers)
    same(room.slice(0, trailer), bytes.slice(frame.length))
    return true
  }
}

const repairBytes = 700
/** Returns the datagrams of a block, and its first repair. */
function repairedBlock(): { readonly kept: readonly Uint8Array[]; readonly repair: Uint8Array } {
  const encoder = new RepairEncoder(room, roomView, repairBytes)
  const kept = [0, 1, 2].map((seq) => {
    const bytes = new Uint8Array(40 + 100 * seq).fill(seq + 1)
    new DataView(bytes.buffer).setUint32(0, seq)
    room.set(bytes, 100)
    encoder.add(100, bytes.length)
    return bytes
  })
  return { kept, repair: room.slice(100, 100 + encoder.write(0, 100)) }
}
const repaired = repairedBlock()

const repairs: Target = {
  name: 'repair of a trunk',
  enters: ['frame/trunk/repair.ts RepairDecoder'],
  form: 'bytes',
  samples: [repaired.repair],
  maxBytes: repairBytes + 20,
  weight: 4,
  decode(bytes) {
    const decoder = new RepairDecoder(room, roomView, repairBytes)
    for (const datagram of repaired.kept.slice(1)) {
      room.set(datagram, 100)
      assert.ok(decoder.keep(100, datagram.length))
    }
    room.set(bytes, 100)
    let recovered = 0
    decoder.repair(100, bytes.length, (length) => {
      assert.ok(length > 4 && length <= bytes.length, `a datagram of ${length} bytes`)
      recovered++
    })
    assert.ok(recovered <= 1)
    return recovered === 1
  }
}

const captureStamp = { seconds: 1, nanoseconds: 2 }
const capturedFrame = new Uint8Array(frameBlockBytes(60))
writeFrameBlock(capturedFrame, 0, 1, captureStamp, 2, new Uint8Array(60).fill(3))

const captures: Target = {
  name: 'capture blocks',
  enters: ['frame/pcapng.ts parseBlocks', 'frame/pcapng.ts parseFrame', 'frame/pcapng.ts parseStatistics'],
  form: 'bytes',
  samples: [
    Buffer.concat([
      interfaceBlock('a:eth0', { high: 0x0200, low: 7 }),
      capturedFrame,
      statisticsBlock(0, captureStamp, { received: 3, dropped: 1 })
    ])
  ],
  maxBytes: 4096,
  weight: 8,
  decode(bytes) {
    try {
      const blocks = parseBlocks(Uint8Array.from(bytes))
      for (const block of blocks) {
        if (block.type === blockType.interface) continue
        if (block.type === blockType.frame) assert.ok(parseFrame(block).bytes.length < block.bytes.length)
        setBlockInterface(block, blockInterface(block))
        const { received, dropped } = parseStatistics(block)
        assert.ok(block.type === blockType.statistics ? received >= 0 && dropped >= 0 : true)
      }
      same(Buffer.concat(blocks.map((block) => block.bytes)), bytes)
      return true
    } catch (error: unknown) {
      if (!(error instanceof RangeError)) throw error
      return false
    }
  }
}

/** Memory of unpacked datagrams, the pool after them, and the assembly buffer; all other memory must stay unchanged. */
const plain = { datagrams: 4096, pool: 16_384, slots: 32, slotBytes: 1400 }
const assemblyAt = plain.pool + plain.slots * plain.slotBytes
const unpackMemory = new Uint8Array(assemblyAt + assemblyBytes + 64)
const unpackView = new DataView(unpackMemory.buffer)
const pool = new FragmentPool(plain.pool, plain.slots, plain.slotBytes)
let unpacked = 0
let unpackedBytes = 0
const unpacker = new Unpacker(
  unpackMemory,
  unpackView,
  pool,
  assemblyAt,
  {
    frame(_tag, at, length) {
      assert.ok(length >= ethernetHeaderBytes && length <= maxFrameBytes, `a frame of ${length} bytes`)
      assert.ok(
        at >= plain.datagrams && at + length <= unpackMemory.length - 64,
        `a frame at ${at}+${length}`
      )
      unpackMemory.fill(0xee, at - 12, at)
      unpacked++
      unpackedBytes += length
    }
  },
  new DropCounters()
)

/** Datagrams with frames of several sizes: complete, in two fragments, and in many. */
function packed(): Uint8Array[] {
  const datagrams: Uint8Array[] = []
  const sink = {
    begin: () => 60_000,
    end: (at: number, length: number) => void datagrams.push(room.slice(at, at + length))
  }
  const packer = new Packer(room, roomView, sink, 700)
  for (const length of [60, 60, 1000, 100, 3000, 14, 650]) packer.append(5, 0, length)
  packer.flush()
  return datagrams
}

const frames: Target = {
  name: 'frames of a trunk',
  enters: ['frame/trunk/unpacker.ts Unpacker'],
  form: 'bytes',
  samples: packed(),
  maxBytes: plain.slotBytes + dataHeaderBytes + 64,
  weight: 36,
  decode(bytes) {
    unpacked = unpackedBytes = 0
    unpackMemory.set(bytes, plain.datagrams)
    unpacker.accept(plain.datagrams, bytes.length)
    // Its own frames, and at most one assembled with an earlier fragment and one with a later fragment.
    assert.ok(
      unpacked <= bytes.length / (6 + ethernetHeaderBytes) + 2,
      `${unpacked} frames of ${bytes.length} bytes`
    )
    assert.ok(unpackedBytes <= bytes.length + 2 * maxFrameBytes)
    assert.ok(unpackMemory.subarray(-64).every((byte) => byte === 0))
    return unpacked > 0
  }
}

const replays: Target = {
  name: 'replay window',
  enters: ['frame/trunk/replay-window.ts ReplayWindow'],
  form: 'bytes',
  samples: [
    new Uint8Array(new Uint32Array([0, 1, 2, 5, 4, 3, 5, 70_000, 69_999, 4, 4_464, 4_465]).buffer),
    new Uint8Array(new Uint32Array([replayWindow, 0, 1, replayWindow * 2, 0xffff_ffff, 0xffff_fffe]).buffer)
  ],
  maxBytes: 512,
  weight: 12,
  decode(bytes) {
    const window = new ReplayWindow()
    const counters = new Uint32Array(bytes.slice(0, bytes.length & ~3).buffer)
    const taken = new Set<number>()
    let highest = -1
    for (const counter of counters) {
      const expected = !taken.has(counter) && counter > highest - replayWindow
      assert.equal(window.accept(counter), expected)
      if (expected) taken.add(counter)
      highest = Math.max(highest, counter)
    }
    return taken.size > 1
  }
}

const memory = allocate(1 << 16)
const trunkViolin = 'aa'.repeat(32) as ViolinId
const alice = '12D3KooWAlice' as HostId
const bob = '12D3KooWBob' as HostId

function session(self: HostId, peer: HostId, own: Half, other: Half): TrunkSession {
  const keys = deriveTrunkSession({
    violin: trunkViolin,
    self,
    peer,
    peerKey: `key of ${peer}` as HostKey,
    own,
    peerHalf: other.half,
    authForMs: 1e9
  })
  return new TrunkSession(memory, keys, 0)
}

type Half = ReturnType<typeof createKeyShare>
const halves = [createKeyShare([]), createKeyShare([])] as const
const sender = session(alice, bob, halves[0], halves[1])
let receiver = session(bob, alice, halves[1], halves[0])

/** Encrypted datagrams, and their plaintexts. */
const genuine = new Map<string, number>()
const sealed = [0, 1, 60, 1300, 1400].map((length) => {
  const at = 1024
  memory.bytes.fill(length & 0xff, at + datagramHeaderBytes, at + datagramHeaderBytes + length)
  const whole = sender.seal(length % 2 === 0 ? datagramType.data : datagramType.control, at, length)
  sealing.run()
  const bytes = memory.bytes.slice(at, at + whole)
  genuine.set(Buffer.from(bytes).toString('latin1'), length)
  return bytes
})
let opened = new Set<string>()

const datagrams: Target = {
  name: 'trunk datagram',
  enters: ['frame/trunk/datagram.ts isDatagram', 'slice/forwarder/crypto/trunk-session.ts TrunkSession'],
  form: 'bytes',
  samples: sealed,
  maxBytes: 2048,
  weight: 8,
  decode(bytes) {
    const at = 4096
    memory.bytes.set(bytes, at)
    if (!isDatagram(memory.view, at, bytes.length)) return false
    const name = Buffer.from(bytes).toString('latin1')
    const length = openDatagram(receiver, at, bytes.length, 1)
    // Only encrypted datagrams that did not arrive before are opened, with exactly their plaintext.
    assert.equal(length, opened.has(name) ? -1 : (genuine.get(name) ?? -1))
    if (length < 0) return false
    opened.add(name)
    if (opened.size < genuine.size) return true
    receiver.close()
    receiver = session(bob, alice, halves[1], halves[0])
    opened = new Set()
    return true
  }
}

/** A new key for the responder, and an answer for the initiator. */
const keyOffer = encodeRekey({ phase: 1, answer: false, publicKey: generateDhKey().publicKey })
const keyAnswer = encodeRekey({ phase: 1, answer: true, publicKey: generateDhKey().publicKey })

const rekeyings: Target = {
  name: 'rekeying of a session',
  enters: ['slice/forwarder/crypto/trunk-session.ts handleRekey'],
  form: 'bytes',
  samples: [keyOffer, keyAnswer],
  maxBytes: 64,
  weight: 1,
  decode(bytes) {
    const sides = [session(alice, bob, halves[0], halves[1]), session(bob, alice, halves[1], halves[0])]
    let handled = false
    for (const side of sides) {
      side.rekey(phaseMs)
      const answer = side.handleRekey(bytes, phaseMs)
      assert.ok(answer === null || decodeRekey(answer)?.answer === true)
      // A second key in the same phase must change nothing.
      const { phase } = side
      if (answer !== null || phase === 1) assert.equal(side.handleRekey(keyOffer, phaseMs) ?? answer, answer)
      assert.equal(side.phase, phase)
      handled ||= answer !== null || phase === 1
      side.close()
    }
    return handled
  }
}

const near = { ip: 0x0a00_0001, port: 4790 }

/** The input is XORed with the correct answer, because its nonce is random. */
const answers: Target = {
  name: 'answers to probes',
  enters: ['frame/paths/underlay-paths.ts handleAnswer', 'frame/paths/path-mtu.ts handleAnswer'],
  form: 'bytes',
  samples: [new Uint8Array(probeBytes)],
  maxBytes: 64,
  weight: 6,
  decode(bytes) {
    const paths = new UnderlayPaths(() => 0.5, randomNonce)
    const size = new PathMtu(randomNonce)
    size.reset(0, 'direct', false)
    paths.setAnnounced([near], 0)
    const probes = [size.nextProbe(0) as Uint8Array]
    paths.sendProbes(0, (_candidate, body) => void probes.push(body))
    const isRight = bytes.length === probeBytes && bytes.every((byte) => byte === 0)
    for (const probe of probes) {
      const body = bytes.map((byte, index) => byte ^ (probe[index] ?? 0))
      const handle = (): boolean => size.handleAnswer(body, 5) || paths.handleAnswer(body, 5)
      assert.deepEqual([handle(), handle()], [isRight, false])
    }
    assert.equal(paths.current?.rttMs, isRight ? 5 : undefined)
    return isRight
  }
}

/** A TCP frame of 3,000 bytes that is to be divided, after its offload header. */
function longFrame(): Uint8Array {
  const bytes = new Uint8Array(12 + 3000)
  bytes.set([1, 1, 0, 0, 0xe8, 3, 34, 0, 16, 0])
  bytes.set([8, 0, 0x45], 12 + 12)
  bytes[12 + 14 + 9] = 6
  bytes[12 + 34 + 12] = 0x50
  return bytes
}

/** A frame of 10 UDP packets with 100 bytes each, after its offload header. */
function longUdpFrame(): Uint8Array {
  const bytes = new Uint8Array(12 + 1042)
  bytes.set([1, 5, 0, 0, 100, 0, 34, 0, 6, 0])
  bytes.set([8, 0, 0x45], 12 + 12)
  bytes[12 + 14 + 9] = 17
  return bytes
}

/** A UDP packet whose checksum is left to do, after its offload header. */
function shortUdpFrame(): Uint8Array {
  const bytes = new Uint8Array(12 + 60)
  bytes.set([1, 0, 0, 0, 0, 0, 34, 0, 6, 0])
  bytes.set([8, 0, 0x45, 0, 0, 46], 12 + 12)
  bytes[12 + 14 + 9] = 17
  bytes[12 + 34 + 5] = 26
  return bytes
}

const offloads: Target = {
  name: 'frame with offload',
  enters: [
    'frame/offload.ts checkOffload',
    'frame/offload.ts FrameSplitter',
    'frame/udp-coalescer.ts UdpCoalescer'
  ],
  form: 'bytes',
  samples: [
    longFrame(),
    longUdpFrame(),
    shortUdpFrame(),
    Uint8Array.from([1, 0, 0, 0, 0, 0, 14, 0, 6, 0, 0, 0, ...new Uint8Array(60)]),
    new Uint8Array(72)
  ],
  maxBytes: 3500,
  weight: 5,
  decode(bytes) {
    const at = 512
    const area = 8192
    room.fill(0xaa, 0, area)
    room.set(bytes, at)
    if (bytes.length < offloadHeaderBytes + ethernetHeaderBytes) return false
    const isGood = checkOffload(room, roomView, at, bytes.length)
    if (isGood && hasOffload(room, at)) {
      const coalescer = new UdpCoalescer(room, roomView, 1 << 16, 8_000)
      if (coalescer.add(at, bytes.length) && coalescer.add(at, bytes.length)) {
        coalescer.finish()
        assert.ok(checkOffload(room, roomView, coalescer.at, coalescer.length))
      }
      const splitter = new FrameSplitter(room, roomView, area)
      splitter.start(at, bytes.length)
      let frames = 0
      while (splitter.next()) {
        frames++
        assert.ok(!hasOffload(room, splitter.at))
        assert.ok(splitter.length <= bytes.length)
      }
      // A TCP segment has 48 bytes of payload at least.
      assert.ok(frames >= 1 && frames <= Math.max(maxUdpPackets, 1 + bytes.length / 48))
    }
    assert.ok(room.subarray(0, at).every((byte) => byte === 0xaa))
    assert.ok(room.subarray(at + bytes.length, area).every((byte) => byte === 0xaa))
    return isGood
  }
}

const tunnels: Target = {
  name: 'stream of datagrams',
  enters: ['frame/trunk/datagram-stream.ts DatagramSplitter'],
  form: 'bytes',
  samples: [Uint8Array.of(0, 3, 1, 2, 3, 0, 1, 9), Uint8Array.of(0, 0, 0, 2, 7)],
  maxBytes: 4096,
  weight: 5,
  decode(bytes) {
    /** The datagrams of the stream in chunks of this length. */
    const read = (chunkBytes: number): readonly [boolean, string] => {
      const splitter = new DatagramSplitter()
      let found = ''
      for (let at = 0; at < bytes.length; at += chunkBytes) {
        const isGood = splitter.push(bytes.subarray(at, at + chunkBytes), (chunk, from, length) => {
          assert.ok(length <= maxDatagramBytes && from + length <= chunk.length)
          found += `${Buffer.from(chunk.subarray(from, from + length)).toString('hex')} `
        })
        if (!isGood) return [false, found]
      }
      return [true, found]
    }
    const whole = read(Math.max(1, bytes.length))
    assert.deepEqual(read(97), whole)
    return whole[0]
  }
}

const addresses: Target = {
  name: 'MAC',
  enters: ['frame/ethernet.ts parseMac'],
  form: 'text',
  samples: macs.map(bytesOf),
  maxBytes: 64,
  weight: 4,
  decode(bytes) {
    const mac = parseMac(text(bytes))
    if (mac === null) return false
    assert.equal(formatMac(mac.high, mac.low), text(bytes).toLowerCase())
    return true
  }
}

const announcements: Target = {
  name: 'announcement of IPv6',
  enters: ['frame/listeners.ts audienceOf'],
  form: 'bytes',
  samples: Object.values(ipv6Frames),
  maxBytes: 128,
  weight: 8,
  decode(bytes) {
    const found = audienceOf(new DataView(bytes.buffer, bytes.byteOffset, bytes.length), 0, bytes.length)
    if (found === audience.all) return false
    const group =
      found === audience.routers ? '0{26}(02|16)' : `0{19}1ff${found.toString(16).padStart(6, '0')}`
    assert.match(Buffer.from(bytes.subarray(38, 54)).toString('hex'), new RegExp(`^ff02${group}$`))
    return true
  }
}

export const dataPlane: readonly Target[] = [
  election,
  shortcuts,
  members,
  wires,
  segments,
  items,
  rekeys,
  losses,
  traffic,
  dataPort,
  neighbours,
  replicated,
  trainReports,
  repairs,
  captures,
  frames,
  replays,
  datagrams,
  rekeyings,
  answers,
  offloads,
  tunnels,
  announcements,
  addresses
]

/** Decoders of data from guests: rings in shared memory, and archives. */
import assert from 'node:assert/strict'
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { parseOpenFiles } from '#client/lab-folder/open-files.ts'
import type { Mac } from '#core/base/ids.ts'
import { ViolinError } from '#core/base/errors.ts'
import { decodeFrame } from '#core/trace/packet.ts'
import { decodeSighting } from '#daemon/trace/sightings.ts'
import type { Arena } from '#slice/forwarder/base/port.ts'
import { adaptImages } from '#slice/machines/netns/memory-images.ts'
import { unpackMemory } from '#slice/machines/netns/memory.ts'
import { ConsoleDevice } from '#slice/vhost/console-device.ts'
import { openVhostPort } from '#slice/vhost/net-port.ts'
import { allocate } from '#syscalls/libc.ts'
import { unpackWork } from '#class/unpack-work.ts'
import { unpack } from '#client/streams/unpack.ts'
import {
  Guest,
  HandLoop,
  Place,
  buffersAt,
  guestBase,
  next,
  ringPlace,
  writable
} from '../../slice/vhost/guest.ts'
import { frames, handshakes, mark } from '../../core/trace/frames.ts'
import { bytesOf, type Target, text } from '../target.ts'

/** Number of descriptors of a ring in an input, which are followed by the available index (`u16`) and the heads. */
const described = 8
const tableBytes = described * 16
const ringInputBytes = tableBytes + 2 + described * 2

function ringInput(
  descriptors: readonly {
    readonly at: number
    readonly length: number
    readonly flags: number
    readonly next: number
  }[],
  heads: readonly number[]
): Uint8Array {
  const bytes = new Uint8Array(ringInputBytes)
  const view = new DataView(bytes.buffer)
  for (const [i, one] of descriptors.entries()) {
    view.setBigUint64(i * 16, BigInt(guestBase + one.at), true)
    view.setUint32(i * 16 + 8, one.length, true)
    view.setUint16(i * 16 + 12, one.flags, true)
    view.setUint16(i * 16 + 14, one.next, true)
  }
  view.setUint16(tableBytes, heads.length, true)
  for (const [i, head] of heads.entries()) view.setUint16(tableBytes + 2 + i * 2, head, true)
  return bytes
}

const buffer = (i: number): number => buffersAt + i * 2048
const ringSamples = [
  ringInput([{ at: buffer(0), length: 72, flags: 0, next: 0 }], [0]),
  ringInput(
    [
      { at: buffer(0), length: 12, flags: next, next: 1 },
      { at: buffer(1), length: 700, flags: next, next: 2 },
      { at: buffer(2), length: 800, flags: 0, next: 0 }
    ],
    [0]
  ),
  ringInput(
    Array.from({ length: described }, (_, i) => ({ at: buffer(i), length: 1526, flags: writable, next: 0 })),
    [0, 1, 2, 3, 4, 5, 6, 7]
  ),
  ringInput([{ at: buffer(0), length: 8, flags: 0, next: 0 }], [0, 0, 0])
]

/** Writes an input to a ring: its table, its heads from the device's position on, and then the index. */
function lay(guest: Guest, ring: number, bytes: Uint8Array, base: number): number {
  const input = new Uint8Array(ringInputBytes)
  input.set(bytes.subarray(0, ringInputBytes))
  const view = new DataView(input.buffer)
  const place = ringPlace(ring)
  guest.write(place.table, input.subarray(0, tableBytes))
  for (let i = 0; i < described; i++)
    guest.write(
      place.available + 4 + ((base + i) % 256) * 2,
      input.subarray(tableBytes + 2 + i * 2, tableBytes + 4 + i * 2)
    )
  const index = (base + view.getUint16(tableBytes, true)) & 0xffff
  guest.setAvailable(ring, index)
  return index
}

const mac = '02:00:00:00:00:07' as Mac
const memory = allocate(512 * 1024)
const mostFrames = 64

/** A machine for several inputs, which is replaced after an input has ended it. */
class Worlds<W extends { readonly down: () => boolean; readonly end: () => void }> {
  readonly #make: () => W
  #world: W | null = null

  constructor(make: () => W) {
    this.#make = make
  }

  get(): W {
    this.#world ??= this.#make()
    return this.#world
  }

  /** Returns whether the machine still runs. */
  settle(): boolean {
    if (this.#world?.down() !== true) return true
    this.#world.end()
    this.#world = null
    return false
  }
}

function netWorld() {
  const place = new Place()
  const loop = new HandLoop()
  const { path, listenFd } = place.listen()
  let downs = 0
  const port = openVhostPort({ listenFd, mac, mtu: 1500 }, loop, {
    readable: () => {},
    dropped: () => {},
    up: () => {},
    carrier: () => undefined,
    down: () => downs++
  })
  const guest = new Guest(path, loop)
  guest.start(2, 1n << 15n)
  return {
    guest,
    port,
    /** Available index of each ring so far. */
    index: [0, 0] as [number, number],
    down: () => downs > 0,
    end: () => {
      assert.equal(downs, 1)
      port.close()
      assert.equal(loop.watched, 0)
      guest[Symbol.dispose]()
      place[Symbol.dispose]()
    }
  }
}

const nets = new Worlds(netWorld)

const netRings: Target = {
  name: 'rings of a network card',
  enters: ['slice/vhost/ring.ts Ring', 'slice/vhost/net-port.ts openVhostPort'],
  form: 'bytes',
  samples: ringSamples,
  maxBytes: ringInputBytes,
  weight: 1,
  decode(bytes) {
    const world = nets.get()
    const ring = ((bytes[12] ?? 0) & writable) === 0 ? 1 : 0
    world.index[ring] = lay(world.guest, ring, bytes, world.index[ring])
    world.guest.kick(ring)
    const arena: Arena = {
      bytes: memory.bytes,
      address: memory.address,
      end: 0,
      count: 0,
      offset: new Uint32Array(mostFrames),
      length: new Uint32Array(mostFrames)
    }
    world.port.receive(arena, mostFrames)
    world.port.flush()
    assert.ok(arena.count <= mostFrames && arena.end <= memory.bytes.length)
    for (let i = 0; i < arena.count; i++)
      assert.ok((arena.offset[i] as number) + (arena.length[i] as number) <= memory.bytes.length)
    return nets.settle() && arena.count > 0
  }
}

const consolePorts = 3
const controlTransmit = 3

function consoleWorld() {
  const place = new Place()
  const loop = new HandLoop()
  const { path, listenFd } = place.listen()
  const reports: string[] = []
  const device = new ConsoleDevice(
    { id: 1, listenFd, maxPorts: consolePorts },
    loop,
    ({ kind }) => reports.push(kind),
    () => {}
  )
  const guest = new Guest(path, loop)
  guest.start(2 * (consolePorts + 1), 1n << 1n)
  const port = device.port(1)
  port?.open(7)
  if (port !== null) device.touch(port)
  return {
    guest,
    device,
    reports,
    index: 0,
    down: () => reports.includes('disconnected'),
    end: () => {
      assert.equal(reports.filter((kind) => kind === 'disconnected').length, 1)
      device.close()
      assert.equal(loop.watched, 0)
      guest[Symbol.dispose]()
      place[Symbol.dispose]()
    }
  }
}

const consoles = new Worlds(consoleWorld)
const controls = [
  [0, 0, 1],
  [1, 3, 1],
  [1, 6, 1],
  [1, 6, 0],
  [9, 6, 1],
  [0, 0, 0]
].map(([port = 0, event = 0, value = 0]) => Uint8Array.of(port, 0, 0, 0, event, 0, value, 0))

const consoleControls: Target = {
  name: 'control of a console',
  enters: ['slice/vhost/console-device.ts ConsoleDevice'],
  form: 'bytes',
  samples: [...controls, ...ringSamples],
  maxBytes: ringInputBytes,
  weight: 0.5,
  decode(bytes) {
    const world = consoles.get()
    const whole = bytes.length > 32
    world.guest.write(buffersAt, whole ? (controls[0] as Uint8Array) : bytes)
    const input = whole ? bytes : ringInput([{ at: buffersAt, length: bytes.length, flags: 0, next: 0 }], [0])
    world.index = lay(world.guest, controlTransmit, input, world.index)
    const before = world.reports.length
    world.guest.kick(controlTransmit)
    for (let turns = 0; world.device.pump(); turns++)
      assert.ok(turns < 2_100, 'the console does not come to rest')
    assert.ok(world.reports.length - before <= 2 * described + 2, 'more reports than messages')
    if (!world.down() && world.reports.length > 64) world.reports.splice(0)
    return consoles.settle()
  }
}

function tarEntry(name: string, type: string, content = '', target = ''): Buffer {
  const header = Buffer.alloc(512)
  header.write(name, 0, 100)
  header.write('0000644\0', 100)
  header.write(`${Buffer.byteLength(content).toString(8).padStart(11, '0')}\0`, 124)
  header.write(' '.repeat(8) + type, 148)
  header.write(target, 157, 100)
  header.write('ustar\x0000', 257)
  const body = Buffer.alloc(Math.ceil(Buffer.byteLength(content) / 512) * 512)
  body.write(content)
  return Buffer.concat([header, body])
}

/** Corrects the checksums of headers, so that the code behind them is reached. */
function summed(archive: Uint8Array): Buffer {
  const bytes = Buffer.from(archive)
  for (let at = 0; at + 512 <= bytes.length; at += 512) {
    const header = bytes.subarray(at, at + 512)
    if (header.toString('latin1', 257, 262) !== 'ustar') continue
    header.write(' '.repeat(8), 148)
    const sum = header.reduce((total, byte) => total + byte, 0)
    header.write(`${sum.toString(8).padStart(6, '0')}\0 `, 148)
  }
  return bytes
}

const archives: Target = {
  name: 'archive from an entity',
  enters: ['client/streams/unpack.ts unpack', 'class/unpack-work.ts unpackWork'],
  form: 'bytes',
  samples: [
    Buffer.concat([
      tarEntry('a/b', '0', 'hello'),
      tarEntry('a/c', '2', '', '../../outside'),
      Buffer.alloc(1024)
    ]),
    Buffer.concat([tarEntry('d', '5'), tarEntry('d/e', '1', '', 'd/f'), tarEntry('d/f', '0', 'x')]),
    Buffer.concat([
      tarEntry('x', 'x', '20 path=long/name\n'),
      tarEntry('short', '0', 'x'),
      Buffer.alloc(1024)
    ]),
    Buffer.concat([tarEntry('l', 'L', '../../../outside'), tarEntry('short', '0', 'x'), Buffer.alloc(512)]),
    Buffer.concat([tarEntry('link', '2', '', '/tmp'), tarEntry('link/inside', '0', 'x')])
  ].map((bytes) => new Uint8Array(bytes)),
  maxBytes: 8192,
  weight: 1,
  async decode(bytes) {
    const place = mkdtempSync('/dev/shm/violin-fuzz-')
    try {
      const folder = join(place, 'in', 'target')
      const archive = bytes.length % 2 === 0 ? summed(bytes) : Buffer.from(bytes)
      mkdirSync(join(place, 'in'))
      await unpackWork(archive, folder, () => {})
      rmSync(folder, { recursive: true })
      mkdirSync(folder)
      await unpack(Readable.from([archive]), folder)
      return true
    } catch (error: unknown) {
      // The file system rejects some names: too long, or a file instead of a folder.
      if (error instanceof ViolinError || typeof (error as NodeJS.ErrnoException).syscall === 'string')
        return false
      throw error
    } finally {
      assert.deepEqual([readdirSync(place), readdirSync(join(place, 'in'))], [['in'], ['target']])
      rmSync(place, { recursive: true, force: true })
    }
  }
}

/** An image with a process and its namespaces, which is valid under every name. */
const memoryImage = Uint8Array.of(0x19, 0x43, 0x56, 0x54, 1, 2, 3, 4, 6, 0, 0, 0, 0x08, 1, 0x1a, 2, 0x28, 1)

const memoryImages: Target = {
  name: 'memory of a machine that moves',
  enters: ['slice/machines/netns/memory-images.ts adaptImages'],
  form: 'bytes',
  samples: [memoryImage],
  maxBytes: 4096,
  weight: 5,
  decode(bytes) {
    const images = new Map(
      ['inventory', 'pstree', 'files', 'seccomp', 'ids-1', 'core-1'].map((name) => [name, bytes])
    )
    try {
      const first = adaptImages({
        names: [...images.keys()],
        read: (name) => images.get(name) as Uint8Array,
        write: (name, image) => void images.set(name, image)
      })
      assert.ok(Number.isInteger(first) && first > 1)
      assert.ok(images.has(`core-${first}`))
      return true
    } catch (error: unknown) {
      if (error instanceof RangeError) return false
      throw error
    }
  }
}

const imageText = Buffer.from(memoryImage).toString('latin1')
const savedNames = ['inventory', 'pstree', 'files', 'seccomp', 'ids-1', 'core-1']

const memoryArchives: Target = {
  name: 'archive with the memory of a machine',
  enters: ['slice/machines/netns/memory.ts unpackMemory'],
  form: 'bytes',
  samples: [
    Buffer.concat([
      ...savedNames.map((name) => tarEntry(`${name}.img`, '0', imageText)),
      tarEntry('network', '0', 'x'),
      Buffer.alloc(1024)
    ]),
    Buffer.concat([
      tarEntry('pstree.img', '2', '', '../outside'),
      tarEntry('pstree.img', '0', 'x'),
      Buffer.alloc(1024)
    ])
  ].map((bytes) => new Uint8Array(bytes)),
  maxBytes: 8192,
  weight: 0.2,
  async decode(bytes) {
    const place = mkdtempSync('/dev/shm/violin-fuzz-')
    try {
      const archive = join(place, 'archive')
      writeFileSync(archive, bytes.length % 2 === 0 ? summed(bytes) : bytes)
      return (await unpackMemory(archive, join(place, 'target'))) !== null
    } catch (error: unknown) {
      if (error instanceof RangeError || typeof (error as { stderr?: unknown }).stderr === 'string')
        return false
      throw error
    } finally {
      assert.deepEqual(
        readdirSync(place).filter((name) => name !== 'target'),
        ['archive']
      )
      rmSync(place, { recursive: true, force: true })
    }
  }
}

/** The frames that a trace examines, and the reports that a host makes of them. */
const probeFrames: Target = {
  name: 'frames of probes',
  enters: ['core/trace/packet.ts decodeFrame', 'daemon/trace/sightings.ts decodeSighting'],
  form: 'bytes',
  samples: Object.values({ ...frames, ...handshakes }).map(([frame]) => Buffer.from(frame, 'hex')),
  maxBytes: 1_514,
  weight: 1,
  decode: (bytes) => {
    assert.equal(decodeSighting(bytes), null)
    const frame = decodeFrame(bytes, mark) ?? decodeFrame(bytes, 'tcp')
    if (frame === null) return false
    // Whatever a guest sends, the daemon accepts its host's report.
    const sighting = { point: 'sent', port: frame.sourceMac, lan: 'lan1', frame, atMs: 0 }
    assert.deepEqual(decodeSighting(Buffer.from(JSON.stringify(sighting))), sighting)
    return true
  }
}

const openFiles: Target = {
  name: 'open files of a machine',
  enters: ['client/lab-folder/open-files.ts parseOpenFiles'],
  form: 'text',
  samples: [bytesOf('/shared/db\n/shared/db-wal\nend\n')],
  maxBytes: 4_096,
  weight: 1,
  decode(bytes) {
    const paths = parseOpenFiles(text(bytes))
    if (paths !== null) assert.ok(text(bytes).startsWith([...paths, 'end\n'].join('\n')))
    return paths !== null
  }
}

export const guests: readonly Target[] = [
  openFiles,
  netRings,
  consoleControls,
  archives,
  memoryImages,
  memoryArchives,
  probeFrames
]

/** Tests merging the captures of several hosts, and hosts that send invalid data. */
import assert from 'node:assert/strict'
import { Duplex } from 'node:stream'
import { test } from 'node:test'
import { setTimeout } from 'node:timers/promises'
import type { Service } from '#api/contract.ts'
import type { CaptureHostsRow } from '#api/results.ts'
import { ViolinError } from '#core/base/errors.ts'
import type { CaptureRequest, SessionRequest } from '#core/base/session.ts'
import { encodeSessionFrame, sessionFrameType } from '#core/base/session.ts'
import {
  frameBlockBytes,
  interfaceBlock,
  writeFrameBlock,
  sectionBlock,
  statisticsBlock,
  captureDirection
} from '#frame/pcapng.ts'
import { type CaptureCounts, runCapture } from '#client/streams/capture.ts'
import { runStep } from '#experiment/actions.ts'
import { readPcapng } from '../../frame/pcapng-reader.ts'

const stamp = { seconds: 1_700_000_000, nanoseconds: 123_456_789 }
const mac = { high: 0x0200, low: 1 }

function frame(index: number, first: number): Uint8Array {
  const block = new Uint8Array(frameBlockBytes(20))
  writeFrameBlock(block, 0, index, stamp, captureDirection.outbound, new Uint8Array(20).fill(first))
  return block
}

/** Blocks that a host sends, and its statistics at the end. */
interface Source {
  readonly blocks: readonly Uint8Array[]
  /** Null: the connection breaks instead. */
  readonly end: readonly Uint8Array[] | null
}

interface Outcome {
  readonly counts: CaptureCounts
  readonly file: Buffer
  readonly warned: readonly string[]
}

/** Hosts that run the entities: rows that a test provides, until the reader returns. */
interface Rows extends AsyncIterableIterator<CaptureHostsRow> {
  give(hosts: readonly string[]): void
  /** Called with each warning. */
  warned: (text: string) => void
}

function rowsOf(first: readonly (readonly string[])[]): Rows {
  const waiting = [...first]
  let wake: () => void = () => undefined
  let isOver = false
  return {
    [Symbol.asyncIterator]() {
      return this
    },
    async next() {
      while (waiting.length === 0 && !isOver) await new Promise<void>((resolve) => (wake = resolve))
      const hosts = waiting.shift()
      if (hosts === undefined) return { done: true, value: undefined }
      return { done: false, value: { hosts: hosts.map((id) => ({ id, name: id })) } }
    },
    return() {
      isOver = true
      wake()
      return Promise.resolve({ done: true, value: undefined })
    },
    give(hosts) {
      waiting.push(hosts)
      wake()
    },
    warned: () => undefined
  }
}

/** A daemon with a VIOLIN, whose hosts send captures of lan1. */
function serviceOf(sources: Readonly<Record<string, Source>>, rows: Rows): Service {
  const session = (request: SessionRequest | CaptureRequest): Promise<Duplex> => {
    const { blocks, end } = sources[(request as CaptureRequest).host] as Source
    const stream = new Duplex({
      read() {},
      write(chunk: Uint8Array, _encoding, done) {
        done()
        if (chunk[0] !== sessionFrameType.stdinEnd || end === null) return
        for (const bytes of end) stream.push(encodeSessionFrame(sessionFrameType.stdout, bytes))
        stream.push(encodeSessionFrame(sessionFrameType.exit, new Uint8Array(4)))
        stream.push(null)
      }
    })
    for (const bytes of blocks) stream.push(encodeSessionFrame(sessionFrameType.stdout, bytes))
    if (end === null) stream.push(null)
    return Promise.resolve(stream)
  }
  const show = { id: 'ab', name: 'net', lans: [{ name: 'lan1' }], entities: [] }
  return { session, captureHosts: () => rows, show: () => Promise.resolve(show) } as unknown as Service
}

/** Captures lan1 on several hosts, and stops when all have started. */
async function captureOf(
  sources: Readonly<Record<string, Source>>,
  hosts?: readonly string[],
  begun?: (rows: Rows, warned: readonly string[], end: () => void) => void,
  write: () => Promise<unknown> = () => Promise.resolve()
): Promise<Outcome> {
  const rows = rowsOf([hosts ?? Object.keys(sources)])
  const written: Uint8Array[] = []
  const warned: string[] = []
  const end = new AbortController()
  const counts = await runCapture(
    serviceOf(sources, rows),
    { id: 'ab', name: 'net' },
    { lan: 'lan1' },
    {
      write: async (bytes) => {
        written.push(Uint8Array.from(bytes))
        await write()
      },
      onStarted: () => (begun === undefined ? end.abort() : begun(rows, warned, () => end.abort())),
      warn: (text) => {
        warned.push(text)
        rows.warned(text)
      },
      finish: end.signal
    }
  )
  return { counts, file: Buffer.concat(written), warned }
}

const good: Source = {
  blocks: [
    interfaceBlock('a:eth0', mac),
    Buffer.concat([interfaceBlock('a:eth1', mac), frame(1, 7), frame(0, 8)])
  ],
  end: [
    statisticsBlock(0, stamp, { received: 1, dropped: 0 }),
    statisticsBlock(1, stamp, { received: 3, dropped: 2 })
  ]
}

test('merges the interfaces of several hosts without mixing up frames and statistics', async () => {
  const other: Source = {
    blocks: [interfaceBlock('b:eth0', mac), frame(0, 9)],
    end: [statisticsBlock(0, stamp, { received: 1, dropped: 0 })]
  }
  const { counts, file, warned } = await captureOf({ one: good, two: other })
  const { interfaces, frames } = readPcapng(file)
  assert.deepEqual(interfaces.map(({ name }) => name).toSorted(), ['a:eth0', 'a:eth1', 'b:eth0'])
  assert.deepEqual(frames.map((one) => `${one.interface} ${one.data[0]}`).toSorted(), [
    'a:eth0 8',
    'a:eth1 7',
    'b:eth0 9'
  ])
  assert.ok(frames.every(({ atNs }) => atNs === 1_700_000_000_123_456_789n))
  assert.deepEqual(
    Object.fromEntries(interfaces.map(({ name, received, dropped }) => [name, `${received} ${dropped}`])),
    { 'a:eth0': '1 0', 'a:eth1': '3 2', 'b:eth0': '1 0' }
  )
  assert.deepEqual(counts, { frames: 5, dropped: 2, failedHosts: [] })
  assert.deepEqual(warned, [])
})

test('a slow reader still gets the statistics', async () => {
  const { counts, file } = await captureOf({ one: good }, undefined, undefined, () => setTimeout(20))
  assert.deepEqual(counts, { frames: 4, dropped: 2, failedHosts: [] })
  assert.deepEqual(
    readPcapng(file).interfaces.map(({ received }) => received),
    [1n, 3n]
  )
})

const hostile: Readonly<Record<string, readonly Uint8Array[]>> = {
  'no blocks': [new Uint8Array(40).fill(0xff)],
  'a block cut off': [interfaceBlock('x:eth0', mac).subarray(0, 20)],
  'a section of its own': [sectionBlock('another')],
  'a frame of no interface': [frame(0, 1)],
  'a frame of no interface behind one': [Buffer.concat([interfaceBlock('x:eth0', mac), frame(1, 1)])],
  'a frame of another’s interface': [interfaceBlock('x:eth0', mac), frame(1, 1)]
}

for (const [what, blocks] of Object.entries(hostile)) {
  test(`reports a host that sends ${what}, and keeps the frames of the others`, async () => {
    const { file, warned, counts } = await captureOf({ one: good, two: { blocks, end: [] } })
    const { interfaces, frames } = readPcapng(file)
    assert.ok(frames.every((one) => one.interface.startsWith('a:')))
    assert.ok(
      interfaces.filter(({ name }) => name.startsWith('a:')).every(({ received }) => received !== null)
    )
    assert.deepEqual(counts, { frames: 4, dropped: 2, failedHosts: warned })
    assert.deepEqual(warned.length, 1)
    assert.match(warned[0] as string, /^two: a host sent an invalid capture: /)
    await assert.rejects(
      captureOf({ two: { blocks, end: [] } }),
      (error: unknown) => error instanceof ViolinError && error.code === 'refused'
    )
  })
}

test('reports a host that fails, and continues on the others', async () => {
  const { file, warned, counts } = await captureOf({
    one: good,
    two: { blocks: [interfaceBlock('b:eth0', mac)], end: null }
  })
  assert.match(warned.join(), /^two: the session was interrupted/)
  assert.deepEqual(counts.failedHosts, warned)
  const { interfaces } = readPcapng(file)
  assert.deepEqual(Object.fromEntries(interfaces.map(({ name, received }) => [name, received])), {
    'a:eth0': 1n,
    'a:eth1': 3n,
    'b:eth0': null
  })
})

test('follows an entity that moves to another host', async () => {
  const other: Source = {
    blocks: [interfaceBlock('a:eth0', mac), frame(0, 9)],
    end: [statisticsBlock(0, stamp, { received: 1, dropped: 0 })]
  }
  const { file, warned, counts } = await captureOf({ one: good, two: other }, ['one'], (rows, _, end) => {
    rows.warned = () => {
      rows.give(['two'])
      end()
    }
    rows.give(['one', 'two'])
  })
  assert.deepEqual(warned, ['two: capture started'])
  assert.deepEqual(counts, { frames: 5, dropped: 2, failedHosts: [] })
  const { interfaces } = readPcapng(file)
  assert.deepEqual(
    interfaces.map(({ name, received }) => [name, received]),
    [
      ['a:eth0', 1n],
      ['a:eth1', 3n],
      ['a:eth0', 1n]
    ]
  )
})

test('reports a lost host, and resumes when it is back', async () => {
  const lost: Source = { blocks: [interfaceBlock('b:eth0', mac)], end: null }
  const { warned, counts } = await captureOf({ one: good, two: lost }, ['two'], (rows, _, end) => {
    rows.warned = (text) => {
      if (text.startsWith('two: the session was interrupted')) rows.give(['one'])
      else end()
    }
  })
  assert.match(warned[0] ?? '', /^two: the session was interrupted/)
  assert.deepEqual(warned.slice(1), ['one: capture started'])
  assert.deepEqual(counts, { frames: 4, dropped: 2, failedHosts: warned.slice(0, 1) })
})

test('a capture without a running entity is rejected', async () => {
  await assert.rejects(captureOf({}, []), (error: unknown) => {
    return error instanceof ViolinError && error.code === 'not-running-here'
  })
})

for (const [what, sources] of [
  ['one of its hosts', { one: good, two: { blocks: [interfaceBlock('b:eth0', mac)], end: null } }],
  ['its only host', { two: { blocks: [interfaceBlock('b:eth0', mac)], end: null } }]
] as const)
  test(`a capture step fails if ${what} fails`, async () => {
    const over = new AbortController()
    const never = new AbortController().signal
    const action = { kind: 'capture', target: 'lan1', forMs: null } as const
    const step = { name: 'frames', when: { kind: 'at', atMs: 0 }, action, timeoutMs: 60_000 } as const
    const ended = await runStep(step, {
      service: serviceOf(sources, rowsOf([Object.keys(sources)])),
      violin: 'net',
      env: {},
      faultIds: new Map(),
      onOutput: (stream) => {
        if (stream === 'stderr') over.abort()
      },
      onSample: () => assert.fail('not used'),
      writeFile: () => Promise.resolve(),
      openFile: () => Promise.resolve({ append: () => Promise.resolve(), close: () => Promise.resolve() }),
      onBackground: () => undefined,
      finished: over.signal,
      signal: never
    })
    assert.equal(ended.good, false)
    assert.match(ended.reason, /the session was interrupted/)
  })

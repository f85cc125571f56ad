/** The conditions of links on their way from files to records, and back. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { linkSettings } from '#api/link-schemas.ts'
import { decodeCbor, encodeCbor, MalformedDataError } from '#core/base/cbor.ts'
import { ViolinError } from '#core/base/errors.ts'
import { linkFromWire, linkToWire } from '#core/records/format/link-body.ts'
import { formatLinkSettings, type LinkSettings, mergeLinkSettings } from '#core/spec/link.ts'
import { decodeTrace, encodeTrace, type Timeline } from '#core/spec/link/trace.ts'
import { formatTraceFile, parseTraceFile } from '#topology/links/trace-file.ts'
import type { Topology } from '#core/spec/spec.ts'
import { readerOf } from '#topology/files.ts'
import { writeTopologyText } from '#topology/output/write.ts'
import { parseTopology } from '#topology/parse.ts'
import { parseScenario, type Scenario } from '#topology/scenario/scenario.ts'

const texts = {
  'up.trace': '1\n1\n40\n',
  'day.csv': 'time,rate,loss\n0,1.5,0\n2.5,0,0.01\n',
  'bad.csv': '5\n3\n'
}
const access = readerOf(
  new Map(Object.entries(texts).map(([path, text]) => [path, { data: Buffer.from(text), mode: 0o644 }])),
  'no such file'
)
const everything = `{ delay: 1ms, jitter: 2ms, distribution: pareto, bursts: 1% 25% 90%, corrupt: 0.1%, seed: 3, carrier: false,
  send: { trace: up.trace, queue: 64KiB, discipline: fq_codel, ecn: true, target: 10ms, interval: 50ms },
  receive: { trace: day.csv, queue: 50ms, loss: 1% } }`

function topologyOf(link: string, ofLan = '{}'): Topology {
  const text = `name: n\nlans: { l: { subnet: 10.0.0.0/24, link: ${ofLan} } }\nhosts: { a: { lan: l, link: ${link} } }`
  return parseTopology(text, { file: 'n.yaml', ...access })
}

function linkOf(link: string, ofLan?: string): LinkSettings {
  return topologyOf(link, ofLan).entities[0]?.nics[0]?.link ?? {}
}

function scenarioOf(step: string): Scenario {
  return parseScenario(`name: s\ntopology: n.yaml\nseed: 1\nsteps: [${step}]`, {
    file: 's.yaml',
    readFile: access.readFile,
    readTopology: () => ({ topology: topologyOf('{}'), copies: new Map(), variables: new Map() })
  })
}

function timelineOf(content: string | Buffer): Timeline {
  return decodeTrace(parseTraceFile(Buffer.from(content), 't').data)
}

function refuses(read: () => unknown, message: RegExp): void {
  assert.throws(read, (error) => error instanceof ViolinError && (assert.match(error.message, message), true))
}

test('each word is shown as it was written', () => {
  assert.deepEqual(formatLinkSettings(linkOf(everything)), {
    delay: '1ms',
    jitter: '2ms',
    distribution: 'pareto',
    bursts: '1% 25% 90%',
    corrupt: '0.1%',
    'send trace': 'up.trace',
    'send queue': '64KiB',
    'send discipline': 'fq_codel',
    'send ecn': 'true',
    'send target': '10ms',
    'send interval': '50ms',
    'receive trace': 'day.csv',
    'receive queue': '50ms',
    'receive loss': '1%',
    seed: '3',
    down: 'true',
    carrier: 'false'
  })
})

test('a direction replaces a condition of both, and a vNIC one of its vLAN', () => {
  assert.deepEqual(linkOf('{ loss: 1%, queue: 5, send: { loss: 0, queue: 3kB } }'), {
    send: { queueBytes: 3_000 },
    receive: { lossPpm: 10_000, queueFrames: 5 }
  })
  assert.deepEqual(
    linkOf('{ delay: 2ms, discipline: droptail }', '{ discipline: red, send: { delay: 9ms } }'),
    {
      delayUs: 2_000
    }
  )
  const split = mergeLinkSettings({ rateBps: 8_000 }, { send: { rateBps: 9_000 } })
  assert.deepEqual(split, { send: { rateBps: 9_000 }, receive: { rateBps: 8_000 } })
  assert.deepEqual(mergeLinkSettings(split, { receive: { rateBps: 9_000 } }), { rateBps: 9_000 })
})

test('a link is the same after a request, a record and a written topology', () => {
  const topology = topologyOf(everything)
  const link = linkOf(everything)
  assert.deepEqual(linkSettings.parse(JSON.parse(JSON.stringify(link))), link)
  const wire = decodeCbor(encodeCbor(linkToWire(link)), 1_000) as ReturnType<typeof linkToWire>
  assert.deepEqual(linkFromWire(wire), link)
  const { yaml, files } = writeTopologyText(topology, 'n')
  assert.deepEqual(
    parseTopology(yaml, { file: 'n', ...readerOf(files, '') }).entities[0]?.nics[0]?.link,
    link
  )
})

test('a link of former conditions has the fields of former records', () => {
  assert.deepEqual(
    linkToWire(linkOf('{ send: { delay: 1ms }, receive: { delay: 1ms }, queue: 9, seed: 2 }')),
    {
      link: [1_000, 0, 0, 0, 0, 0, 9, false],
      linkSeed: 2
    }
  )
  assert.deepEqual(linkToWire(), { link: null })
})

test('a record with an unknown or invalid condition is rejected', () => {
  const bursts = { startPpm: 0, endPpm: 1, lossPpm: 1 }
  for (const send of [
    { x: 1 },
    { rateBps: 1 },
    { discipline: 'cake' },
    { bursts },
    { trace: { name: 't', data: 'A' } }
  ])
    assert.throws(() => linkFromWire({ link: null, linkModel: { send } }), MalformedDataError)
})

test('a mistake in a link is reported with its place', () => {
  refuses(() => linkOf('{ discipline: cake }'), /^n\.yaml:3:\d+.*write one of droptail, codel/)
  refuses(() => linkOf('{ send: { rat: 1mbit } }'), /unknown key `rat`/)
  refuses(() => linkOf('{ bursts: 1% }'), /such as 1% 25%/)
  refuses(() => linkOf('{ queue: 64kb }'), /64kB or 50ms/)
  refuses(() => linkOf('{ trace: none.csv }'), /^n\.yaml:3:\d+.*none\.csv cannot be read/)
  refuses(() => linkOf('{}', '{ send: { trace: bad.csv } }'), /^n\.yaml:2:\d+.*bad\.csv:2: 3 comes after 5/)
})

test('a step sets the conditions of a direction with the seed of its experiment, or samples a queue', () => {
  const actionOf = (step: string): unknown => scenarioOf(step).steps[0]?.action
  const target = { entity: 'a', nic: 'eth0' }
  const trace = parseTraceFile(Buffer.from(texts['up.trace']), 'up.trace')
  assert.deepEqual(actionOf("{ link: 'a:eth0', set: { ecn: false, send: { trace: up.trace, loss: 1% } } }"), {
    kind: 'link',
    ...target,
    reset: false,
    down: null,
    set: { seed: 2, ecn: false, send: { lossPpm: 10_000, trace } }
  })
  assert.deepEqual(actionOf("{ queue: 'a:eth0', for: 1s }"), {
    kind: 'queue',
    ...target,
    everyMs: 100,
    forMs: 1_000
  })
  refuses(() => actionOf("{ queue: 'a:eth0', every: 1ms }"), /below the limit of 10ms/)
  refuses(() => actionOf("{ queue: 'a:eth7' }"), /a has no vNIC eth7/)
})

test('a trace of Mahimahi is written as it was read', async () => {
  await fc.assert(
    fc.property(fc.array(fc.nat(100_000)), (times) => {
      const text = `${[...times, ...times, 100_001].toSorted((a, b) => a - b).join('\n')}\n`
      assert.equal(formatTraceFile(parseTraceFile(Buffer.from(text), 't')), text)
    })
  )
})

test('a CSV trace is the same as programs and spreadsheets save it', () => {
  const wanted = {
    periodMs: 3_000,
    timesMs: [0, 1_500],
    ratesBps: [2_500_000, 0],
    delaysUs: [20_000, 20_000]
  }
  const plain = 'time,rate,delay\n0,2.5,20\n1.5,0,20\n'
  for (const content of [
    plain,
    Buffer.from(`\ufeff${plain.replaceAll('\n', '\r\n')}`, 'utf16le'),
    'Time;Rate (kbit/s);Delay;\r0;2500;20,0;\r1,5;0;;\r;;;\r',
    '# a drive\n"delay"\t"time_ms"\t"rate"\n"20ms"\t1700000000000\t2.5e0\n0.02s\t1700000001500\t0\n'
  ])
    assert.deepEqual(timelineOf(content), wanted)
})

test('a trace that cannot be followed is refused with its line', () => {
  const long = encodeTrace({ periodMs: 1, timesMs: [1], packets: [1] }).padEnd(800_000, 'C')
  assert.throws(() => decodeTrace(long), MalformedDataError)
  for (const [text, message] of [
    ['\n', /t is empty/],
    ['0\n0\n', /lasts no time/],
    ['1\n\n2.5\n', /t:3: "2.5" is not a whole number/],
    ['1700000000000\n', /over 24 hours/],
    [Array.from({ length: 400_000 }, (_, row) => 20 * row + 1).join('\n'), /limit of 768 KiB/],
    ['0,1\n', /t:1: it needs the column time/],
    ['time,rate_MBps\n0,1\n', /unknown unit/],
    ['time,rate\n', /no row/],
    ['time,rate\n0,0\n', /no rate above 0/],
    ['time,rate\n0,\n', /t:2: "" is not a valid rate/],
    ['time,loss\n0,101\n', /not a valid loss/],
    ['time,rate\n0,1,5\n', /more values than columns/],
    ['time,rate,delay\n0,"1,500",\n', /a number has a comma/],
    ['time,rate,note\n0,1,"\n1,2,"\n', /t:2: a quote is not closed in its line/],
    ['time,rate\n#N/A,1\n', /not a valid time/],
    ['time,rate\n1,1\n1,2\n', /t:3: the time is not/]
  ] as const)
    refuses(() => timelineOf(text), message)
})

test('a number that may have a separator of thousands is read with a note', () => {
  const notesOf = (text: string): string => {
    const notes: string[] = []
    parseTraceFile(Buffer.from(text), 't', (note) => notes.push(note))
    return notes.join()
  }
  assert.match(
    notesOf('time;rate\n0;10,5\n7,5;1.200\n'),
    /^t:3: "1.200" is read as 1.2, because both "," and "."/
  )
  assert.match(notesOf('time\trate\n0\t900\n1\t1,200\n'), /^t:3: "1,200" is read as 1.2,/)
  for (const clear of ['time,rate\n0,1.200\n', 'time;rate\n0;1,200\n0,5;1\n'])
    assert.equal(notesOf(clear), '')
})

test('an unknown column of a trace is ignored with a note', () => {
  const notes: string[] = []
  const read = (text: string): unknown => parseTraceFile(Buffer.from(text), 't', (note) => notes.push(note))
  const plain = read('time,rate\n0,1\n2,3\n')
  assert.deepEqual(read('time,Remarks,rate\n0,"cells 1,2",1\n2,,3\n'), plain)
  assert.deepEqual(read('Remarks\ttime\trate\nfirst\t0\t1\n\t2\t3\n'), plain)
  assert.deepEqual(
    notes.map((note) => note.split(';')[0]),
    ['t: ignored "Remarks"', 't: ignored "Remarks"']
  )
})

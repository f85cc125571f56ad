/**
 * Fuzzes every decoder of foreign data for some seconds. Longer runs:
 * `scripts/run test/fuzz/main.ts --inputs 10000000`.
 */
import assert from 'node:assert/strict'
import { globSync, readFileSync } from 'node:fs'
import { test } from 'node:test'
import { Random } from '../../../sim/random.ts'
import { nonEmpty } from '../../support/non-empty.ts'
import { seed } from '../../support/seed.ts'
import { greedy, inputFrom } from '../../fuzz/mutate.ts'
import { fuzz, shares, targets } from '../../fuzz/run.ts'
import { WorkCounter } from '../../fuzz/work.ts'

/** Number of inputs: some seconds of one processor. */
const inputs = 30_000

test('decoders throw only their documented errors', async () => {
  for (const [target, count] of shares(inputs, targets)) await fuzz(target, seed, count)
})

test('every decoder takes its samples', async () => {
  for (const { name, samples, decode } of targets) {
    let taken = 0
    for (const sample of samples) if (await decode(sample)) taken++
    assert.ok(taken > 0, name)
  }
})

/** Limit of executed code blocks per input: a constant, and a number for each byte. */
const maxBlocks = 20_000
const maxBlocksPerByte = 40

test('no decoder does more for an input than its length allows', async () => {
  const random = new Random(seed, 'work')
  // Excludes work that is done once, with the first input.
  for (const { samples, decode } of targets) for (const sample of samples) await decode(sample)
  using counter = new WorkCounter()
  for (const { name, form, maxBytes, samples, decode } of targets) {
    const chosen = [
      ...greedy(form, maxBytes),
      ...samples,
      ...Array.from({ length: 4 }, () => inputFrom(samples, form, maxBytes, random))
    ]
    counter.take()
    for (const input of chosen) {
      await decode(input)
      const blocks = counter.take()
      const most = maxBlocks + maxBlocksPerByte * input.length
      const start = Buffer.from(input.subarray(0, 60)).toString('hex')
      assert.ok(blocks <= most, `${name}: ${blocks} blocks for ${input.length} bytes: ${start}`)
    }
  }
})

/** Decoders of input from this host's own user or kernel, and of files that only their writer reads. */
const own = new Set([
  'slice/machines/qemu/saving/saved-folder.ts verifySaved',
  'experiment/measured.ts parseMeasurements',
  'client/streams/capture.ts parseCaptureTarget',
  'web/class/address.ts parseAddress',
  'web/class/address.ts parseHostAndPort',
  'cli/base/context.ts parseGlobalOptions',
  'client/input/topology-file.ts parseWithImages',
  'client/streams/session.ts parseTarget',
  'cli/verbs/invite.ts parseUses',
  'daemon/membership/founding.ts parseEndpoints',
  'daemon/membership/founding.ts parseListen',
  'core/run/kernel-settings/refusals.ts parseProbe',
  'class/roster-file.ts parseRoster',
  'core/networks/mapped-routes.ts parseOwnRoutes',
  'core/base/text-file.ts decodeSpreadsheetText',
  'core/faults/kinds.ts parseFault',
  'core/files/former-roots.ts parseFormerRoot',
  'core/spec/tmpfs.ts parseTmpfs',
  'core/spec/memory.ts parseMemoryMiB',
  'core/base/duration.ts parseDurationMs'
])

test('every decoder of the source is fuzzed', () => {
  const decoder =
    /^export (?:async )?(?:function|class) ((?:decode|parse|unpack|unarmour|verify|accept)(?![a-z])\w*|[A-Z]\w*(?:Decoder|Splitter|Unpacker|Window)|\w+FromWire)\b/gm
  const entered = new Set(targets.flatMap(({ enters }) => enters))
  // It only downloads, and decodes with `parseIndex`, `unpackIndex` and `entriesOf`.
  entered.add('images/debian/packages.ts unpackPackages')
  // Decoders of single fields, which the decoders of records and chains call.
  const parts = /^core\/(records|admission)\/[\w/-]+\.ts \w+FromWire$|Unix$/
  for (const file of nonEmpty(globSync('src/**/*.ts'))) {
    for (const [, name] of readFileSync(file, 'utf8').matchAll(decoder)) {
      const entry = `${file.slice('src/'.length)} ${name}`
      assert.ok(entered.has(entry) || own.has(entry) || parts.test(entry), `${entry} is fuzzed by nothing`)
    }
  }
})

test('every fuzz target names functions that exist', () => {
  for (const { name, enters } of targets)
    for (const entry of enters) {
      const [file, symbol] = entry.split(' ')
      assert.match(readFileSync(`src/${file}`, 'utf8'), new RegExp(`\\b${symbol}\\b`), `${name}: ${entry}`)
    }
})

/** Folders in `files:` and `shared:`, and the limits of all files. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Topology } from '#core/spec/spec.ts'
import { fitsRecord, recordFilesBytes } from '#core/spec/stored-files.ts'
import { readerOf } from '#topology/files.ts'
import type { LocalFile } from '#topology/local-files.ts'
import { writeTopologyText } from '#topology/output/write.ts'
import { parseTopology } from '#topology/parse.ts'

const sized = (bytes: number): LocalFile => ({ data: new Uint8Array(bytes).fill(1), mode: 0o644 })
/** A file that a VIOLIN already has, which needs no memory. */
const stored = (digit: string, bytes: number): LocalFile => ({
  ...sized(0),
  stored: { hash: digit.repeat(64), bytes }
})
const site = { 'site/index': sized(1), 'site/deep/page': sized(2), other: sized(3) }

function parse(entity: string, files: Readonly<Record<string, LocalFile>> = site): Topology {
  const text = `name: t\nlans: {}\nhosts:\n  a: { ${entity} }\n`
  return parseTopology(text, { file: 't', ...readerOf(new Map(Object.entries(files)), 'no such file') })
}

test('a folder in `files:` gives all its files, except those that have an entry of their own', () => {
  const [entity] = parse('files: { /www/index: other, /www/: site/ }').entities
  assert.deepEqual(
    entity?.files.map(({ path, data }) => [path, data.length]),
    [
      ['/www/index', 3],
      ['/www/deep/page', 2]
    ]
  )
})

test('files stay in the record up to the limits of release 0.2.0', () => {
  const fits = (bytes: number, count: number): boolean =>
    fitsRecord(parse(`count: ${count}, files: { /x: x }`, { x: sized(bytes) }).entities)
  assert.deepEqual(
    [fits(recordFilesBytes, 1), fits(recordFilesBytes + 1, 1), fits(16_000, 3)],
    [true, false, false]
  )
  const many = (count: number): Record<string, LocalFile> =>
    Object.fromEntries(Array.from({ length: count }, (_, at) => [`d/${at}`, sized(1)]))
  assert.deepEqual(
    [64, 65].map((count) => fitsRecord(parse('files: { /d: d }', many(count)).entities)),
    [true, false]
  )
})

test('a machine gets memory for its files, unless it has `keep:` or a `memory:`', () => {
  const files = { x: stored('a', 100 * 2 ** 20) }
  assert.equal(parse('files: { /x: x }', files).entities[0]?.memoryMiB, 264)
  assert.equal(parse('files: { /x: x }, keep: true', files).entities[0]?.memoryMiB, 64)
  assert.throws(() => parse('files: { /x: x }, memory: 128M', files), { remedy: /^use 264M/ })
})

test('the limit of all files counts each content once', () => {
  const files = { x: stored('a', 2 ** 29 + 1), y: stored('b', 2 ** 29) }
  assert.equal(parse('count: 3, files: { /1: x, /2: x }', files).entities.length, 3)
  assert.throws(() => parse('files: { /1: x, /2: y }', files), {
    message: /^t:4:\d+: .* the limit is 1024 MiB$/
  })
})

test('a shared folder must be a folder, and hide neither the system nor other files', () => {
  for (const [entity, message] of [
    ['shared: { /s: other }', /other is not a folder$/],
    ['shared: { /etc: site }', /"\/etc" cannot be a shared folder$/],
    ['shared: { s: site }', /"s" cannot be a shared folder$/],
    ['shared: { /s: site }, files: { /s/x: other }', /\/s would hide \/s\/x$/],
    ['shared: { /s: site, /s/t: "" }', /\/s would hide \/s\/t$/]
  ] as const)
    assert.throws(() => parse(entity), { code: 'topology-invalid', message })
})

test('a written topology has the same shared folders and stored files', () => {
  const topology = parse('shared: { /s: ./files/, /e: "" }, files: { /x: x }', {
    'files/first': sized(1),
    x: stored('a', 70_000)
  })
  const { yaml, files } = writeTopologyText(topology, '')
  assert.deepEqual(parseTopology(yaml, { file: 't', ...readerOf(files, '') }), topology)
})

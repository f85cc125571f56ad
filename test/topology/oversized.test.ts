import assert from 'node:assert/strict'
import { truncateSync, writeFileSync } from 'node:fs'
import { mkdtempDisposable } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { readBeside } from '#client/input/topology-file.ts'
import { encodeCbor } from '#core/base/cbor.ts'
import { resolveTopology } from '#core/layout/resolve.ts'
import { maxUnpackedBytes, packList } from '#core/records/format/packed-spec.ts'
import { specToWire } from '#core/records/format/spec-body.ts'
import { sizeProblem } from '#core/records/least-size.ts'
import { maxLargeRecordBytes } from '#core/records/record.ts'
import type { Topology } from '#core/spec/spec.ts'
import { parseTopology } from '#topology/parse.ts'

type Lan = (index: number) => object

const withIpv4: Lan = (index) => ({ subnet: `10.${index}.0.0/16` })
const withoutAddresses: Lan = () => ({})

/** Parses a topology whose vHosts are on the first 64 vLANs. */
function parse(length: number, lan: Lan, host: object, folder: string = '/'): Topology {
  const lans = Object.fromEntries(Array.from({ length }, (_, index) => [`l${index}`, lan(index)]))
  const hosts = { h: { nics: Object.keys(lans).slice(0, 64), ...host } }
  const text = JSON.stringify({ name: 'n', driver: 'netns', lans, hosts })
  return parseTopology(text, { file: 't.yaml', ...readBeside(folder) })
}

test('vNICs and relations that `count` multiplies are refused', () => {
  assert.throws(() => parse(64, withIpv4, { count: 5_000 }), /320000 vNICs exceed the limit of 2 MiB/)
  assert.throws(() => parse(64, withoutAddresses, { count: 5_000 }), /320000 vNICs exceed the limit of 8 MiB/)
  assert.throws(() => parse(1, withIpv4, { count: 5_000, apart: ['h'] }), /name 25000000 machines in total/)
  assert.equal(parse(1, withIpv4, { count: 100, apart: ['h'] }).entities[0]?.apart?.length, 99)
})

test('too many vLANs are refused with their limit', () => {
  assert.throws(() => parse(10_001, withoutAddresses, {}), /10001 vLANs exceed the limit of 10000/)
})

test('a trace counts for each vNIC, and its file has one limit', async () => {
  await using folder = await mkdtempDisposable(join(tmpdir(), 'oversized-'))
  const trace = join(folder.path, 'trace')
  const withTrace = (count: number) => parse(1, () => ({ link: { trace } }), { count }, folder.path)
  writeFileSync(trace, Array.from({ length: 10_000 }, (_, i) => 9 * i + ((i * i) % 7)).join('\n'))
  withTrace(10)
  assert.throws(() => withTrace(5_000), /limit of 8 MiB for their settings and traces/)
  for (const mib of [65, 2_048]) {
    truncateSync(trace, mib * 2 ** 20)
    assert.throws(() => withTrace(1), /exceeds the limit of 64 MiB/)
  }
})

test('as many entities as fit a record are not refused', () => {
  const withBoth: Lan = (index) => ({ ...withIpv4(index), ipv6: `fd00:${index}::/64` })
  const withLink: Lan = () => ({ link: { delay: '1ms', send: { rate: '1mbit', discipline: 'fq_codel' } } })
  for (const lan of [withIpv4, withBoth, withoutAddresses, withLink]) {
    const topology = parse(64, lan, { count: 2, env: { A: 'b' } })
    const spec = resolveTopology(topology, { entities: new Map(), lans: new Map() }, null)
    const wire = (specToWire(spec) as { entities: Record<string, unknown>[] }).entities
    // Later copies have longer names and addresses.
    const length = Math.min(
      maxUnpackedBytes / encodeCbor(wire[1]).length,
      maxLargeRecordBytes / encodeCbor(packList(wire)[1]).length
    )
    const entities = Array.from({ length }, () => topology.entities.slice(1)).flat()
    assert.equal(sizeProblem({ ...topology, entities }), null)
  }
})

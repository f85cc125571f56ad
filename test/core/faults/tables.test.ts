import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Mac } from '#core/base/ids.ts'
import { assertRulesSurvive, withFault, withFormerFaults } from '#core/faults/edits.ts'
import { maxAnnouncedAddresses, reconnectedNics } from '#core/faults/reconnections.ts'
import { pathTables } from '#core/faults/tables.ts'
import { addNic } from '#core/layout/nics.ts'
import { resolveTopology } from '#core/layout/resolve.ts'
import { mergeLinks, withChange } from '#core/records/sharing/merge.ts'
import type { ImageHash } from '#core/spec/image.ts'
import { maxPathRules } from '#core/spec/path-rules.ts'
import type { Spec } from '#core/spec/spec.ts'
import { parseTopology } from '#topology/parse.ts'
import { id, nobody } from '../topologies.ts'

function specOf(text: string): Spec {
  const readFile = () => assert.fail('no file is read')
  return resolveTopology(
    parseTopology(`name: net\n${text}`, { file: 'net.yaml', readFile }),
    nobody,
    null,
    new Map([['router', '0'.repeat(64) as ImageHash]])
  )
}

const sendersAt = (spec: Spec, port: string) =>
  pathTables(spec, (entity) => entity as Mac).tables[port]?.senders ?? []
const cut = (spec: Spec, from: string, to: string) =>
  withFault(spec, { from: from.split(','), to: to.split(',') })

const routed = (words: string, more = '') =>
  specOf(`
lans: { in: { subnet: 10.1.0.0/24 }, out: { subnet: 10.2.0.0/24 } }
hosts:
  a: { lan: in, ip: 10.1.0.5 }
  b: { lan: in, ip: 10.1.0.6 }
  far: { lan: out, ip: 10.2.0.5 }
  ${more}
routers: { r: { nics: [in, { lan: out, ip: 10.2.0.1 }], ${words} } }`)

test('a neighbour is known by its MAC, and a router only for its own packets', () => {
  const [senders] = sendersAt(cut(routed(''), 'a', 'b,r,far'), 'a:eth0')
  assert.deepEqual([senders?.macs, senders?.routerMacs], [['b'], ['r']])
  assert.ok(senders?.addresses.includes('10.2.0.5'))
  assert.deepEqual(pathTables(cut(routed(''), 'a', 'r'), () => '' as Mac).tables['r:eth0']?.own?.length, 2)
})

test('a sender across a router needs an address, and those of `assigns:` count', () => {
  const silent = (words: string) => routed('', `own: { nics: [{ lan: out, ip: none }], ${words} }`)
  assert.throws(
    () => cut(silent(''), 'a', 'own'),
    /a cannot recognise the packets of own .* no known address/
  )
  assert.equal(cut(silent(''), 'far', 'own').faults?.length, 1)
  const spec = cut(silent('assigns: eth0=10.2.0.77/24'), 'a', 'own')
  assert.deepEqual(sendersAt(spec, 'a:eth0')[0]?.addresses, ['10.2.0.77'])
})

test('a sender behind a plain `nat:` is refused', () => {
  assert.throws(
    () => cut(routed('nat: out'), 'in', 'far'),
    /far cannot recognise the packets of a .* r translates them/
  )
  assert.equal(cut(routed('nat: out'), 'a', 'b').faults?.length, 1)
})

test('the machines behind a NAT with a kind have its address, which no rule can split', () => {
  const spec = routed('nat: { outside: out, kind: home }')
  assert.throws(() => cut(spec, 'a', 'far'), /those of b also come from 10\.2\.0\.1/)
  const [senders] = sendersAt(cut(spec, 'in', 'far'), 'far:eth0')
  assert.deepEqual(new Set(senders?.addresses), new Set(['10.2.0.1']))
})

test('a NAT is in no group, and a second way to a receiver does not hide one', () => {
  assert.throws(() => cut(routed('nat: out'), 'r', 'far'), /the NAT r cannot be in a group/)
  const spec = routed('nat: out', 'both: { nics: [in, out] }')
  assert.throws(() => cut(spec, 'a', 'both'), /both cannot recognise the packets of a .* r translates them/)
})

test('a new vNIC cannot end a partition', () => {
  const spec = cut(routed('nat: { outside: out, kind: home }', 'late: { lan: out }'), 'a,b', 'far')
  assert.throws(
    () => assertRulesSurvive(spec, addNic(spec, 'late', { lan: 'in' }).spec),
    /would no longer hold/
  )
  assertRulesSurvive(spec, addNic(spec, 'b', { lan: 'in' }).spec)
})

test('a delay adds to `delays:`, and replaces an earlier one between the same groups', () => {
  const spec = specOf(`
lans: { l: { subnet: 10.1.0.0/24 } }
hosts: { eu: { lan: l, count: 2 }, us: { lan: l } }
delays: [{ from: eu, to: us, delay: 40ms }]`)
  const once = withFault(spec, { from: ['eu1'], to: ['us'], delay: '10ms' })
  const twice = withFault(once, { from: ['us'], to: ['eu1'], delay: '20ms' })
  assert.deepEqual(
    sendersAt(twice, 'us:eth0').map(({ macs, delayUs }) => [macs, delayUs]),
    [
      [['eu1'], 60_000],
      [['eu2'], 40_000]
    ]
  )
})

test('the faults of one port add to those of all ports, and cut no ARP', () => {
  const slow = withFault(routed(''), { from: ['a'], to: ['b'], delay: '1ms' })
  const { tables } = pathTables(withFault(slow, { from: ['a'], to: ['b'], port: 80 }), (name) => name as Mac)
  const { senders = [], byPort = {} } = tables['a:eth0'] ?? {}
  assert.deepEqual(
    [senders[0]?.delayUs, senders[0]?.severedMacs, byPort[80]?.[0]?.isCut],
    [1_000, undefined, true]
  )
})

test('a new version keeps the faults of the machines that remain', () => {
  const former = cut(cut(routed('', 'c: { lan: in }'), 'a', 'b,c'), 'c', 'far')
  assert.deepEqual(withFormerFaults(routed(''), former).faults, [{ from: ['a'], to: ['b'] }])
})

test('a mistake in a group is named', () => {
  assert.throws(() => cut(routed(''), 'a', 'fra'), {
    message: 'net has no machine or vLAN fra',
    remedy: 'did you mean far?'
  })
  assert.throws(() => cut(routed(''), 'a', 'a'), /both groups have only a/)
  assert.throws(() => cut(routed(''), 'a', 'in'), /a is on both sides/)
  assert.throws(
    () => specOf('lans: { l: { subnet: 10.1.0.0/24 } }\ndelays: [{ from: l, to: [x], delay: 1ms }]'),
    /net.yaml:3:26: there is no machine or vLAN "x"/
  )
})

test('the faults and their paths have limits', () => {
  const large = specOf('lans: { l: { subnet: 10.1.0.0/16 } }\nhosts: { h: { lan: l, count: 400 } }')
  assert.throws(() => withFault(large, { from: ['l'], to: ['l'], delay: '1ms' }), /the limit is 100000/)
  const faults = Array.from({ length: maxPathRules }, (_, n) => ({ from: ['h1'], to: [`h${n + 2}`] }))
  assert.throws(() => cut({ ...large, faults }, 'h2', 'h3'), /has 256 partitions and delays/)
})

test("an operator's faults count, but not its `delays:`", () => {
  const owners = { spec: routed(''), seen: new Map(), stamps: new Map(), lost: [] }
  const spec = { ...cut(owners.spec, 'a', 'b'), delays: [{ from: ['a'], to: ['b'], delay: '1s' }] }
  const operator = { spec, ...withChange(owners, spec, { host: id('op'), count: 1 }) }
  const { faults, delays } = mergeLinks(owners, operator, id('op')).spec
  assert.deepEqual([faults, delays], [spec.faults, undefined])
})

test('only the vNICs that regain ARP with a neighbour announce their addresses', () => {
  const spec = specOf(
    'lans: { l: { subnet: 10.0.0.0/24 } }\nhosts: { a: { lan: l }, b: { lan: l }, c: { lan: l } }'
  )
  const tablesOf = (one: Spec) => pathTables(one, (entity) => entity as Mac).tables
  const reconnected = (before: Spec, after: Spec, addresses = 3) =>
    [...reconnectedNics(tablesOf(before), tablesOf(after), addresses)].toSorted()
  const isolated = cut(spec, 'a', 'b,c')
  assert.deepEqual(reconnected(isolated, spec), ['a:eth0', 'b:eth0', 'c:eth0'])
  assert.deepEqual(reconnected(isolated, cut(spec, 'a', 'b')), ['a:eth0', 'c:eth0'])
  assert.deepEqual(reconnected(cut(spec, 'a', 'b'), isolated), [])
  assert.deepEqual(reconnected(withFault(spec, { from: ['a'], to: ['b'], oneWay: true }), spec), [])
  assert.deepEqual(reconnected(isolated, spec, maxAnnouncedAddresses + 1), [])
})

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { udpEndpoint } from '#core/admission/endpoint.ts'
import type { HostId } from '#core/base/ids.ts'
import { attachedEntity } from '#core/layout/attached-entity.ts'
import { devicesOf, exitOfDevice, withChangedDevice, withDevice } from '#core/networks/devices.ts'
import { exitsOf } from '#core/networks/exits.ts'
import { withEntity, withoutEntity } from '#core/layout/doors.ts'
import { entryOf, networkTopology, withoutAttachedHosts } from '#core/layout/networks.ts'
import { resolveTopology } from '#core/layout/resolve.ts'
import { withStatedEntries } from '#core/networks/stated-entries.ts'
import { specFromWire, specToWire } from '#core/records/format/spec-body.ts'
import { namedHosts } from '#core/run/reconcile.ts'
import type { Spec } from '#core/spec/spec.ts'
import { hostIdOf } from '#core/admission/host-id.ts'
import type { PublicKey } from '#core/base/ids.ts'

const [a, b, c] = ['a', 'b', 'c'].map((digit) => hostIdOf(digit.repeat(64) as PublicKey)) as [
  HostId,
  HostId,
  HostId
]
const empty = resolveTopology(
  networkTopology('home', '10.84.3.0/24', 'members'),
  { entities: new Map(), lans: new Map() },
  null
)
const members = Object.entries({ a, b, c }).reduce(
  (spec, [name, host]) =>
    withEntity(spec, {
      ...attachedEntity(spec, { name, lan: 'lan', host }),
      ...(host === a ? {} : { exit: true as const })
    }),
  empty
)
const home = withDevice(withDevice(members, { name: 'phone', key: '1'.repeat(64), portals: [b] }), {
  name: 'laptop',
  key: '2'.repeat(64),
  portals: [b, a],
  exit: c
})
const portalsOf = (spec: Spec): unknown =>
  Object.fromEntries(devicesOf(spec).map(({ name, hosts }) => [name, hosts]))

test('a record keeps devices, and needs hosts that know them', () => {
  assert.deepEqual(devicesOf(specFromWire(specToWire(home))), devicesOf(home))
})

test('a device is not the entry of its portal', () => {
  assert.equal(entryOf(home, b)?.name, 'b')
})

test('a host that leaves or is revoked is no portal, and takes the devices without another one', () => {
  for (const rest of [
    withoutEntity(home, 'b'),
    withoutAttachedHosts(home, (host) => host === b),
    withStatedEntries(home, [{ host: b, entry: 'left', confirmedAt: 0 }])
  ]) {
    assert.deepEqual(portalsOf(rest), { laptop: [a] })
    assert.ok(!namedHosts(rest).includes(b))
  }
})

test('a device keeps its key and its address when its portals or its exit change', () => {
  const [, before] = devicesOf(home)
  const [, after] = devicesOf(withChangedDevice(home, 'laptop', { portals: [c], exit: null }))
  assert.deepEqual(after, { ...before, hosts: [c], device: { key: '2'.repeat(64) } })
  assert.throws(() => withChangedDevice(home, 'a', { exit: null }), /has no device a/)
  assert.throws(() => withChangedDevice(home, 'laptop', { portals: [] }), /1 to 16 portals/)
})

test('a device uses only its own exit, or with `any` the one that its portal has chosen', () => {
  const exitOf = (exit: HostId | 'any' | undefined, chosen?: HostId): string | undefined => {
    const address = exitsOf(home).find(({ host }) => host === chosen)?.ipv4
    return exitOfDevice(home, { key: '', ...(exit === undefined ? {} : { exit }) }, address)?.name
  }
  assert.deepEqual(
    [exitOf('any'), exitOf('any', c), exitOf(c, b), exitOf(a), exitOf(undefined, b)],
    ['b', 'c', 'c', undefined, undefined]
  )
})

test('an endpoint is one address or name with a port, and nothing else', () => {
  assert.deepEqual(
    ['203.0.113.5', 'VPN.example.org:443', '2001:db8::5', '[2001:db8::5]:1'].map((text) =>
      udpEndpoint(text, 51_820)
    ),
    ['203.0.113.5:51820', 'vpn.example.org:443', '[2001:db8::5]:51820', '[2001:db8::5]:1']
  )
  for (const text of ['', 'a:0', 'a:65536', 'a b', 'a:1\n', 'a\nPostUp = x'])
    assert.equal(udpEndpoint(text, 51_820), null, text)
})

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { sentenceOf } from '#core/base/diagnosis.ts'
import type { HostId } from '#core/base/ids.ts'
import { lookUp, zoneOf } from '#core/doors/zone.ts'
import { namesOf } from '#core/layout/addresses.ts'
import { attachedEntity } from '#core/layout/attached-entity.ts'
import { withEntity } from '#core/layout/doors.ts'
import { resolveTopology } from '#core/layout/resolve.ts'
import { dnsWarnings, withBoundDns } from '#core/names/bind.ts'
import { hostsRows, usedNames } from '#core/names/owner-names.ts'
import type { Spec } from '#core/spec/spec.ts'
import { parseTopology } from '#topology/parse.ts'

/** Returns a network before the owner's checks. `members`: the key of each name. */
function network(dns: string, members: Record<string, string> = { nas: 'a', git: 'b' }): Spec {
  const text = `name: home\nadmit: members\nlans: { lan: { subnet: 10.0.0.0/24 } }\ndns: { ${dns} }`
  const topology = parseTopology(text, { file: 'home.yaml', readFile: () => assert.fail() })
  return Object.entries(members).reduce(
    (spec, [name, host]) =>
      withEntity(spec, attachedEntity(spec, { name, lan: 'lan', host: host as HostId })),
    resolveTopology(topology, { entities: new Map(), lans: new Map() }, null, new Map())
  )
}

const used = (spec: Spec, domains: string[] = []): ReturnType<typeof usedNames> =>
  usedNames(spec, namesOf(spec), { network: 'home', domains, routed: ['10.0.0.0/24'] })

function answer(spec: Spec, name: string, domains?: string[]): string {
  const found = lookUp({ ...zoneOf(spec, namesOf(spec)), owner: used(spec, domains).names }, name, 'A')
  if (found === null) return 'forwarded'
  return found.exists ? found.records.map(({ data }) => data).join() : 'unknown'
}

test('the most specific entry decides', () => {
  const records = 'records: { "*.x.home.violin": nas, db.x.home.violin: [10.0.0.9, git] }'
  const spec = withBoundDns(network(`${records}, servers: { k8s.x.home.violin: nas }`), null)
  assert.deepEqual(
    ['a.b.x', 'db.x', 'a.k8s.x', 'x', 'y'].map((name) => answer(spec, `${name}.home.violin`)),
    ['10.0.0.1', '10.0.0.9,10.0.0.2', 'forwarded', '', 'unknown']
  )
})

test('a member takes over neither the name nor the target of a record', () => {
  const text = 'records: { git.home.violin: nas }'
  const spec = withBoundDns(network(text), null)
  for (const name of ['git', 'git.home.violin']) assert.equal(answer(spec, name), '10.0.0.1')
  assert.ok(
    hostsRows(namesOf(spec), used(spec).names, 'home.violin', '').every((row) => row.address === '10.0.0.1')
  )
  assert.match(dnsWarnings(spec).map(sentenceOf).join(), /the member git has no name/)
  const later = network(text, { nas: 'c', git: 'b' })
  assert.equal(answer({ ...spec, entities: later.entities }, 'git'), '')
  assert.throws(() => withBoundDns(later, spec), /nas now has another key/)
})

test('a member applies its own limits to a record that skipped the checks', () => {
  const names = ['a.corp.example', 'a.xcorp.example', 'a.office.violin', 'wpad.home.violin', '*.home.violin']
  const records = `records: { ${names.map((name) => `"${name}": 10.0.0.7`).join()}, out.home.violin: 192.0.2.1 }`
  const spec = network(`${records}, servers: { corp.example: [127.0.0.1, 192.168.1.1, "::ffff:7f00:1"] }`)
  assert.deepEqual([...used(spec).names.records], [['out.home.violin', []]])
  const { names: accepted, warnings } = used(spec, ['corp.example', 'office.violin'])
  assert.deepEqual([...accepted.records.keys(), ...accepted.servers], ['a.corp.example', 'out.home.violin'])
  assert.match(
    warnings.map(sentenceOf).join(),
    /--accept-domain a\.xcorp\.example --accept-domain corp\.example.*--accept-routes/
  )
})

test('rejects mistakes of the file', () => {
  for (const [dns, message] of [
    ['records: { git: nas }', /"git" is not a valid name/],
    ['records: { a.home.violin: 10.0.0.256 }', /neither an address nor/],
    ['records: { a.home.violin: nsa }', /nsa, which is no member/],
    ['records: { "*.home.violin": nas }', /every mistyped name/],
    ['servers: { office.violin: nas }', /another private network/],
    ['servers: { corp.example: 127.0.0.1 }', /cannot use "127.0.0.1"/]
  ] as const)
    assert.throws(() => withBoundDns(network(dns), null), message)
})

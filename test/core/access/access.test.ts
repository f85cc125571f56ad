/** Access rules from the file to the record: their checks, the keys behind their names, and `explain`. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { sentenceOf } from '#core/base/diagnosis.ts'
import { accessWarnings, missingVswitch, withBoundAccess } from '#core/access/bind.ts'
import { describeDecision, explain } from '#core/access/explain.ts'
import { boundPorts } from '#core/access/ports.ts'
import { canUseRoute, permittedOffers, withPermittedRoutes } from '#core/access/routes.ts'
import { acceptableRoutes } from '#core/networks/routers.ts'
import { exitWarnings, withDevice } from '#core/networks/devices.ts'
import { withGuests, withoutEntity } from '#core/layout/doors.ts'
import { editableTopology } from '#core/layout/editable-topology.ts'
import { specFromWire, specToWire } from '#core/records/format/spec-body.ts'
import { hostIdOf } from '#core/admission/host-id.ts'
import type { HostId, PublicKey } from '#core/base/ids.ts'
import type { Spec, SpecEntity } from '#core/spec/spec.ts'
import { writeTopologyText } from '#topology/output/write.ts'
import { parseTopology } from '#topology/parse.ts'
import { specEntity } from '../topologies.ts'

const idOf = (number: number): HostId => hostIdOf(String(number).repeat(64) as PublicKey)
const member = (name: string, number: number, more: Partial<SpecEntity> = {}): SpecEntity =>
  specEntity(name, {
    driver: 'tap',
    pinned: true,
    hosts: [idOf(number)],
    nics: [{ name: 'eth0', lan: 'lan', ips: [`10.0.0.${number}/24`] }],
    ...more
  })
const members = [
  member('nas', 1, { routes: [{ to: '192.168.7.0/24', via: '10.0.0.1' }] }),
  member('cafe', 2, { exit: true }),
  member('phone', 3, { hosts: [idOf(1), idOf(2)], device: { key: 'ab'.repeat(32) } })
]
const parse = (text: string) =>
  parseTopology(text, { file: 'home.yaml', readFile: () => assert.fail('no files') })

function applied(access: string, former: Spec | null = null, entities = members): Spec {
  const topology = parse(
    `name: home\nlans: { lan: { subnet: 10.0.0.0/24 } }\n${access && `access: ${access}`}`
  )
  const lans = [{ name: 'lan', subnet: '10.0.0.0/24', hosts: [] }]
  const written = topology.access === undefined ? {} : { access: topology.access }
  return withBoundAccess({ name: 'home', admit: 'members', lans, entities, ...written }, former)
}

const rules = `{
  groups: { constructor: [phone, cafe] },
  rules: [
    { from: cafe, to: nas, ports: 22, action: deny },
    { from: constructor, to: [nas, internet, 192.168.7.9], ports: [22, 53/udp, 8000-8100], action: allow }
  ],
  tests: [{ from: phone, to: nas, allow: [22, 8100], deny: [53, icmp] }],
  vswitch: nas }`

test('rules pass unchanged through the record and the exported file, and need the new format', () => {
  const spec = applied(rules)
  assert.deepEqual(specFromWire(specToWire(spec)).access, spec.access)
  assert.deepEqual(parse(writeTopologyText(editableTopology(spec, String), '').yaml).access, spec.access)
  assert.deepEqual(specFromWire(specToWire(applied('{}'))).access, {})
})

test('each port has its addresses, and only routers and exits have more', () => {
  assert.deepEqual(
    boundPorts(applied('')).map(({ hosts, addresses, routes, isExit }) => [
      hosts.length,
      addresses,
      routes,
      isExit
    ]),
    [
      [1, ['10.0.0.1'], ['192.168.7.0/24'], false],
      [1, ['10.0.0.2'], [], true],
      [2, ['10.0.0.3'], [], false]
    ]
  )
})

test('explain names the first rule that matches', () => {
  const decision = (from: string, to: string, port: string, spec = applied(rules)): string =>
    describeDecision(explain(spec, from, to, port))
  assert.equal(decision('cafe', '10.0.0.1', '22'), 'denied by rule 1 (deny cafe to nas: 22)')
  for (const to of ['nas', 'internet', '2001:db8::1', '192.168.7.9'])
    assert.match(decision('phone', to, '53/udp'), /^allowed by rule 2 /)
  for (const to of ['cafe', '192.168.7.8'])
    assert.equal(decision('phone', to, '22'), 'denied because no rule matches')
  assert.equal(decision('nas', 'cafe', 'icmp', applied('')), 'allowed because home has no access rules')
  assert.throws(() => decision('phone', 'nsa', '22'), /"nsa" is no member or device/)
  assert.throws(() => decision('phone', '10.0.0.9', '22'), /is no member or device/)
  assert.throws(() => decision('phone', 'nas', '1-2'), /is not a port/)
})

test('a name keeps its key until the file gives it another', () => {
  const former = applied(rules)
  const replaced = members.with(2, member('phone', 3, { device: { key: 'cd'.repeat(32) } }))
  assert.equal(explain({ ...former, entities: replaced }, 'phone', 'nas', '22').allowed, false)
  assert.throws(() => applied(rules, former, replaced), /phone now has another key/)
  const kept = applied('', former, replaced)
  assert.deepEqual(kept.access, former.access)
  assert.match(
    accessWarnings(kept).map(sentenceOf).join(),
    /^phone in the access rules stands for a key that is not in home; /
  )
  assert.deepEqual([accessWarnings(kept, 'phone').length, accessWarnings(kept, 'nas').length], [1, 0])
  const given = applied(rules.replace('{', `{ keys: { phone: device-${'cd'.repeat(32)} },`), former, replaced)
  assert.equal(explain(given, 'phone', 'nas', '22').allowed, true)
  assert.deepEqual(accessWarnings(given), [])
  assert.equal(applied('{ default: allow }', former).access, undefined)
})

test('a device that is removed and added again keeps its rules, and an old file cannot undo that', () => {
  const denying = '{ rules: [{ from: phone, to: nas, action: deny }, { from: members, to: members }] }'
  const device = { name: 'phone', key: 'cd'.repeat(32), portals: [idOf(1)] }
  const again = withDevice(withoutEntity(applied(denying), 'phone'), device)
  assert.equal(explain(again, 'phone', 'nas', '22').allowed, false)
  assert.deepEqual(accessWarnings(again), [])
  assert.deepEqual(applied(denying, again, [...again.entities]).access, again.access)
  const exported = denying.replace('{', `{ keys: { phone: device-${'ab'.repeat(32)} },`)
  assert.throws(() => applied(exported, again, [...again.entities]), /key of a removed device for phone/)
  // A device gets none of the rights of a former host.
  const namesake = withDevice(withoutEntity(applied(rules), 'cafe'), { ...device, name: 'cafe' })
  assert.equal(explain(namesake, 'cafe', 'nas', '53/udp').allowed, false)
})

test('a file without the vLAN of the members is refused', () => {
  const file = (lan: string) => parse(`name: home\nlans: { ${lan}: { subnet: 10.0.0.0/24 } }`)
  assert.equal(withGuests(file('lan'), applied('')).entities.length, members.length)
  assert.throws(() => withGuests(file('lan1'), applied('')), /lacks the vLAN lan, on which the members/)
})

test('the loss of the last trusted vSwitch or of the exit of a device is reported', () => {
  const phone = member('phone', 3, { hosts: [idOf(1)], device: { key: 'ab'.repeat(32), exit: idOf(2) } })
  const spec = applied(rules, null, members.with(2, phone))
  assert.deepEqual([missingVswitch(spec), exitWarnings(spec)], [null, []])
  assert.match(missingVswitch(withoutEntity(spec, 'nas')) ?? '', /names no host of home/)
  assert.match(exitWarnings(withoutEntity(spec, 'cafe')).map(sentenceOf).join(), /^the exit of phone is gone/)
})

test('a mistake in the rules is refused with its place', () => {
  for (const [access, error] of [
    ['{ rules: [{ from: nsa, to: nas }] }', /name nsa, which is no member/],
    ['{ rules: [{ from: cafe, to: nas, ports: 70000 }] }', /home.yaml:3:\d+.*is not a port/],
    ['{ rules: [{ from: cafe, to: nas, ports: [22, 90-80] }] }', /home.yaml:3:\d+.*is not a port/],
    ['{ rules: [{ from: cafe, to: nas, port: 22 }] }', /home.yaml:3:\d+.*port/],
    ['{ rules: [{ from: 10.0.0.2, to: nas }] }', /10.0.0.2 is inside home/],
    ['{ rules: [{ from: internet, to: nas }] }', /rule 1: only members and devices open/],
    ['{ rules: [{ from: cafe, to: 10.0.0.1 }] }', /rule 1: 10.0.0.1 is inside home/],
    ['{ groups: { Admins: nas } }', /home.yaml:3:\d+.*"Admins" is not a valid name/],
    ['{ groups: { members: nas } }', /cannot be named members/],
    ['{ groups: { a: nas, b: a } }', /the group b contains a/],
    ['{ tests: [{ from: cafe, to: nas }] }', /test 1 has no ports/],
    [
      '{ tests: [{ from: members, to: nas, allow: 22 }] }',
      /test 1 fails: cafe to nas, 22, is denied because no rule/
    ],
    ['{ vswitch: phone }', /names no host/],
    ['{ default: allow, vswitch: nas }', /removes all access rules/]
  ] as const)
    assert.throws(() => applied(access), error, access)
})

test('a site needs its router and the new format, and only its hosts open connections', () => {
  const rule = 'rules: [{ from: 192.168.0.0/16, to: cafe, ports: 22 }]'
  const spec = applied(
    `{ sites: { nas: 192.168.7.0/24 }, ${rule}, tests: [{ from: 192.168.7.9, to: cafe, allow: 22, deny: 23 }] }`
  )
  assert.deepEqual(specFromWire(specToWire(spec)).access, spec.access)
  assert.deepEqual(parse(writeTopologyText(editableTopology(spec, String), '').yaml).access, spec.access)
  assert.throws(() => explain(spec, '192.168.8.9', 'cafe', '22'), /cannot open connections/)
  assert.throws(() => applied(`{ ${rule} }`), /`from: 192.168.0.0\/16` is at no site/)
  assert.throws(() => applied('{ sites: { nsa: 192.168.7.0/24 } }'), /nsa, which is no member/)
  for (const subnet of ['10.0.0.0/8', '8.8.8.0/24', 'fd00::/64'])
    assert.throws(() => applied(`{ sites: { nas: "${subnet}" } }`), /is not the subnet of a site/)
})

test('a member that offers a route into the site of another does not get its traffic', () => {
  const thief = member('thief', 4, { routes: [{ to: '192.168.0.0/16', via: '10.0.0.4' }] })
  const spec = applied('{ sites: { nas: 192.168.7.0/24 } }', null, [thief, ...members])
  assert.deepEqual(acceptableRoutes(withPermittedRoutes(spec), 'cafe'), members[0]?.routes)
})

test('a wider route is the fallback of a subnet, unless the rules forbid that; an exit is none', () => {
  const office = member('office', 4, { routes: [{ to: '192.168.0.0/16', via: '10.0.0.4' }] })
  for (const [access, expected] of [
    ['', ['192.168.7.0/24 10.0.0.4']],
    ['{ sites: { nas: 192.168.7.0/24, office: 192.168.0.0/16 } }', ['192.168.7.0/24 10.0.0.4']],
    ['{ sites: { nas: 192.168.7.0/24, office: 192.168.8.0/24 } }', []],
    ['{ routes: { nas: 192.168.7.0/24 } }', []]
  ] as const) {
    const offers = permittedOffers(applied(access, null, [office, ...members]), '')
    const fallbacks = offers.filter(({ wider }) => wider !== undefined).map(({ to, via }) => `${to} ${via}`)
    assert.deepEqual(fallbacks, expected, access)
  }
})

test('`routes:` permits only offers within the subnets of their router, also in the filter', () => {
  for (const [access, count] of [
    ['{ routes: { nas: 192.168.0.0/16 } }', 1],
    ['{ groups: { routers: nas }, routes: { routers: 192.168.7.0/24 } }', 1],
    ['{ routes: {}, sites: { nas: 192.168.7.0/24 } }', 1],
    ['{ routes: { nas: 192.168.7.0/25, cafe: 192.168.7.0/24 } }', 0],
    ['{ routes: {} }', 0]
  ] as const) {
    const spec = applied(access)
    assert.equal(acceptableRoutes(withPermittedRoutes(spec), 'cafe').length, count, access)
    assert.equal(boundPorts(spec)[0]?.routes.length, count, access)
    assert.deepEqual(specFromWire(specToWire(spec)).access, spec.access)
    assert.deepEqual(parse(writeTopologyText(editableTopology(spec, String), '').yaml).access, spec.access)
  }
  assert.throws(() => applied('{ routes: { nas: 198.51.100.0/24 } }'), /not the subnet of a site/)
  assert.throws(() => applied('{ routes: { members: 192.168.7.0/24 } }'), /contains members/)
  assert.throws(() => applied('{ routes: { nobody: 192.168.7.0/24 } }'), /no member, device or group/)
})

test('a member has a use for a route only if a rule connects it or its site with that subnet', () => {
  const own = '192.168.7.0/24'
  const far = '172.30.0.0/24'
  for (const [access, expected] of [
    ['rules: [{ from: members, to: [members, internet] }]', false],
    [`rules: [{ from: cafe, to: ${far} }]`, false],
    ['rules: [{ from: nas, to: 172.30.0.5, ports: 80 }]', true],
    [`rules: [{ from: nas, to: 172.16.0.0/12, action: deny }, { from: members, to: ${far} }]`, false],
    [`rules: [{ from: nas, to: ${far}, ports: 22, action: deny }, { from: members, to: ${far} }]`, true],
    [`sites: { cafe: ${far} }, rules: [{ from: ${far}, to: nas }]`, true],
    [`sites: { nas: ${own} }, rules: [{ from: ${own}, to: ${far} }]`, true]
  ] as const)
    assert.equal(
      canUseRoute(applied(`{ ${access} }`).access, members[0] as SpecEntity, far),
      expected,
      access
    )
})

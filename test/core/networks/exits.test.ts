import assert from 'node:assert/strict'
import { test } from 'node:test'
import { mayUseExit } from '#core/access/exit-users.ts'
import { hostIdOf } from '#core/admission/host-id.ts'
import type { HostId, PublicKey } from '#core/base/ids.ts'
import { attachedEntity } from '#core/layout/attached-entity.ts'
import { withEntity } from '#core/layout/doors.ts'
import { chooseExit, exitsOf, maxExits, wantedExits, withExit } from '#core/networks/exits.ts'
import { networkTopology } from '#core/layout/networks.ts'
import { resolveTopology } from '#core/layout/resolve.ts'
import { specFromWire, specToWire } from '#core/records/format/spec-body.ts'
import type { AccessRule } from '#core/spec/access/words.ts'

const hostOf = (n: number): HostId => hostIdOf(`${10 + n}`.repeat(32) as PublicKey)
const names = Array.from({ length: maxExits + 1 }, (_, n) => `h${n}`)
const members = names.reduce(
  (spec, name, n) => withEntity(spec, attachedEntity(spec, { name, lan: 'lan', host: hostOf(n) })),
  resolveTopology(
    networkTopology('home', '10.84.3.0/24', 'members'),
    { entities: new Map(), lans: new Map() },
    null
  )
)
const home = ['h1', 'h2', 'h3'].reduce((spec, name) => withExit(spec, name, true), members)

test('only a record with an exit needs the newer format', () => {
  assert.deepEqual(exitsOf(specFromWire(specToWire(home))), exitsOf(home))
  const one = withExit(members, 'h1', true)
  assert.deepEqual(withExit(one, 'h1', false), members)
})

test('an exit is a member, and their number is limited', () => {
  assert.throws(() => withExit(members, 'nas', true), /no host of home is named nas/)
  assert.throws(
    () => names.reduce((spec, name) => withExit(spec, name, true), members),
    /already has 16 exits/
  )
})

test('a host begins with its first exit, keeps another, and never takes one that it did not choose', () => {
  const exits = wantedExits(exitsOf(home), [hostOf(3), hostOf(0), hostOf(1)])
  const after = (current: string | null) => chooseExit(exits, current, () => null).exit?.name
  assert.deepEqual([after(null), after('10.84.3.2'), after('10.84.3.3')], ['h3', 'h1', 'h3'])
})

test('a member can use an exit if the rules allow it some public address', () => {
  const may = (...rules: readonly Omit<AccessRule, 'from'>[]): boolean =>
    mayUseExit(
      { ...home, access: { rules: rules.map((rule) => ({ from: ['members'], ...rule })) } },
      hostOf(0)
    )
  assert.ok(mayUseExit(home, hostOf(0)))
  assert.ok(may({ to: ['internet'], ports: ['123/udp'] }))
  assert.ok(may({ to: ['198.51.100.0/24'] }))
  assert.ok(may({ to: ['internet'], ports: ['443'], action: 'deny' }, { to: ['internet'] }))
  assert.ok(!may({ to: ['members', '192.168.7.0/24'] }))
  assert.ok(!may({ to: ['internet'], action: 'deny' }, { to: ['internet'] }))
})

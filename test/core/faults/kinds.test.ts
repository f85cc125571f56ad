import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { listFaults, ruleId } from '#core/faults/active.ts'
import { expandGroups, soleName } from '#core/faults/groups.ts'
import { definitionOf, type FaultKind, faultKinds, parseFault } from '#core/faults/kinds.ts'

test('a clock offset has an optional sign and whole milliseconds', () => {
  const offsetOf = (by: string) => (parseFault('clock', ['a'], { by }) as any).offsetS
  const texts = ['+5s', '-2h', '1.5m', '-250ms', '0', '-0s', '-3650d']
  assert.deepEqual(texts.map(offsetOf), [5, -7_200, 90, -0.25, 0, 0, -315_360_000])
  for (const text of ['', '5', '+', '--5s', '3651d', '5s\n', 'soon'])
    assert.throws(() => offsetOf(text), { code: 'usage', remedy: /up to 3650d/ }, text)
})

test('each invalid option of a fault is named', () => {
  const mistakes: [FaultKind, object, RegExp][] = [
    ['partition', { port: 70_000 }, /"70000" is not a valid port/],
    ['partition', { for: '0s' }, /"0s" is not a time for a fault/],
    ['delay', { by: '1ms', rate: 'fast' }, /"fast" is not a valid rate/],
    ['disk', { mode: 'broken' }, /"broken" is not a fault of a disk/],
    ['disk', { mode: 'full', by: '1s' }, /a full disk has no delay/]
  ]
  for (const [kind, options, message] of mistakes)
    assert.throws(() => parseFault(kind, ['a', 'b'], options), { code: 'usage', message })
})

test('Python has the options of each fault', () => {
  const source = readFileSync(new URL('../../../python/violin/client.py', import.meta.url), 'utf8')
  for (const kind of Object.keys(faultKinds) as FaultKind[]) {
    const [, keywords = ''] = new RegExp(`def ${kind}\\([^)*]*\\*,([^)]*)\\)`).exec(source) ?? []
    const names = Array.from(keywords.matchAll(/(\w+):/g), ([, name = '']) => name.replaceAll('_', ''))
    assert.deepEqual(
      names,
      definitionOf(kind).options.map((name) => name.toLowerCase()),
      kind
    )
  }
})

const host = (name: string, words = {}) => ({ name, kind: 'host' as const, nics: [{ lan: 'l' }], ...words })
const service = { container: { service: {} } }
const named = {
  lans: [{ name: 'l' }],
  counts: { db: 2 },
  entities: [
    ...['db1', 'db2', 'db3', 'pc', 'pc-2'].map((name) => host(name)),
    host('web', service),
    host('web-2', { ...service, alias: 'web' }),
    host('r', { kind: 'router' })
  ]
}

test('a group can name a `count:`, replicas, and all others', () => {
  const expand = (...groups: string[]) =>
    expandGroups(
      named,
      groups.map((group) => group.split(','))
    ).map(String)
  assert.deepEqual(expand('db', 'web'), ['db1,db2', 'web,web-2'])
  assert.deepEqual(expand('pc', soleName(named, 'web')), ['pc', 'web'])
  assert.deepEqual(expand('db,web-1', 'others'), ['db1,db2,web', 'db3,pc,pc-2,web-2'])
  assert.deepEqual(expand('l', 'others,nobody'), ['l', 'nobody'])
})

test('each fault has an id that follows from its value', () => {
  const cut = { from: ['a', 'b'], to: ['c'] }
  assert.equal(ruleId(cut), ruleId({ from: ['c'], to: ['b', 'a'], endsAt: 1 }))
  const variants = [cut, { ...cut, oneWay: true as const }, { ...cut, port: 80 }, { ...cut, delay: '1ms' }]
  assert.equal(new Set(variants.map(ruleId)).size, variants.length)
  const faults = { program: 'paused', disk: { mode: 'slow', delayMs: 50 }, endsAt: { program: 0 } } as const
  assert.deepEqual(listFaults({ entities: [{ name: 'a', faults }] }), [
    { id: 'disk-a', description: 'the disk of a is slow by 50ms' },
    { id: 'pause-a', description: 'the program of a is paused', endsAt: 0 }
  ])
})

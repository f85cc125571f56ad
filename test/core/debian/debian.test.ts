import assert from 'node:assert/strict'
import { test } from 'node:test'
import { withDependencies } from '#core/debian/dependencies.ts'
import { parseIndex } from '#core/debian/package-index.ts'
import { compareVersions } from '#core/debian/version.ts'

/** Returns the sorted selection for some names, from packages of version 1 with these fields. */
function selection(names: string, packages: Readonly<Record<string, string>>): string {
  const stanzas = Object.entries(packages).map(([name, fields]) => `Package: ${name}\nVersion: 1\n${fields}`)
  const selected = withDependencies(parseIndex(stanzas.join('\n\n')), names.split(' '))
  return selected
    .map(({ name }) => name)
    .toSorted()
    .join(' ')
}

test('orders versions as dpkg does', () => {
  const ascending = '1~~ 1~rc1 1 1-1~deb13u1 1-1 1-1+b1 1-1+deb13u1 1-2 1a 1+a 1-1-1 1.9 1.10 1:0'.split(' ')
  for (const [i, a] of ascending.entries())
    for (const [j, b] of ascending.entries())
      assert.equal(Math.sign(compareVersions(a, b)), Math.sign(i - j), `${a} and ${b}`)
  assert.equal(compareVersions('0:1.01-0', '1.1'), 0)
})

test('selects the newest version, whichever suite lists it', () => {
  const index = parseIndex('Package: a\nVersion: 1.10\n\nPackage: a\nVersion: 1.9')
  for (const order of [index, index.toReversed()])
    assert.deepEqual(withDependencies(order, ['a']), [index[0]])
})

test('follows Depends and Pre-Depends through a cycle, but not Recommends', () => {
  const packages = { a: 'Depends: b:any (>= 1)\nRecommends: d', b: 'Pre-Depends: c, a', c: '', d: '' }
  assert.equal(selection('a', packages), 'a b c')
})

test('takes the first alternative with a suitable version, unless another one is needed anyway', () => {
  const packages = { a: 'Depends: absent | b (>> 1) | c | d', b: '', c: '', d: '', e: 'Depends: d' }
  assert.equal(selection('a', packages), 'a c')
  assert.equal(selection('a e', packages), 'a d e')
})

test('takes the provider with the highest priority that provides a suitable version', () => {
  const providers = { b: 'Provides: v (= 2)\nPriority: optional', c: 'Provides: v\nPriority: required' }
  assert.equal(selection('a', { a: 'Depends: v', ...providers }), 'a c')
  assert.equal(selection('a', { a: 'Depends: v (<< 3)', ...providers }), 'a b')
})

test('a user can name a virtual package only if it has one provider', () => {
  assert.equal(selection('v', { a: 'Provides: v' }), 'a')
  assert.throws(() => selection('v', { a: 'Provides: v', b: 'Provides: v' }), { remedy: /such as a, b$/ })
})

test('names a missing package and an unmet dependency', () => {
  assert.throws(() => selection('b', { a: '' }), /Debian has no package b$/)
  assert.throws(() => selection('a', { a: 'Depends: b (= 2) | c', b: '' }), /a needs b = 2 or c, which/)
})

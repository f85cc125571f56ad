import assert from 'node:assert/strict'
import { test } from 'node:test'
import { isName } from '#core/base/name.ts'
import { digestNameOf, imageNameOf, parseReference, requireReference } from '#core/spec/image-reference.ts'

const digest = `sha256:${'0f'.repeat(32)}`

test('reads references as docker does', () => {
  const references: readonly (readonly [string, string, string, string])[] = [
    ['nginx:1.25', 'docker.io', 'library/nginx', '1.25'],
    ['frrouting/frr:10.2', 'docker.io', 'frrouting/frr', '10.2'],
    ['quay.io/frrouting/frr', 'quay.io', 'frrouting/frr', 'latest'],
    ['localhost:5000/web', 'localhost:5000', 'web', 'latest'],
    ['localhost/a/b:x', 'localhost', 'a/b', 'x'],
    ['127.0.0.1:5000/a/b_c:V1.0', '127.0.0.1:5000', 'a/b_c', 'V1.0'],
    ['[::1]:5000/a', '[::1]:5000', 'a', 'latest'],
    [`ghcr.io/a/b@${digest}`, 'ghcr.io', 'a/b', digest],
    [`ghcr.io/a/b:1@${digest}`, 'ghcr.io', 'a/b', digest]
  ]
  for (const [text, registry, repository, version] of references)
    assert.deepEqual(parseReference(text), { registry, repository, version }, text)
})

test('names and hashes of images on hosts, and invalid texts, are no references', () => {
  const bad = [
    'nginx',
    'my_image',
    '0f'.repeat(32),
    '',
    ':',
    'a:',
    '/a:1',
    'A/b:1',
    'a//b',
    'a/../b',
    'a b/c',
    'a/b:c d',
    'a/b@sha256:12'
  ]
  for (const text of [...bad, 'http://a/b', 'x.io/', 'a\n/b']) assert.equal(parseReference(text), null, text)
})

test('an invalid reference is refused with the way to write it', () => {
  assert.throws(() => requireReference('x.io/Web:1'), /"x.io\/Web:1" is not a valid container image/)
})

test('a reference has its own valid name on hosts', () => {
  const references = ['a/frr:10.2', 'b/frr:10.2', 'a/frr:10-2', `a/frr@${digest}`, `a/${'long'.repeat(30)}:1`]
  const names = references.map(imageNameOf)
  for (const name of names) assert.ok(isName(name), name)
  assert.equal(new Set(names).size, references.length)
  assert.match(names[0] ?? '', /^frr-10-2-[0-9a-z]+$/)
  assert.equal(imageNameOf('docker.io/library/nginx:latest'), imageNameOf('nginx:latest'))
  assert.equal(imageNameOf('router'), 'router')
  assert.ok(isName(digestNameOf(digest)))
})

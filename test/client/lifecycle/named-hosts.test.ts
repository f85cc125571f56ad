import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Service } from '#api/contract.ts'
import { readRequest } from '#client/lifecycle/source.ts'

test('a topology that names an unknown host is refused before its image is built', async (t) => {
  const service = {
    images: () => Promise.resolve([]),
    hosts: () => Promise.resolve([{ id: 'id', name: 'laptop', state: 'alive' }])
  } as unknown as Service
  const buildImage = t.mock.fn(() => Promise.resolve())
  const read = (on: string) => {
    const text = `name: ring\nlans: {}\nhosts: { a: { image: router, on: ${on} } }`
    return readRequest(service, { text, file: 'ring.yaml', folder: '.' }, { buildImage })
  }
  await assert.rejects(read('p1'), { code: 'unknown-host', remedy: 'known hosts: laptop' })
  assert.equal(buildImage.mock.callCount(), 0)
  await read('laptop')
  assert.equal(buildImage.mock.callCount(), 1)
})

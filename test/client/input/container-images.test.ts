import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import type { ImageRow } from '#api/results.ts'
import { imageNameOf } from '#core/spec/image-reference.ts'
import { readTopology } from '#client/input/topology-file.ts'
import { scratchFolder } from '../../support/scratch-folder.ts'

test('the container images of a topology are pulled once, unless the host has them', async (t) => {
  const folder = scratchFolder(t)
  const file = join(folder, 'lab.yaml')
  const hosts = ['localhost:5/web:1', 'localhost:5/web:1', 'localhost:5/frr:2', 'tiny']
    .map((image, index) => `  h${index}: { lan: a, image: "${image}" }\n`)
    .join('')
  writeFileSync(file, `name: lab\nlans: { a: { subnet: 10.0.0.0/24 } }\nhosts:\n${hosts}`)
  const row = { names: [imageNameOf('localhost:5/frr:2')], bytes: 1 } as unknown as ImageRow
  const service = { images: () => Promise.resolve([row]) }
  const pulled: string[] = []
  const pullImage = async (image: string): Promise<void> => void pulled.push(image)
  const { entities } = await readTopology(file, service, { pullImage })
  assert.deepEqual(pulled, ['localhost:5/web:1'])
  assert.equal(entities[2]?.image, 'localhost:5/frr:2')
  await assert.rejects(readTopology(file, service), /lab.yaml:4:\d+: .*localhost:5\/web:1/)
})

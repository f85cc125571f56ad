import assert from 'node:assert/strict'
import { join } from 'node:path'
import { test } from 'node:test'
import type { Service } from '#api/contract.ts'
import type { ImageRow } from '#api/results.ts'
import { findImages, pullImages } from '#client/input/lab-images.ts'
import { ViolinError } from '#core/base/errors.ts'
import { imageNameOf } from '#core/spec/image-reference.ts'
import { ImageStore } from '#images/store.ts'
import { needs } from '../../support/abilities.ts'
import { startRegistry } from '../../images/registry.ts'
import { layerOf } from '../../images/saved-image.ts'
import { scratchFolder } from '../../support/scratch-folder.ts'

const withBusybox = needs('the guest system')

/** A daemon that has one image, and whose members have none. */
function daemonWith(image: string): Service {
  const row = { names: [imageNameOf(image)], bytes: 1 } as unknown as ImageRow
  return {
    images: () => Promise.resolve([row]),
    pullImage: () => {
      throw new ViolinError('image-missing', 'no member has it', 'wait')
    }
  } as unknown as Service
}

test(
  'images of a lab come from this host or their registry, and each other one has its reason',
  withBusybox,
  async (t) => {
    const dir = scratchFolder(t)
    await using registry = await startRegistry({
      layers: [await layerOf([['etc/motd', 'hello']])],
      config: {}
    })
    const own = 'own:1'
    const remote = `${registry.host}/lab/web:1.2`
    const wrong = `${registry.host}/lab/web:9`
    const unreachable = ['127.0.0.1:1/a:1', '127.0.0.1:1/b:1']
    const service = daemonWith(own)
    const missing = await pullImages({ service, dir })([own, remote, wrong, ...unreachable])
    assert.deepEqual([...missing.keys()].toSorted(), [wrong, ...unreachable].toSorted())
    for (const image of unreachable)
      assert.match(missing.get(image) ?? '', /127\.0\.0\.1:1 failed: .*; import it/)
    assert.ok(missing.get(wrong)?.endsWith(`violin image build host --as ${wrong} --with PACKAGES`))
    assert.ok((await new ImageStore(join(dir, 'images')).find(imageNameOf(remote))) !== null)
    assert.match(
      (await findImages(service)([own, remote])).get(remote) ?? '',
      /download it: violin image pull 127/
    )
  }
)

test('without a daemon, no image of a lab is pulled', async () => {
  const service = {
    images: () => Promise.reject(new ViolinError('not-running', 'no daemon is running', 'start it'))
  } as unknown as Service
  const missing = await pullImages({ service, dir: '/nonexistent' })(['127.0.0.1:1/a:1'])
  assert.match(missing.get('127.0.0.1:1/a:1') ?? '', /no daemon is running/)
})

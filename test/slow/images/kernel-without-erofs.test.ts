/** Tests a host whose own kernel is one that release 0.6.0 has built. */
import assert from 'node:assert/strict'
import { copyFileSync, mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { kernelImageName } from '#core/spec/image.ts'
import { kernelProgram, standardKernel } from '#images/find-kernel.ts'
import { ImageStore } from '#images/store.ts'
import { giveRouterImage } from '../../images/router-image.ts'
import { makeWorld } from '../../slice/machines/uml-world.ts'

test('only a machine with an image falls back to the standard kernel, and warns', async () => {
  using world = await makeWorld()
  const hash = await giveRouterImage(world.folder)
  const store = new ImageStore(join(world.folder, 'images'))
  const staging = await store.staging()
  mkdirSync(join(staging, 'root'))
  // Debian's kernel has EROFS only as a module.
  copyFileSync(standardKernel(store.folder).kernel, join(staging, 'root', kernelProgram))
  await store.name(kernelImageName, await store.seal(staging))

  await using tiny = await world.start({ name: 'tiny' })
  await using router = await world.start({ name: 'router', image: { name: 'router', hash }, memoryMiB: 96 })
  await Promise.all([tiny.until('running'), router.until('running')])
  assert.deepEqual(tiny.warnings, [])
  assert.match(router.warnings.join(), /lacks EROFS; run `violin kernel build` again/)
})

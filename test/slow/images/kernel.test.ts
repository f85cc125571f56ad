import assert from 'node:assert/strict'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { findKernel, machineKernel } from '#images/find-kernel.ts'
import { checkBoot, newestSource } from '#images/kernel.ts'
import { ImageStore } from '#images/store.ts'
import { buildTiny } from '#images/tiny.ts'
import { preloadPath } from '../../support/kernel.ts'
import { scratchFolder } from '../../support/scratch-folder.ts'
import { debianKernel } from '#images/system.ts'

test('virtual machines use the image with the name of the kernel, while the host has it', async (t) => {
  const folder = scratchFolder(t)
  const store = new ImageStore(folder)
  const add = async (...files: readonly string[]): Promise<string> => {
    const staging = await store.staging()
    mkdirSync(join(staging, 'root'))
    for (const file of files) writeFileSync(join(staging, 'root', file), 'x', { mode: 0o755 })
    const image = await store.seal(staging)
    await store.name('kernel', image)
    return store.rootOf(image)
  }
  assert.equal(findKernel(folder), null)
  const root = await add('linux.uml')
  assert.equal(findKernel(folder), join(root, 'linux.uml'))
  // Images of release 0.2.0 have no C library.
  assert.equal(machineKernel(folder).libc, join(folder, 'tiny/current/libc.so.6'))
  const newer = await add('linux.uml', 'libc.so.6', 'ld-linux-x86-64.so.2')
  const { kernel, libc, isChosen } = machineKernel(folder)
  assert.deepEqual([kernel, libc, isChosen], [join(newer, 'linux.uml'), join(newer, 'libc.so.6'), true])
  await store.remove((await store.find('kernel')) as NonNullable<Awaited<ReturnType<typeof store.find>>>)
  assert.equal(findKernel(folder), null)
  await add('something')
  assert.equal(findKernel(folder), null)
})

test('the kernel is built from the newest source that the archive lists', () => {
  const names = ['6.12', '7.9', '7.10', '7.3', '7.11-dbg'].map((version) => `linux-source-${version}`)
  assert.equal(newestSource(['linux-source', ...names]), 'linux-source-7.10')
})

test('only a kernel that boots and halts can replace the present one', { timeout: 60_000 }, async (t) => {
  const folder = scratchFolder(t)
  const { initrd } = await buildTiny(folder)
  const kernel = { ...debianKernel, preload: preloadPath, isChosen: true }
  await checkBoot({ ...kernel, kernel: process.env['UML_KERNEL'] ?? kernel.kernel }, initrd)
  await assert.rejects(checkBoot(kernel, '/dev/null'), { code: 'boot-failed' })
})

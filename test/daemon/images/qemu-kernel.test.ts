/** The first use of the kernel for QEMU in a checkout. */
import assert from 'node:assert/strict'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test, type TestContext } from 'node:test'
import { setImmediate as settled } from 'node:timers/promises'
import { ViolinError } from '#core/base/errors.ts'
import { tinyImage } from '#core/spec/image.ts'
import { QemuKernel } from '#daemon/images/qemu-kernel.ts'
import { scratchFolder } from '../../support/scratch-folder.ts'

const machine = { driver: 'qemu', image: tinyImage } as const

interface Installation {
  isCheckout: boolean
  isOnline: boolean
  isPresent: boolean
  attempts: number
}

/** Returns the kernel of a host that asks again after each change, as the reconciler does. */
function open(t: TestContext, given: Partial<Installation>): [QemuKernel, Installation] {
  const folder = scratchFolder(t)
  t.mock.timers.enable({ apis: ['setTimeout'] })
  const state = { isCheckout: true, isOnline: true, isPresent: false, attempts: 0, ...given }
  const kernel: QemuKernel = new QemuKernel(
    { folder, rootOf: () => folder },
    () => kernel.waitsFor(machine),
    {
      canFetch: () => state.isCheckout,
      isPresent: () => state.isPresent,
      async install(tiny, _signal, onProgress) {
        state.attempts++
        if (state.isOnline) onProgress('1.5 of 105.0 MiB')
        await settled()
        if (!state.isOnline && !state.isPresent) throw new ViolinError('tool-missing', 'offline', 'connect')
        mkdirSync(join(tiny, 'current/pc'), { recursive: true })
        writeFileSync(join(tiny, 'current/pc/vmlinuz'), '')
      }
    }
  )
  return [kernel, state]
}

test('machines of QEMU wait for one download, and other machines cause none', async (t) => {
  const [kernel, state] = open(t, {})
  assert.deepEqual([kernel.waitsFor({ ...machine, driver: 'uml' }), state.attempts], [null, 0])
  for (const _ of [1, 2])
    assert.equal(kernel.waitsFor(machine), 'downloading the kernel for QEMU: 1.5 of 105.0 MiB')
  await settled()
  assert.deepEqual([kernel.waitsFor(machine), state.attempts], [null, 1])
})

test('a package downloads nothing', (t) => {
  const [kernel, state] = open(t, { isCheckout: false })
  assert.deepEqual([kernel.waitsFor(machine), state.attempts], [null, 0])
})

test('retries ever more rarely, but notices at once that the user has fetched the kernel', async (t) => {
  const [kernel, state] = open(t, { isOnline: false })
  const poll = async (): Promise<void> => {
    t.mock.timers.tick(5_000)
    await settled()
  }
  kernel.waitsFor(machine)
  await settled()
  assert.equal(kernel.waitsFor(machine), 'waiting for the kernel for QEMU: offline; connect')
  for (let count = 0; count < 20; count++) await poll()
  assert.equal(state.attempts, 4)
  state.isPresent = true
  await poll()
  assert.equal(kernel.waitsFor(machine), null)
})

/** Tests what a jail sees of QEMU and KVM. /dev/zero stands in for the device. */
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { test } from 'node:test'
import { createQemuView, qemuViewArguments } from '#daemon/slices/qemu-view.ts'
import { hideView, showView } from '#daemon/slices/views.ts'
import { busyboxPath } from '#process/guest-system.ts'
import { fileNeeds, forMachines, program } from '../../support/abilities.ts'

await fileNeeds(
  ...forMachines,
  program('qemu-img', 'qemu-utils'),
  program('qemu-system-x86_64', 'qemu-system-x86')
)

test('a jail of the same user can open the device only after it was shown', async (context) => {
  const daemon = join(mkdtempSync(join(tmpdir(), 'violin-view-')), 'daemon')
  mkdirSync(daemon)
  createQemuView(daemon)
  const jail = spawn(
    'bwrap',
    [
      ['--unshare-all', '--die-with-parent', '--ro-bind', busyboxPath, '/busybox', '--dev', '/dev'],
      ['--ro-bind', daemon, '/daemon', ...qemuViewArguments('/daemon', '/dev/zero'), '/busybox', 'sh']
    ].flat()
  )
  context.after(async () => {
    await once(jail.stdin.end(), 'close')
    rmSync(join(daemon, '..'), { recursive: true })
  })
  const lines = createInterface(jail.stdout)[Symbol.asyncIterator]()
  const seen = async (): Promise<unknown> => {
    const paths = '/usr/bin/qemu-img /usr/share/qemu'
    jail.stdin.write(`echo $(/busybox head -c 3 /dev/kvm | /busybox wc -c; /busybox ls -dL ${paths})\n`)
    return (await lines.next()).value
  }
  await seen()
  hideView(daemon, 'qemu')
  assert.equal(await seen(), '0')
  showView(daemon, 'qemu')
  assert.equal(await seen(), '3 /usr/bin/qemu-img /usr/share/qemu')
})

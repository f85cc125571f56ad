/** Tests hosts with another QEMU, and with a KVM that does not work. Neither sees the devices of this computer. */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { test } from 'node:test'
import { execute } from '../systems/execute.ts'
import { bootstrap, cached } from '../systems/systems.ts'
import type { Outcome } from './one-machine.ts'

async function boot(acceleration: string, source: string, target: string): Promise<Outcome> {
  const view = ['--bind', '/', '/', '--dev', '/dev', '--unshare-net', '--die-with-parent']
  const program = [process.execPath, join(import.meta.dirname, 'one-machine.ts'), acceleration]
  return JSON.parse(await execute('bwrap', [...view, '--dev-bind', source, target, ...program])) as Outcome
}

test('the default memory is enough with the QEMU of Debian 13', async (t) => {
  const packages = ['qemu-system-x86', 'bubblewrap', 'coreutils', 'dash', 'libstdc++6', 'libatomic1']
  const folder = await cached('trixie-host', packages, (path) =>
    bootstrap('extract', 'trixie', packages, join(path, 'root'))
  )
  const { warnings, freeMiB } = await boot('tcg', join(folder, 'root/usr'), '/usr')
  t.diagnostic(`${freeMiB} MiB are free`)
  assert.deepEqual(warnings, [])
  assert.ok(freeMiB > 64)
})

test('a machine that fails to start with KVM is emulated, and has a warning', async (t) => {
  const { states, warnings, freeMiB } = await boot('kvm', '/dev/null', '/dev/kvm')
  t.diagnostic(`${freeMiB} MiB are free; ${warnings[0]}`)
  assert.deepEqual(states, ['booting', 'running'])
  assert.match(
    warnings[0] ?? '',
    /^it is emulated and slow, because it did not start with KVM: .*initialize kvm/
  )
  assert.match(warnings[1] ?? '', /because it was saved without KVM$/)
})

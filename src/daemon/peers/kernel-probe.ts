/** Finds the features that this host's kernel lacks, by trying each in a network namespace that ends with the test. */
import { readFile } from 'node:fs/promises'
import { release } from 'node:os'
import { kernelFeatures } from '#core/spec/kernel-features.ts'
import { programPath } from '#process/programs.ts'
import { run } from '#process/spawn.ts'

const probeTimeoutMs = 5_000

/**
 * Returns the names of the missing features. A module that the kernel would load counts as present without a
 * test, because modules such as `bonding` add devices to the host. Throws if there is no namespace with a TAP device.
 */
export async function probeKernel(): Promise<string[]> {
  const installed = await readFile(`/lib/modules/${release()}/modules.dep`, 'latin1').catch(() => '')
  const tests = Object.entries(kernelFeatures)
    .filter(
      ([, { module, isLoadedByHand }]) => isLoadedByHand === true || !installed.includes(`/${module}.ko`)
    )
    .map(([name, { probe }]) => `{ ${probe}; } >/dev/null 2>&1 || echo ${name}`)
  const script = ['ip tuntap add probe mode tap && ip link set probe up || exit', ...tests].join('\n')
  const asRoot = process.getuid?.() === 0 ? [] : ['--map-root-user']
  const output = await run(programPath('unshare'), [...asRoot, '--net', programPath('sh'), '-c', script], {
    timeoutMs: probeTimeoutMs
  })
  return output.split('\n').filter((name) => name !== '')
}

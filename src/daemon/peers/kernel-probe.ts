/** Finds what this host's kernel lacks or refuses, by trying it in a network namespace that ends with the test. */
import { readFile } from 'node:fs/promises'
import { release } from 'node:os'
import { parseProbe, probeScript, type RefusedValues } from '#core/run/kernel-settings/refusals.ts'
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
  const output = await runInNewNetwork(script)
  return output.split('\n').filter((name) => name !== '')
}

/** Returns the kernel settings of `netns` machines that this host refuses. Throws if there is no namespace. */
export async function probeSettings(): Promise<RefusedValues> {
  // As in a machine, a user namespace hides the settings that older kernels share between all namespaces.
  return parseProbe(await runInNewNetwork(probeScript(), true))
}

function runInNewNetwork(script: string, hasOwnUsers = process.getuid?.() !== 0): Promise<string> {
  const namespaces = [...(hasOwnUsers ? ['--map-root-user'] : []), '--net']
  return run(programPath('unshare'), [...namespaces, programPath('sh'), '-c', script], {
    timeoutMs: probeTimeoutMs
  })
}

/** Counts the costs of a start that do not depend on the speed of the computer. None may grow with the number of machines. */
import assert from 'node:assert/strict'
import { mkdirSync, readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { Lab } from '#test-mesh/lab.ts'
import { fileNeeds } from '../../support/abilities.ts'
import { clientOf, nearMs, remove, succeeded, until } from '../../support/world.ts'

const timeoutMs = 300_000
/** Two MLD reports, a probe for a duplicate address, and a router solicitation. */
const announcements = 4
/** The first four machines of a host get all frames of each other, until a fifth starts. */
const maxFrames = 3
/** Three stay, and six end after a few system calls in the namespaces of the machine. */
const maxProcesses = 10
/** A machine gets the settings in which its host differs from the defaults. Debian has about 25. */
const maxSysctls = 60
/** Once a second, the slice compares all settings of one new machine with the defaults. */
const comparedSysctls = 400

await fileNeeds({ program: 'strace', package: 'strace' })
const lab = await Lab.create([{ name: 'p1', delayMs: nearMs }])
after(() => lab[Symbol.asyncDispose]())
const host = lab.host('p1')
const tracePath = join(host.folder, '../trace')
const strace = ['strace', '-f', '-y', '--seccomp-bpf', '-o', tracePath, '-e', 'signal=none']
mkdirSync(host.folder, { recursive: true, mode: 0o700 })
host.presetSettings({ vms: 500, ownerMemoryMiB: 65_536, memoryMiB: 65_536 })
await host.violin('init', ...host.identityFlags)
await host.startDaemon({}, [
  ...strace,
  '--trace=clone,clone3,?fork,?vfork,?open,openat,openat2',
  ...host.violinArgv('daemon', '--dir', host.folder)
])

/** Counts the traced calls of the daemon and all its descendants, from a position in the trace on. */
function countCalls(offset: number): { processes: number; sysctls: number } {
  const calls = readFileSync(tracePath).subarray(offset).toString().split('\n')
  return {
    processes: calls.filter((call) => /^\d+ +(clone3?|v?fork)\((?!.*CLONE_THREAD)/.test(call)).length,
    sysctls: calls.filter((call) => /^\d+ +open(at2?)?\(.*\/proc\/sys\b/.test(call)).length
  }
}

for (const count of [50, 500])
  test(`each of ${count} machines on one vLAN costs few processes, sysctls and frames`, async (t) => {
    const name = `net${count}`
    const input = `
name: ${name}
driver: netns
lans: { lan: { subnet: 10.0.0.0/16 } }
hosts: { m: { lan: lan, count: ${count} } }
`
    t.after(() => remove(host, name))
    const offset = statSync(tracePath).size
    const beganMs = performance.now()
    succeeded(await host.runViolin(['apply', '--timeout', `${timeoutMs}ms`, '-'], { input, timeoutMs }))
    const comparisons = Math.ceil((performance.now() - beganMs) / 1000)
    const calls = countCalls(offset)
    // A command in a machine would make it a listener, so the counters come from the ports.
    const { nics } = await until(
      'the announcements of all machines',
      () => clientOf(host).violin(name).stats(),
      (stats) => stats.nics.filter(({ txFrames }) => txFrames >= announcements).length === count,
      timeoutMs
    )
    const frames = nics.reduce((sum, { rxFrames }) => sum + rxFrames, 0) / count
    const processes = calls.processes / count
    const sysctls = calls.sysctls / count
    const report = `${processes} processes, ${sysctls} opened sysctls and ${frames} frames for each machine`
    t.diagnostic(report)
    // The lower limits show that the trace has the calls.
    assert.ok(processes >= 1 && processes <= maxProcesses, report)
    assert.ok(sysctls >= 1 && sysctls <= maxSysctls + (comparisons * comparedSysctls) / count, report)
    assert.ok(frames < maxFrames, report)
  })

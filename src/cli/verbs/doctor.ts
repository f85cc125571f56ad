import { printJson } from '#terminal/print.ts'
import { withProgressLine } from '#terminal/progress-line.ts'
import { type Command, defineCommand } from '../base/command.ts'
import type { Context } from '../base/context.ts'
import { untilInterrupted } from '../base/interruption.ts'
import type { Check } from '#api/results.ts'
import { runDaemonTask } from '#client/base/program.ts'
import { describeBuild } from '../base/build.ts'
import { version } from '#client/base/version.ts'
import { checkOf } from '#core/status/problems/check.ts'
import { profileProblems } from '../host/apparmor.ts'
import { printCheck, summarize } from '../host/checks.ts'
import { jsonFlag, switchFlag } from '../base/flags.ts'

/** Exit status of a program that SIGINT ends. */
const interruptedStatus = 130

export const doctor: Command = defineCommand({
  docs: {
    brief: 'Check this host and print commands that fix problems',
    fullDescription:
      'Boots a test machine of each driver, and removes it. Prints what needs action. ✔ worked, ! marks a limitation, and ✘ failed: the exit status is then 1.'
  },
  flags: {
    all: switchFlag('Also print the checks that need no action'),
    network: switchFlag('Ask members how they reach this host: kind of NAT, what works, which port to open'),
    full: switchFlag('Boot Linux in QEMU also without KVM, which is slow'),
    ...jsonFlag
  },
  async func({ json, all, network, full = false }) {
    if (network === true) return printChecks(await this.service.checkNetwork({}), json === true)
    const machine = await machineChecks(this.dir, full)
    if (machine === null) return void (process.exitCode = interruptedStatus)
    // Without a daemon only the machine can be checked.
    const rows = await this.service.hosts({}).catch(() => [])
    const release = { name: 'version', ok: true, detail: `${version}, ${describeBuild()}`, remedy: '' }
    const checks = [
      release,
      ...machine,
      ...profileProblems(this.dir).map(checkOf),
      ...(await daemonChecks(this))
    ]
    printChecks(json === true || all === true ? checks : summarize(checks, rows.length), json === true)
  }
})

/** Returns no checks if no daemon answers. */
async function daemonChecks({ service }: Context): Promise<readonly Check[]> {
  const about = await service.about({}).catch(() => null)
  return about === null ? [] : (await service.problems({ withoutFolder: true })).checks
}

/** Returns null after Ctrl-C, when the checks have removed what they started. */
async function machineChecks(dir: string, full: boolean): Promise<readonly Check[] | null> {
  using interruption = untilInterrupted()
  const { signal } = interruption
  try {
    const result = await withProgressLine(
      'starting test machines',
      runDaemonTask('doctor', dir, { full }, signal)
    )
    return signal.aborted ? null : result.checks
  } catch (error: unknown) {
    if (signal.aborted) return null
    throw error
  }
}

function printChecks(checks: readonly Check[], json: boolean): void {
  if (json) printJson({ checks })
  else for (const check of checks) printCheck(check)
  if (checks.some(({ ok }) => !ok)) process.exitCode = 1
}

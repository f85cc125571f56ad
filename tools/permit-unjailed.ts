/** Sets `withoutJail` on a host that cannot create jails, unless its operator has chosen. scripts/start passes its options. */
import { mkdirSync } from 'node:fs'
import { parseGlobalOptions, reportError } from '#cli/base/context.ts'
import { isServing } from '#api/client.ts'
import { serviceOf } from '#client/base/host.ts'
import { folderState } from '#daemon/doctor/folder.ts'
import { readSettings } from '#daemon/local/settings-task.ts'
import { findJailProblem } from '#process/confinement/jail-gap.ts'
import { reportLine } from '#terminal/print.ts'

async function permit(dir: string, cause: string): Promise<void> {
  const settings = await readSettings(dir)
  // A host whose slices run, as for a private network, would lose them at their next start.
  if (settings.file.withoutJail !== undefined || (await folderState(dir)).slices > 0) return
  mkdirSync(dir, { recursive: true, mode: 0o700 })
  await settings.set('withoutJail', true)
  reportLine(`setup: ${cause}, so this host now has the setting \`withoutJail\` (${settings.path})`)
  if (await isServing(dir)) await serviceOf(dir, reportLine).reloadSettings({})
}

try {
  const problem = findJailProblem()
  if (problem !== null)
    await permit(parseGlobalOptions(process.argv.slice(2), process.env).dir, problem.detail)
} catch (error: unknown) {
  process.exitCode = reportError(error, false)
}

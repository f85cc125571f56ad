/** The choice whether other members can run machines on this host. The setting `allow` stores it. */
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { lendingNotice } from '#core/status/exposure.ts'
import { ViolinError } from '#core/base/errors.ts'
import { listFirst } from '#core/base/list-first.ts'
import { runDaemonTask } from '#client/base/program.ts'
import { reportParagraph } from '#terminal/print.ts'
import type { FlagsOf } from '../base/command.ts'
import type { Context } from '../base/context.ts'
import type { JsonFlag } from '../base/flags.ts'
import { ask, canAsk } from '../base/questions.ts'
import { findDaemon } from '../base/setup.ts'

export const lendFlag = {
  lend: {
    kind: 'boolean',
    optional: true,
    brief:
      'Let other members run their machines on this host (default: ask a host that has no other members yet; in a script it lends, unless it replaces its mesh)'
  }
} as const

export type LendingFlags = FlagsOf<typeof lendFlag> & JsonFlag

/** Machines that a question names. */
const maxNamed = 5

/**
 * Takes the choice from the flag, or asks for that of a host that has no other members yet. Returns the step that stores
 * it, which belongs between the creation of the host and the start of its daemon. Both throw ViolinError.
 */
export async function chooseLending(
  context: Context,
  flags: LendingFlags,
  isAlone: boolean
): Promise<() => Promise<void>> {
  const { lend } = flags
  if (lend !== undefined) return () => storeChoice(context, lend, flags)
  if (!isAlone || !(await lendsByDefault(context))) return () => Promise.resolve()
  if (!canAsk(flags))
    return async () => reportParagraph(`warning: ${lendingNotice}; choose with --lend or --no-lend`)
  const answer = await askToLend(
    `If you lend this computer, ${lendingNotice}. The private network does not need that.`
  )
  return () => storeChoice(context, answer, flags)
}

/**
 * As {@link chooseLending}, for a host that replaces its mesh. The replacement ends its lending, so only a yes
 * needs to be stored. The caller applies the flag.
 */
export async function chooseLendingAfterReplacement(
  context: Context,
  flags: LendingFlags,
  mayAsk: boolean
): Promise<() => Promise<void>> {
  if (flags.lend !== undefined || !(await lendsByDefault(context))) return () => Promise.resolve()
  if (mayAsk && canAsk(flags) && (await askToLend(`If you lend this computer, ${lendingNotice}.`)))
    return () => storeChoice(context, true, flags)
  return async () =>
    reportParagraph('this host does not lend; to change that: violin settings set allow null')
}

async function askToLend(explanation: string): Promise<boolean> {
  reportParagraph(explanation)
  const answer = await ask('Lend this computer?')
  if (answer === null) throw new ViolinError('refused', 'not answered', 'answer y or n')
  return answer
}

/** Applies the flag to a running host. Throws ViolinError. */
export async function changeLending(context: Context, flags: LendingFlags): Promise<void> {
  if (flags.lend !== undefined) await storeChoice(context, flags.lend, flags)
}

/** Tells the operator of a host that has joined a mesh that it lends, unless its settings have a choice. */
export async function reportLending(context: Context): Promise<void> {
  if (await lendsByDefault(context))
    reportParagraph(`${lendingNotice}; to end that: violin settings set allow '[]'`)
}

async function storeChoice(context: Context, lends: boolean, flags: JsonFlag): Promise<void> {
  const { allow } = (await runDaemonTask('settings', context.dir, {})).values
  const listed = Array.isArray(allow) ? allow.join() : ''
  if (lends && listed !== '')
    return reportParagraph('this host still lends only to the owners in its setting `allow`')
  const change = { name: 'allow', value: lends ? 'null' : '[]' }
  const hasDaemon = (await findDaemon(context)) !== null
  if (hasDaemon) await confirmStops((await context.service.previewSetting(change)).stops, flags)
  await runDaemonTask('settings', context.dir, { change })
  if (hasDaemon) await context.service.reloadSettings({})
  if (listed !== '')
    reportParagraph(`to lend to the former owners again: violin settings set allow ${listed}`)
}

async function confirmStops(stops: readonly string[], flags: JsonFlag): Promise<void> {
  if (stops.length === 0) return
  reportParagraph(
    `warning: --no-lend stops ${listFirst(stops, maxNamed)} on this host; without \`keep:\` they lose their files`
  )
  if (canAsk(flags) && (await ask('Continue?')) !== true)
    throw new ViolinError('refused', 'not confirmed', 'answer y, or omit --no-lend')
}

async function lendsByDefault({ dir }: Context): Promise<boolean> {
  // Reading the settings takes a process.
  if (!existsSync(join(dir, 'settings.json'))) return true
  // The start of the daemon reports invalid settings.
  const settings = await runDaemonTask('settings', dir, {}).catch(() => null)
  return settings?.lendsByDefault ?? true
}

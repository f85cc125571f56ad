/** Gives an updated or resumed machine the settings that its student had typed. */
import { readOutput } from '#client/streams/entity-output.ts'
import {
  type Carried,
  carrySettings,
  common,
  leadingAddresses,
  type PendingWork,
  without
} from '#core/class/carry.ts'
import { ruleOrder, rulesToAppend } from '#core/class/rule-order.ts'
import type { Setting } from '#core/class/settings.ts'
import type { Start } from '#core/class/sources.ts'
import { frrPath } from '#core/routing/config-paths.ts'
import { maxConfigurationBytes, settingsIn } from '../starts.ts'
import { machineTimeoutMs, readMachine } from '../work.ts'
import type { Machine } from './machine.ts'

export interface Returned extends Carried {
  /** The names of the changes that could not be made. */
  readonly lacking: readonly string[]
  /** The settings of the exercise that those of the student have replaced. */
  readonly replaced: readonly Setting[]
}

export async function readSettings({ service, violin, entity }: Machine): Promise<Setting[]> {
  return settingsIn(await readMachine(service, violin, entity, []))
}

/** Throws Error. */
export async function returnSettings(
  machine: Machine,
  pending: PendingWork,
  start: Start
): Promise<Returned> {
  const { service, violin, entity } = machine
  const request = { violin, entity, maxBytes: maxConfigurationBytes }
  const run = async (argv: readonly string[]): Promise<boolean> =>
    (await readOutput(service, { ...request, argv, signal: AbortSignal.timeout(machineTimeoutMs) })) !== null
  let settings = await readSettings(machine)
  const change = async (commands: readonly (readonly string[])[]): Promise<void> => {
    for (const argv of commands) await run(argv)
    if (commands.length > 0) settings = await readSettings(machine)
  }
  const { kept, remove, given } = carrySettings(pending, { settings, start })
  const staying = without(given, remove)
  const next = ruleOrder(given)
  await change(remove.map((one) => one.remove))
  await change(leadingAddresses(settings, kept).map((one) => one.remove))
  // An address takes its routes with it, and the AS number of a neighbour all its lines. These must not replace the student's.
  const dragged = without(staying, settings)
  const addresses = dragged.filter(({ kind }) => kind === 'addresses')
  for (const wanted of [addresses, kept, dragged, kept])
    await change(without(wanted, settings).map(({ add }) => add))
  await change(rulesToAppend(settings, { ...pending.rules, next }).flatMap((one) => [one.remove, one.add]))
  const unsaved = pending.savesFrr && !(await run(['vtysh', '-c', 'write'])) ? [`a saved ${frrPath}`] : []
  const stayed = common(remove, settings).map(({ name }) => `the removal of ${name}`)
  const lacking = [...without(kept, settings).map(({ name }) => name), ...stayed, ...unsaved]
  return { kept, remove, given, lacking, replaced: without(staying, settings) }
}

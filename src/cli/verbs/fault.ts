import { buildRouteMap, type RouteMap } from '@stricli/core'
import { resolvePart } from '#client/input/names.ts'
import { describeFaults, type MachineFault, parseClockOffset } from '#core/status/machine-faults.ts'
import { printJson, printLine } from '#terminal/print.ts'
import { type Command, defineCommand } from '../base/command.ts'
import type { Context } from '../base/context.ts'
import { entityArgument, jsonFlag, type JsonFlag, textArgument } from '../base/flags.ts'
import { delay, heal, partition } from './fault-paths.ts'

async function applyFault(
  { service }: Context,
  { json }: JsonFlag,
  name: string,
  fault: MachineFault
): Promise<void> {
  const target = await resolvePart(service, name)
  const result = await service.machineFault({ ...target, ...fault })
  if (json === true) return printJson(result)
  printLine(describeFaults(target.entity, result.faults).join('; ') || `${target.entity} has no fault`)
}

function programCommand(
  action: 'pause' | 'kill' | 'resume',
  brief: string,
  fullDescription: string
): Command {
  return defineCommand({
    docs: { brief, fullDescription },
    flags: jsonFlag,
    positional: [entityArgument],
    func(flags, target) {
      return applyFault(this, flags, target, { action })
    }
  })
}

const pause = programCommand(
  'pause',
  'Pause the program of a machine',
  'Stops the program of a machine and its descendants with SIGSTOP, until `violin fault resume`. The kernel of the machine keeps answering.'
)

const kill = programCommand(
  'kill',
  'Kill the program of a machine',
  'Ends the program of a machine and its descendants with SIGKILL. The program stays down until `violin fault resume`. The machine keeps its files.'
)

const resume = programCommand(
  'resume',
  'Continue a paused program, or start a killed one',
  'Continues a paused program, or starts a killed one. It does not wait for `ready:`.'
)

const clock = defineCommand({
  docs: {
    brief: 'Step the clock of a machine',
    fullDescription:
      'Sets the clock of a machine to the time of its host plus an offset. Offsets do not add up, and 0 resets the clock. Needs the driver uml or qemu.'
  },
  flags: jsonFlag,
  positional: [entityArgument, textArgument('OFFSET', 'Whole seconds, such as +5s, -2h or 0')],
  func(flags, target, offset) {
    return applyFault(this, flags, target, { action: 'clock', offsetS: parseClockOffset(offset) })
  }
})

export const fault: RouteMap<Context> = buildRouteMap({
  routes: { partition, delay, pause, kill, resume, clock, heal },
  docs: { brief: 'Inject faults into a running VIOLIN' }
})

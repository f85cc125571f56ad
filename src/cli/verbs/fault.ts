import { buildRouteMap, type RouteMap } from '@stricli/core'
import { resolvePart, resolveViolin } from '#client/input/names.ts'
import { describeInjection, injectFault } from '#client/lifecycle/inject-fault.ts'
import { ViolinError } from '#core/base/errors.ts'
import { listFaults } from '#core/faults/active.ts'
import {
  definitionOf,
  type FaultKind,
  faultOptions,
  parseFault,
  type WrittenOptions
} from '#core/faults/kinds.ts'
import { printJson, printLine } from '#terminal/print.ts'
import { table } from '#terminal/table.ts'
import { type Argument, type Command, defineCommand } from '../base/command.ts'
import type { Context } from '../base/context.ts'
import {
  durationFlag,
  entityArgument,
  jsonFlag,
  type JsonFlag,
  optionalArgument,
  switchFlag,
  textArgument,
  textFlag,
  violinArgument
} from '../base/flags.ts'

const waitFlags = { timeout: durationFlag('Longest time to wait', '20s'), ...jsonFlag } as const

const twoGroups = [
  violinArgument,
  textArgument('GROUP', 'Machines such as a,b, a `count:`, a service, or a vLAN for its vHosts'),
  textArgument('GROUP', 'The other group, or `others` for all other vHosts')
]
const oneGroup = [{ ...entityArgument, brief: 'A machine, a `count:` or a service, or several as NAME/a,b' }]

/** Returns the command of a fault. `last` is the argument that follows its groups. */
function faultCommand(
  kind: FaultKind,
  brief: string,
  fullDescription: string,
  last?: Argument<string>
): Command {
  const { groups, argument, options } = definitionOf(kind)
  const flags = options.map((option) => {
    const definition = faultOptions[option]
    const flag =
      definition.type === 'boolean'
        ? switchFlag(definition.brief)
        : textFlag(definition.placeholder, definition.brief)
    return [option, flag] as const
  })
  return defineCommand({
    docs: { brief, fullDescription },
    flags: { ...Object.fromEntries(flags), ...(groups === 2 ? waitFlags : jsonFlag) },
    positional: [...(groups === 2 ? twoGroups : oneGroup), ...(last === undefined ? [] : [last])],
    func(given, ...words) {
      return inject(this, kind, { ...given, ...(argument && { [argument]: words.at(-1) }) }, words)
    }
  })
}

async function inject(
  { service }: Context,
  kind: FaultKind,
  { json, timeout = 0, ...options }: WrittenOptions & JsonFlag & { readonly timeout?: number },
  [target = '', from = '', to = '']: readonly string[]
): Promise<void> {
  const [first = '', ...others] = target.split(',')
  const hasTwoGroups = definitionOf(kind).groups === 2
  const part = hasTwoGroups ? null : await resolvePart(service, first)
  const groups = part === null ? [from.split(','), to.split(',')] : [[part.entity, ...others]]
  const fault = parseFault(kind, groups, options)
  const result = await injectFault(
    service,
    part?.violin ?? (await resolveViolin(service, target)),
    fault,
    timeout
  )
  if (json === true) return printJson(result)
  for (const line of describeInjection(result)) printLine(line)
}

const injections: Readonly<Record<FaultKind, Command>> = {
  partition: faultCommand(
    'partition',
    'Cut two groups of machines off from each other',
    'Drops the packets between two groups of machines, also across routers, until `violin fault heal`. Both groups still reach all other machines.'
  ),
  delay: faultCommand(
    'delay',
    'Delay the packets between two groups of machines',
    'Adds a delay in each direction between two groups of machines, until `violin fault heal`. It replaces an earlier one between the same groups.',
    textArgument('DELAY', 'One-way delay, such as 40ms')
  ),
  pause: faultCommand(
    'pause',
    'Pause the program of a machine',
    'Stops the program of a machine and its descendants without a signal, until `violin fault resume`. The kernel of the machine keeps answering.'
  ),
  kill: faultCommand(
    'kill',
    'Kill the program of a machine',
    'Ends the program of a machine and its descendants with SIGKILL. The program stays down until `violin fault resume`. The machine keeps its files.'
  ),
  crash: faultCommand(
    'crash',
    'Cut the power of a virtual machine',
    'Ends a virtual machine with `keep:` without a shutdown, so that it loses the writes that it has not synced. It stays off until `violin fault resume`, and does not fail over.'
  ),
  resume: faultCommand(
    'resume',
    'End a pause, a kill or a crash',
    'Continues a paused program, starts a killed one, or boots a crashed machine. It does not wait for `ready:`.'
  ),
  disk: faultCommand(
    'disk',
    'Make the disks of a virtual machine slow, stalled, failing or full',
    'Applies to the root and the volumes of a virtual machine with `keep:`, until `violin fault heal`. The end of `failing` boots the machine again.',
    textArgument('MODE', faultOptions.mode.brief)
  ),
  clock: faultCommand(
    'clock',
    'Step the clock of a machine',
    'Sets the clock of a machine to the time of its host plus an offset. Offsets do not add up, and 0 resets the clock. Needs the driver uml or qemu.',
    textArgument('OFFSET', 'Such as +5s, -250ms or 0')
  )
}

const list = defineCommand({
  docs: { brief: 'List the faults of a VIOLIN' },
  flags: jsonFlag,
  positional: [violinArgument],
  async func({ json }, name) {
    const faults = listFaults(await this.service.show({ name: await resolveViolin(this.service, name) }))
    if (json === true) return printJson(faults)
    const rows = faults.map(({ id, description, endsAt }) => {
      const seconds = Math.max(0, Math.ceil(((endsAt ?? 0) - Date.now()) / 1_000))
      return [id, description, endsAt === undefined ? '' : `in ${seconds} s`]
    })
    printLine(faults.length === 0 ? `${name} has no faults` : table(['ID', 'FAULT', 'ENDS'], rows))
  }
})

const heal = defineCommand({
  docs: {
    brief: 'End one fault of a VIOLIN, or all',
    fullDescription:
      'Ends the faults of `violin fault`. The `delays:` of the topology and the settings of links stay.'
  },
  flags: waitFlags,
  positional: [violinArgument, optionalArgument('ID', 'A fault of `violin fault list` (default: all)')],
  async func({ timeout, json }, name, id) {
    const { service } = this
    const violin = await resolveViolin(service, name)
    if (
      id !== undefined &&
      !listFaults(await service.show({ name: violin })).some((fault) => fault.id === id)
    )
      throw new ViolinError('refused', `${name} has no fault ${id}`, `see violin fault list ${name}`)
    const result = await service.heal({ violin, ...(id !== undefined && { ids: [id] }), timeoutMs: timeout })
    if (json === true) printJson(result)
    else printLine(id === undefined ? `${name} has no faults` : `${id} has ended`)
  }
})

export const fault: RouteMap<Context> = buildRouteMap({
  routes: { ...injections, list, heal },
  docs: { brief: 'Inject faults into a running VIOLIN' }
})

/** The subcommands of `violin fault` that concern groups of machines. */
import { resolveViolin } from '#client/input/names.ts'
import { describePathRule, type PathRule } from '#core/spec/path-rules.ts'
import { delayOf, partitionOf } from '#library/path-faults.ts'
import { printJson, printLine } from '#terminal/print.ts'
import { type Argument, type Command, defineCommand, type FlagsOf } from '../base/command.ts'
import type { Context } from '../base/context.ts'
import { durationFlag, jsonFlag, switchFlag, textArgument, textFlag, violinArgument } from '../base/flags.ts'

const waitFlags = { timeout: durationFlag('Longest time to wait', '20s'), ...jsonFlag } as const
const pathFlags = {
  oneWay: switchFlag('Affect only packets from the first group to the second'),
  ...waitFlags
} as const

function groupArgument(brief: string): Argument<string[]> {
  return { parse: (text) => text.split(','), placeholder: 'GROUP', brief }
}

const groups = [
  violinArgument,
  groupArgument('Machines such as a,b, or a vLAN for its vHosts'),
  groupArgument('The other group')
] as const

async function addFault(
  { service }: Context,
  flags: FlagsOf<typeof waitFlags>,
  name: string,
  fault: PathRule
): Promise<void> {
  const violin = await resolveViolin(service, name)
  const result = await service.pathFault({ violin, fault, timeoutMs: flags.timeout })
  if (flags.json === true) printJson({ ...result, fault })
  else printLine(describePathRule(fault))
}

export const partition: Command = defineCommand({
  docs: {
    brief: 'Cut two groups of machines off from each other',
    fullDescription:
      'Drops the packets between two groups of machines, also across routers, until `violin fault heal`. Both groups still reach all other machines.'
  },
  flags: pathFlags,
  positional: groups,
  func(flags, name, from, to) {
    return addFault(this, flags, name, partitionOf(from, to, flags))
  }
})

export const delay: Command = defineCommand({
  docs: {
    brief: 'Delay the packets between two groups of machines',
    fullDescription:
      'Adds a delay in each direction between two groups of machines, until `violin fault heal`. It replaces an earlier one between the same groups.'
  },
  flags: {
    jitter: textFlag('TIME', 'Random variation of the delay'),
    loss: textFlag('SHARE', 'Share of packets that are lost, such as 1%'),
    ...pathFlags
  },
  positional: [...groups, textArgument('DELAY', 'One-way delay, such as 40ms')],
  func(flags, name, from, to, by) {
    return addFault(this, flags, name, delayOf(from, to, by, flags))
  }
})

export const heal: Command = defineCommand({
  docs: {
    brief: 'End all faults of a VIOLIN',
    fullDescription:
      'Ends all partitions and delays of `violin fault`, resumes all programs, and resets all clocks. The `delays:` of the topology and the settings of links stay.'
  },
  flags: waitFlags,
  positional: [violinArgument],
  async func({ timeout, json }, name) {
    const result = await this.service.heal({
      violin: await resolveViolin(this.service, name),
      timeoutMs: timeout
    })
    if (json === true) printJson(result)
    else printLine(`${name} has no faults`)
  }
})

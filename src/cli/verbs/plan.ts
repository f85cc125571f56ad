import { describeClash, readRequest } from '#client/lifecycle/source.ts'
import { ViolinError } from '#core/base/errors.ts'
import { printable } from '#core/base/printable.ts'
import { print, printJson, printLine, reportLine, styled } from '#terminal/print.ts'
import { type Command, defineCommand } from '../base/command.ts'
import { formatPlan, formatWiring, isNew } from '#client/base/plan-text.ts'
import { jsonFlag, labRootFlag, localFlag, violinNameFlag, topologyFlags, updateFlag } from '../base/flags.ts'
import {
  composeFlags,
  projectSettings,
  recreateFlag,
  sourceArguments,
  sourceUsage,
  splitSource
} from '../base/compose-flags.ts'

export const plan: Command = defineCommand({
  docs: { brief: 'Show what `up` would change, and why', customUsage: [sourceUsage] },
  flags: {
    ...updateFlag,
    ...topologyFlags,
    ...composeFlags,
    ...recreateFlag,
    ...localFlag,
    ...violinNameFlag,
    ...labRootFlag,
    ...jsonFlag
  },
  positional: sourceArguments,
  async func({ json, update, name, labRoot, local, ...settings }, ...words) {
    const { file, services } = splitSource(words)
    let outside: readonly string[] = []
    let written: readonly string[] = []
    const inherited: string[] = []
    const request = await readRequest(this.service, file, {
      name,
      labRoot,
      local,
      update,
      ...projectSettings(settings, services),
      confirmOutside: (_, paths) => Promise.resolve(void (outside = paths)),
      confirmWrites: (_, folders) => Promise.resolve(void (written = folders)),
      onInherited: (names) => inherited.push(...names)
    })
    for (const folder of written) reportLine(printable(`services can change ${folder}`, 4_096))
    const planned = await this.service.plan(request)
    if (json === true)
      printJson({
        ...planned,
        ...(outside.length > 0 && { outsideFiles: outside }),
        ...(inherited.length > 0 && { inheritedVariables: inherited })
      })
    else print(styled(formatPlan(planned), isNew(planned) ? formatWiring(request.topology) : ''))
    if (json !== true && outside.length > 0) {
      printLine("\nFiles from outside the topology's folder:")
      for (const path of outside) printLine(`  ${printable(path, 4_096)}`)
    }
    const clash = describeClash(planned)
    if (json !== true && clash !== null)
      reportLine(printable(`${clash}; at a terminal, \`up\` asks before it replaces it`))
    const { refused } = planned
    if (refused !== undefined) throw new ViolinError('refused', refused.message, refused.remedy)
  }
})

import { printJson, printLine, reportLine } from '#terminal/print.ts'
import { type Command, defineCommand } from '../base/command.ts'
import { confirmingDiscard } from '../base/context.ts'
import { resolvePart } from '#client/input/names.ts'
import { showProgress } from '#client/base/progress.ts'
import { durationFlag, hostFlag, jsonFlag, textArgument, warningLines, yesFlag } from '../base/flags.ts'
import { ViolinError } from '#core/base/errors.ts'
import { lifecycleOf } from '../base/lifecycle.ts'

export const migrate: Command = defineCommand({
  docs: {
    brief: "Move a machine, or a vLAN's vSwitch, to another host",
    fullDescription:
      'A machine pauses while its last changes are copied, and starts on the new host with all of its files. Its programs start again, or continue if both hosts can move memory. A vSwitch moves without losing frames.'
  },
  flags: {
    to: hostFlag('The new host (a vSwitch: default next candidate)'),
    ...yesFlag,
    timeout: durationFlag('Longest time to wait for a machine', '120s'),
    ...jsonFlag
  },
  positional: [textArgument('NAME/WHAT', 'A machine or a vLAN of a VIOLIN')],
  async func({ to, yes = false, timeout, json }, target) {
    const { violin, entity: what } = await resolvePart(this.service, target, 'machine or vLAN')
    const { entities } = await this.service.show({ name: violin, here: true })
    if (entities.some(({ name }) => name === what)) {
      if (to === undefined) throw new ViolinError('usage', `${target} needs a target host`, 'add --to HOST')
      return confirmingDiscard(yes, async (permission) => {
        const moving = await lifecycleOf(this).move({
          violin,
          entity: what,
          to,
          timeoutMs: timeout,
          ...permission
        })
        await showProgress(moving, json === true, `moving ${target} to ${to}`)
      })
    }
    const moved = await this.service.migrate({ violin, lan: what, ...(to === undefined ? {} : { to }) })
    const { warning } = moved.diagnoses ?? {}
    if (warning !== undefined) for (const text of warningLines(warning)) reportLine(text)
    if (json === true) return printJson(moved)
    if (moved.isWire !== true)
      printLine(`${moved.active} is now the vSwitch of ${target} (term ${moved.term})`)
  }
})

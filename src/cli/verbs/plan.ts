import { buildCommand, type Command } from '@stricli/core'
import { ViolinError } from '#core/base/errors.ts'
import { print, printJson } from '#terminal/print.ts'
import type { Context } from '../base/context.ts'
import { formatPlan } from '../base/progress.ts'
import { readTopology } from '../input/topology-file.ts'
import { fileArgument } from './apply.ts'
import {
  type JsonFlag,
  jsonFlag,
  type LabRootFlag,
  labRootFlag,
  type TopologyFlags,
  topologyFlags,
  topologySettings,
  type UpdateFlag,
  updateFlag
} from './common.ts'

export const plan: Command<Context> = buildCommand<
  JsonFlag & LabRootFlag & TopologyFlags & UpdateFlag,
  [file?: string],
  Context
>({
  docs: { brief: 'Show what `apply` would change, and why' },
  parameters: {
    flags: { ...updateFlag, ...topologyFlags, ...labRootFlag, ...jsonFlag },
    positional: fileArgument
  },
  async func({ json, update, ...settings }, file) {
    const planned = await this.service.plan({
      topology: await readTopology(file, this.service, {
        ...topologySettings(settings),
        ...(settings.labRoot === undefined ? {} : { labRoot: settings.labRoot })
      }),
      ...(update === true ? { update } : {})
    })
    if (json === true) printJson(planned)
    else print(formatPlan(planned))
    const { refused } = planned
    if (refused !== undefined) throw new ViolinError('refused', refused.message, refused.remedy)
  }
})

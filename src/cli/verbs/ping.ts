import { buildCommand, type Command } from '@stricli/core'
import type { HostPing } from '#api/results.ts'
import { ViolinError } from '#core/base/errors.ts'
import { printJson, printLine } from '#terminal/print.ts'
import { milliseconds } from '#terminal/table.ts'
import type { Context } from '../base/context.ts'
import { describeFigures, entitySteps } from '../base/entity-path.ts'
import { resolvePart, type Target } from '../input/names.ts'
import { entityArgument, type JsonFlag, jsonFlag, memberArgument } from './common.ts'

export const ping: Command<Context> = buildCommand<JsonFlag, [target: string], Context>({
  docs: {
    brief: 'Show the path to another host or to an entity, and the round trip',
    customUsage: ['[--json] HOST', '[--json] NAME/ENTITY'],
    fullDescription:
      'For a host, shows whether it is connected directly or through another member, and the path of the frames of each common VIOLIN. For an entity, shows each step to it: its host, its state, and the path from each vNIC to the vSwitch. If a step fails, the exit status is not 0.'
  },
  parameters: {
    flags: jsonFlag,
    positional: {
      kind: 'tuple',
      parameters: [
        {
          parse: (text) => text,
          placeholder: 'HOST|NAME/ENTITY',
          brief: 'Name or id of a member, or an entity of a VIOLIN',
          async proposeCompletions(this: Context) {
            const [members, entities] = await Promise.all([
              memberArgument.proposeCompletions.call(this),
              entityArgument.proposeCompletions.call(this)
            ])
            return [...members, ...entities]
          }
        }
      ]
    }
  },
  async func({ json }, target) {
    if (target.includes('/')) return pingEntity(this, await resolvePart(this.service, target), json === true)
    let answer: HostPing
    try {
      answer = await this.service.ping({ host: target })
    } catch (error: unknown) {
      const isUnknown = error instanceof ViolinError && error.code === 'unknown-host'
      const entity = isUnknown ? await resolvePart(this.service, target).catch(() => null) : null
      if (entity === null) throw error
      return pingEntity(this, entity, json === true)
    }
    if (json === true) printJson(answer)
    else if (answer.path !== 'none') {
      printLine(describe(answer))
      for (const frames of answer.frames ?? [])
        printLine(`frames of ${frames.violin}: ${describeFigures(frames)}`)
    }
    if (answer.path === 'none') throw unreachable(answer)
  }
})

/** Follows the path to an entity. Throws ViolinError at the first step that fails. */
async function pingEntity(
  { service }: Context,
  { violin, entity: name }: Target,
  json: boolean
): Promise<void> {
  const show = await service.show({ name: violin })
  const entity = show.entities.find((one) => one.name === name)
  if (entity === undefined)
    throw new ViolinError(
      'unknown-entity',
      `${show.name} has no entity ${name}`,
      `choose one of ${show.entities.map((one) => one.name).join(', ')}`
    )
  const isHere = (await service.hosts({})).some((host) => host.self && host.id === entity.hostId)
  const host = isHere || entity.hostId === null ? null : await service.ping({ host: entity.hostId })
  const steps = entitySteps(show, entity)
  if (json) printJson({ entity: name, host, steps })
  if (host?.path === 'none') throw unreachable(host)
  if (!json && host !== null) printLine(describe(host))
  const failed = steps.find(({ works }) => !works)
  if (!json) for (const { of, text, works } of steps) if (works) printLine(`${of}: ${text}`)
  if (failed !== undefined)
    throw new ViolinError('refused', `${failed.of}: ${failed.text}`, `see violin show ${show.name}`)
}

function unreachable({ name, reason }: HostPing): ViolinError {
  return new ViolinError(
    'nobody-reachable',
    `no connection to ${name}: ${reason ?? 'it does not answer'}`,
    'check that its daemon runs, and that one of the two, or a third member, can be reached by both'
  )
}

function describe({ name, via, rttMs }: HostPing): string {
  const path = via === null ? 'direct' : `relayed by ${via}`
  return `${name}: ${path}, ${milliseconds(rttMs) ?? 'no answer'}`
}

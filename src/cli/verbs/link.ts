import { buildRouteMap, type RouteMap } from '@stricli/core'
import type { Request } from '#api/methods.ts'
import { ViolinError } from '#core/base/errors.ts'
import { nearestNames } from '#core/base/suggest.ts'
import {
  joinLinkSettings,
  type LinkChange,
  linkDirections,
  linkParameters,
  type LinkParameter,
  parseLinkParameter,
  linkParameterHint
} from '#core/spec/link.ts'
import { type ConditionName, conditionWords } from '#core/spec/link/conditions.ts'
import { withProgressLine } from '#terminal/progress-line.ts'
import { print, printJson, printLine } from '#terminal/print.ts'
import { type Command, defineCommand } from '../base/command.ts'
import type { Context } from '../base/context.ts'
import { table } from '#terminal/table.ts'
import { resolveNic, resolveViolinOrEntity } from '#client/input/names.ts'
import { readLinkWord } from '#library/link.ts'
import {
  durationFlag,
  entityArgument,
  enumFlag,
  jsonFlag,
  nicArgument,
  parsedFlag,
  type ParsedFlag,
  switchFlag
} from '../base/flags.ts'

const changeFlags = { timeout: durationFlag('Longest time to wait', '20s'), ...jsonFlag } as const

type ParameterFlag = ParsedFlag<LinkChange>

const conditionFlags = Object.fromEntries(
  Object.entries(conditionWords).map(([word, texts]) => [word, wordFlag(word as ConditionName, texts)])
) as Record<ConditionName, ParameterFlag>
const seedFlag = wordFlag('seed', linkParameters.seed)

/** Flags for the links of a lab. */
export const linkFlags: Readonly<Record<LinkParameter, ParameterFlag>> = {
  delay: conditionFlags.delay,
  jitter: conditionFlags.jitter,
  loss: conditionFlags.loss,
  duplicate: conditionFlags.duplicate,
  reorder: conditionFlags.reorder,
  rate: conditionFlags.rate,
  queue: { ...wordFlag('queue', linkParameters.queue), parse: readQueueFrames },
  seed: seedFlag
}

const set = defineCommand({
  docs: {
    brief: 'Set delay, loss, rate and more of a link',
    fullDescription:
      'Changes the link of a vNIC in both directions, or in one. Omitted flags keep their values; 0 removes a setting.'
  },
  flags: {
    ...conditionFlags,
    seed: seedFlag,
    direction: enumFlag(linkDirections, 'Change only the frames that the machine sends, or receives'),
    ...changeFlags
  },
  positional: [nicArgument],
  async func({ timeout, json, direction, ...parameters }, target) {
    const settings = settingsFrom(parameters)
    if (Object.keys(settings).length === 0)
      throw new ViolinError(
        'usage',
        'no setting given',
        `use one of ${[...Object.keys(conditionWords), 'seed'].map((word) => `--${word}`).join(', ')}`
      )
    const { seed: _, ...conditions } = settings
    const change = direction === undefined ? settings : { ...parameters.seed, [direction]: conditions }
    await changeLink(this, target, { set: change }, timeout, json)
  }
})

const reset = changeCommand('Remove all settings of a link', { reset: true })
const down = defineCommand({
  docs: { brief: 'Cut the link of a vNIC' },
  flags: {
    carrier: switchFlag("Also remove the carrier of the machine's interface"),
    ...changeFlags
  },
  positional: [nicArgument],
  func({ carrier, timeout, json }, target) {
    return changeLink(
      this,
      target,
      { down: true, ...(carrier === true ? { carrier: false } : {}) },
      timeout,
      json
    )
  }
})
const up = changeCommand('Restore the link of a vNIC', { down: false })

const show = defineCommand({
  docs: { brief: 'Show the links of a VIOLIN, of a machine or of one vNIC' },
  flags: jsonFlag,
  positional: [
    { ...entityArgument, placeholder: 'NAME[/MACHINE[:NIC]]', brief: 'A VIOLIN, a machine or a vNIC' }
  ],
  async func({ json }, target) {
    const [owner = '', nic] = target.split(':')
    const { violin: name, entity } = await resolveViolinOrEntity(this.service, owner)
    const show = await this.service.show({ name, here: true })
    const rows = show.entities.flatMap((one) =>
      one.nics
        .filter(
          (port) => (entity === undefined || one.name === entity) && (nic === undefined || port.name === nic)
        )
        .map((port) => ({ entity: one.name, nic: port.name, lan: port.lan, up: port.up, link: port.link }))
    )
    if (rows.length === 0)
      throw new ViolinError(
        'unknown-entity',
        `${name} has no ${entity === undefined ? 'vNIC' : target.split('/').at(-1)}`,
        `choose one of ${nearestNames(
          `${entity}:${nic ?? ''}`,
          show.entities.flatMap((one) => one.nics.map((port) => `${one.name}:${port.name}`))
        )}`
      )
    if (json === true) return printJson(rows)
    print(
      table(
        ['vnic', 'vlan', 'up', 'link'],
        rows.map((row) => [`${row.entity}:${row.nic}`, row.lan, row.up ? 'yes' : 'no', formatLink(row.link)])
      )
    )
  }
})

export const link: RouteMap<Context> = buildRouteMap({
  routes: { set, show, reset, down, up },
  docs: { brief: 'Set delay, loss and rate of a link, or cut it' }
})

/** Returns the settings that the flags of a command change. */
export function settingsFrom(
  flags: Readonly<Partial<Record<ConditionName | 'seed', LinkChange>>>
): LinkChange {
  return Object.assign({}, ...Object.values(flags)) as LinkChange
}

/** Returns a command that applies a fixed change. */
function changeCommand(
  brief: string,
  linkChange: { readonly reset?: boolean; readonly down?: boolean }
): Command {
  return defineCommand({
    docs: { brief },
    flags: changeFlags,
    positional: [nicArgument],
    func({ timeout, json }, target) {
      return changeLink(this, target, linkChange, timeout, json)
    }
  })
}

async function changeLink(
  { service }: Context,
  text: string,
  linkChange: Pick<Request<'link'>, 'reset' | 'down' | 'carrier' | 'set'>,
  timeoutMs: number,
  json: boolean | undefined
): Promise<void> {
  const target = await resolveNic(service, text)
  const name = `${target.violin}/${target.entity}:${target.nic}`
  const { version, link: now } = await withProgressLine(
    `changing ${name}`,
    service.link({ ...target, ...linkChange, timeoutMs })
  )
  if (json === true) return printJson({ ...target, version, link: now })
  printLine(`${name}: ${formatLink(now)} (version ${version})`)
}

function formatLink(settings: Readonly<Record<string, string>>): string {
  const { down: downSetting, carrier, ...rest } = settings
  const parts = [
    downSetting === undefined ? '' : 'down',
    carrier === undefined ? '' : 'no carrier',
    joinLinkSettings(rest)
  ]
  return parts.filter((part) => part !== '').join(', ') || 'plain'
}

function wordFlag(
  word: ConditionName | 'seed',
  { example, brief }: Readonly<Record<'example' | 'brief', string>>
): ParameterFlag {
  return parsedFlag(example, brief, (text) => readLinkWord(word, text))
}

function readQueueFrames(text: string): LinkChange {
  const queueFrames = parseLinkParameter('queue', text)
  if (queueFrames !== null) return { queueFrames }
  throw new ViolinError('usage', `${JSON.stringify(text)} is not a valid queue`, linkParameterHint('queue'))
}

/** Defines the faults and their options for the command, the libraries and scenarios. */
import { formatDuration, parseDurationMs } from '../base/duration.ts'
import { ViolinError } from '../base/errors.ts'
import { isName } from '../base/name.ts'
import { linkParameterHint, parseLinkParameter } from '../spec/link/parameters.ts'
import { faultWords, type PathRule } from '../spec/path-rules.ts'
import { type DiskMode, diskModes, type MachineFault, maxClockOffsetS } from './machine-faults.ts'

/** Names of machines, of a `count:` or a service, or `others`. Partitions and delays also take vLANs. */
export type Group = string | readonly string[]

export interface FaultOptions {
  /** A delay, the offset of a clock, or the delay of each request to a slow disk. */
  readonly by?: string
  readonly mode?: DiskMode
  /** Only packets from the first group to the second are affected. */
  readonly oneWay?: boolean
  /** Only TCP, UDP and SCTP from or to this port are affected. */
  readonly port?: number
  /** As in a link, such as `2ms`, `1%` and `10mbit`. */
  readonly jitter?: string
  readonly loss?: string
  readonly rate?: string
  /** Makes loss and jitter repeat. */
  readonly seed?: number
  /** The hosts end the fault after this time, such as `5s`. */
  readonly for?: string
}

export type FaultOption = keyof FaultOptions

interface OptionDefinition {
  readonly type: 'boolean' | 'number' | 'string'
  readonly placeholder: string
  readonly brief: string
}

export const faultOptions: Readonly<Record<FaultOption, OptionDefinition>> = {
  by: { type: 'string', placeholder: 'TIME', brief: 'Delay of each request to a slow disk (default: 100ms)' },
  mode: { type: 'string', placeholder: 'MODE', brief: diskModes.join(', ') },
  oneWay: {
    type: 'boolean',
    placeholder: '',
    brief: 'Affect only packets from the first group to the second'
  },
  port: { type: 'number', placeholder: 'PORT', brief: 'Affect only TCP, UDP and SCTP from or to this port' },
  jitter: { type: 'string', placeholder: 'TIME', brief: 'Random variation of the delay' },
  loss: { type: 'string', placeholder: 'SHARE', brief: 'Share of packets that are lost, such as 1%' },
  rate: { type: 'string', placeholder: 'RATE', brief: 'Rate at which each machine receives, such as 10mbit' },
  seed: { type: 'number', placeholder: 'N', brief: 'Makes loss and jitter repeat' },
  for: { type: 'string', placeholder: 'TIME', brief: 'End the fault after this time' }
}

interface KindDefinition {
  readonly groups: 1 | 2
  /** The option that is required. The command and the libraries take it as an argument. */
  readonly argument?: FaultOption
  readonly options: readonly FaultOption[]
}

export const faultKinds = {
  partition: { groups: 2, options: ['oneWay', 'port', 'for'] },
  delay: { groups: 2, argument: 'by', options: ['oneWay', 'port', 'jitter', 'loss', 'rate', 'seed', 'for'] },
  pause: { groups: 1, options: ['for'] },
  kill: { groups: 1, options: ['for'] },
  crash: { groups: 1, options: ['for'] },
  clock: { groups: 1, argument: 'by', options: ['for'] },
  disk: { groups: 1, argument: 'mode', options: ['by', 'for'] },
  resume: { groups: 1, options: [] }
} as const

export type FaultKind = keyof typeof faultKinds
export type OptionsOf<Kind extends FaultKind> = Pick<
  FaultOptions,
  (typeof faultKinds)[Kind]['options'][number]
>

export function definitionOf(kind: FaultKind): KindDefinition {
  return faultKinds[kind]
}

/** The names in its groups are as the user wrote them. */
export type Fault =
  | { readonly rule: PathRule; readonly forMs?: number }
  | ({ readonly machines: readonly string[] } & MachineFault)

/** Options as a user gave them. A file and a command line have numbers as texts. */
export type WrittenOptions = { readonly [Option in FaultOption]?: unknown }

/** Lets a caller add the place of an option to the error that `read` throws. */
export type Locate = <Value>(option: FaultOption, read: () => Value) => Value

export const maxFaultMs: number = 7 * 86_400_000
export const maxDiskDelayMs = 60_000
const usualDiskDelayMs = 100

/** Throws ViolinError `usage`. */
export function parseFault(
  kind: FaultKind,
  groups: readonly Group[],
  written: WrittenOptions,
  locate: Locate = (_, read) => read()
): Fault {
  const read = <Value>(option: FaultOption, parse: (text: string) => Value): Value | undefined => {
    const value = written[option]
    if (value === undefined && option !== definitionOf(kind).argument) return undefined
    return locate(option, () => parse(String(value)))
  }
  const [from = [], to = []] = groups.map(parseGroup)
  const end = defined({ forMs: read('for', (text) => parseTime(text, 'time for a fault', maxFaultMs)) })
  if (kind === 'clock')
    return { machines: from, action: kind, ...defined({ offsetS: read('by', parseClockOffset) }), ...end }
  if (kind === 'disk') {
    const mode = read('mode', parseDiskMode) as DiskMode
    const delayMs = read('by', (text) => parseDiskDelay(text, mode)) ?? usualDiskDelayMs
    return { machines: from, action: kind, disk: mode === 'slow' ? { mode, delayMs } : { mode }, ...end }
  }
  if (kind !== 'partition' && kind !== 'delay') return { machines: from, action: kind, ...end }
  const words = defined({
    oneWay: written.oneWay === true ? (true as const) : undefined,
    delay: read('by', (text) => parseCondition('delay', text)),
    jitter: read('jitter', (text) => parseCondition('jitter', text)),
    loss: read('loss', (text) => parseCondition('loss', text)),
    rate: read('rate', (text) => parseCondition('rate', text)),
    seed: read('seed', (text) => parseInteger('seed', text)),
    port: read('port', (text) => parseInteger('port', text))
  })
  return { rule: { from, to, ...words }, ...end }
}

function defined<Fields extends object>(
  fields: Fields
): { [Name in keyof Fields]?: NonNullable<Fields[Name]> } {
  return Object.fromEntries(Object.entries(fields).filter(([, value]) => value !== undefined)) as never
}

function invalid(text: string, what: string, remedy: string): ViolinError {
  return new ViolinError('usage', `${JSON.stringify(text)} is not a ${what}`, remedy)
}

function parseGroup(group: Group): string[] {
  const names = [group].flat()
  if (names.length > 0 && names.every((name) => typeof name === 'string' && isName(name))) return names
  throw invalid(names.join(','), 'group', 'name one or more machines or vLANs')
}

function parseCondition(word: 'delay' | 'jitter' | 'loss' | 'rate', text: string): string {
  if (parseLinkParameter(word, text) !== null) return text
  throw invalid(text, `valid ${word}`, linkParameterHint(word))
}

function parseInteger(word: 'seed' | 'port', text: string): number {
  const { min, max } = faultWords[word].type
  if (/^\d+$/.test(text) && Number(text) >= min && Number(text) <= max) return Number(text)
  throw invalid(text, `valid ${word}`, `write a number from ${min} to ${max}`)
}

function parseTime(text: string, what: string, maxMs: number): number {
  const ms = Math.round(parseDurationMs(text) ?? 0)
  if (ms > 0 && ms <= maxMs) return ms
  throw invalid(text, what, `write 1ms to ${formatDuration(maxMs)}`)
}

function parseDiskMode(text: string): DiskMode {
  const mode = diskModes.find((one) => one === text)
  if (mode !== undefined) return mode
  throw invalid(text, 'fault of a disk', `choose one of ${diskModes.join(', ')}`)
}

function parseDiskDelay(text: string, mode: DiskMode): number {
  if (mode === 'slow') return parseTime(text, 'delay of a disk', maxDiskDelayMs)
  throw new ViolinError('usage', `a ${mode} disk has no delay`, 'remove `by`, or choose `slow`')
}

/** Returns the seconds of an offset such as `+5s`, `-250ms` or `0`. */
function parseClockOffset(text: string): number {
  const [, sign, duration = ''] = /^([+-]?)(.*)$/.exec(text) ?? []
  const seconds = Math.round(duration === '0' ? 0 : (parseDurationMs(duration) ?? NaN)) / 1_000
  if (seconds <= maxClockOffsetS) return sign === '-' ? 0 - seconds : seconds
  const most = formatDuration(maxClockOffsetS * 1_000)
  throw invalid(text, 'clock offset', `write a time up to ${most}, such as +5s, -250ms or 0`)
}

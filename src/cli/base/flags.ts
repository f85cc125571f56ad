/** Flags and arguments that several commands share. */
import { existsSync, statSync } from 'node:fs'
import { resolve } from 'node:path'
import type { Diagnosis } from '#core/base/diagnosis.ts'
import { errorData, ViolinError } from '#core/base/errors.ts'
import { distinctName } from '#core/records/sharing/distinct-name.ts'
import { type MachineDriver, machineDrivers } from '#core/spec/drivers.ts'
import { line, paragraph, type Styled } from '#terminal/print.ts'
import type { ParseOptions } from '#topology/parse.ts'
import { parseDuration } from '#client/base/duration.ts'
import { pullPolicies, type PullPolicy } from '#client/input/lab-images.ts'
import { resolveViolin } from '#client/input/names.ts'
import type { Show } from '#api/results.ts'
import { isName, maxNameLength } from '#core/base/name.ts'
import type { Argument, FlagsOf } from './command.ts'
import type { Context } from './context.ts'

export type SwitchFlag = Readonly<{ kind: 'boolean'; optional: true; withNegated: false; brief: string }>

/** Returns a flag without a value. */
export function switchFlag(brief: string): SwitchFlag {
  return { kind: 'boolean', optional: true, withNegated: false, brief }
}

export type ParsedFlag<Value> = Readonly<{
  kind: 'parsed'
  parse: (text: string) => Value
  optional: true
  placeholder: string
  brief: string
}>
export type TextFlag = ParsedFlag<string>
export type ListFlag = TextFlag & { readonly variadic: true }

/** Returns an optional flag whose value `parse` reads. */
export function parsedFlag<Value>(
  placeholder: string,
  brief: string,
  parse: (text: string) => Value
): ParsedFlag<Value> {
  return { kind: 'parsed', parse, optional: true, placeholder, brief }
}

/** Returns an optional flag with any text as its value. */
export function textFlag(placeholder: string, brief: string): TextFlag {
  return parsedFlag(placeholder, brief, String)
}

/** Returns a {@link textFlag} that can be repeated. */
export function listFlag(placeholder: string, brief: string): ListFlag {
  return { ...textFlag(placeholder, brief), variadic: true }
}

export type EnumFlag<Value> = Readonly<{
  kind: 'enum'
  values: readonly Value[]
  optional: true
  brief: string
}>

/** Returns an optional flag with one of these values. */
export function enumFlag<const Value extends string>(
  values: readonly Value[],
  brief: string
): EnumFlag<Value> {
  return { kind: 'enum', values, optional: true, brief }
}

/** Returns an argument with any text as its value. */
export function textArgument(placeholder: string, brief: string): Argument<string> {
  return { parse: String, placeholder, brief }
}

/** Returns a {@link textArgument} that can be omitted. */
export function optionalArgument(
  placeholder: string,
  brief: string
): Argument<string> & { readonly optional: true } {
  return { ...textArgument(placeholder, brief), optional: true }
}

export interface JsonFlag {
  readonly json?: boolean
}

export const jsonFlag: { json: SwitchFlag } = { json: switchFlag('One JSON document on standard output') }

/** Flag for additional tables, so that each table fits a terminal. */
export const wideFlag = (brief: string): { wide: SwitchFlag } => ({ wide: switchFlag(brief) })

/** Flag for images that this host does not have, with the words of Docker Compose. */
export const pullFlag: {
  readonly pull: {
    readonly kind: 'enum'
    readonly values: readonly PullPolicy[]
    readonly default: PullPolicy
    readonly brief: string
  }
} = {
  pull: {
    kind: 'enum',
    values: pullPolicies,
    default: 'missing',
    brief: 'Download container images that this host does not have, or never'
  }
}

/** Flag for the variables of a topology file. */
export const setFlag = {
  set: {
    kind: 'parsed',
    parse: (text: string): readonly [name: string, value: string] => {
      const at = text.indexOf('=')
      if (at < 1)
        throw new ViolinError('usage', `${JSON.stringify(text)} sets no variable`, 'write it as NAME=VALUE')
      return [text.slice(0, at), text.slice(at + 1)]
    },
    optional: true,
    variadic: true,
    placeholder: 'NAME=VALUE',
    brief: 'Value of a variable of the file'
  }
} as const

/** Flags that replace settings of a topology file. */
export const topologyFlags: typeof setFlag & { driver: EnumFlag<MachineDriver> } = {
  ...setFlag,
  driver: enumFlag(machineDrivers, 'Driver of machines without a `driver:` of their own')
}

/** Returns the settings of {@link topologyFlags} for the parser. */
export function topologySettings({
  set = [],
  driver
}: FlagsOf<typeof topologyFlags>): Pick<ParseOptions, 'variables' | 'driver'> {
  return { variables: new Map(set), ...(driver === undefined ? {} : { driver }) }
}

export const localFlag: { local: SwitchFlag } = { local: switchFlag('Run all machines on this host') }

export const updateFlag: { update: SwitchFlag } = {
  update: switchFlag('Restart machines that keep values or code of an earlier release')
}

export const yesFlag: { yes: SwitchFlag } = { yes: switchFlag('Do not ask for confirmation') }
export const noTrashFlag: { 'no-trash': SwitchFlag } = { 'no-trash': switchFlag('Delete the files for good') }
export const listenFlag: { listen: ListFlag } = {
  listen: listFlag('ADDRESS', 'Listen address, as 0.0.0.0:4780 or a multiaddr')
}
export const announceFlag: { announce: ListFlag } = {
  announce: listFlag('ADDRESS', 'Address at which others reach this host through a NAT, as 203.0.113.5:4780')
}
export const viaFlag: { via: ListFlag } = {
  via: listFlag('ADDRESS', 'Address of a member to ask before those of the invite')
}

export const nameFlag: { name: TextFlag } = { name: textFlag('N', 'Name of the host') }

/** The key of a closed network. */
export const networkKeyFlag: { 'network-key': TextFlag } = {
  'network-key': textFlag('FILE', 'File with the network key (init: `new` creates one)')
}

/** Flags of commands that create the identity of this host. */
export const newHostFlags: typeof nameFlag & typeof listenFlag & typeof announceFlag & typeof networkKeyFlag =
  {
    ...nameFlag,
    ...listenFlag,
    ...announceFlag,
    ...networkKeyFlag
  }

/** Returns the option for the daemon's program, with an absolute path. */
export function networkKeyOption(path: string | undefined): { readonly networkKey?: string } {
  return path === undefined ? {} : { networkKey: path === 'new' ? path : resolve(path) }
}

/** Returns a flag for a duration with a default. */
export function durationFlag<const D extends string>(
  brief: string,
  defaultValue: D
): { kind: 'parsed'; parse: (text: string) => number; default: D; placeholder: string; brief: string } {
  return { kind: 'parsed', parse: parseDuration, default: defaultValue, placeholder: 'TIME', brief }
}

/** Returns no proposals, because a completion must not print errors. */
function noProposals(): readonly never[] {
  return []
}

/** Name of a VIOLIN, with proposals from the daemon. */
export const violinArgument = {
  async parse(this: Context, text: string): Promise<string> {
    try {
      return await resolveViolin(this.service, text)
    } catch (error: unknown) {
      // A path without a topology is an unknown VIOLIN, which has the exit status 1.
      const isFile = existsSync(text) && statSync(text).isFile()
      if (isFile || errorData(error).code === 'refused') throw error
      return text
    }
  },
  placeholder: 'NAME',
  brief: 'Name or id of a VIOLIN, name@owner, or its file',
  async proposeCompletions(this: Context): Promise<readonly string[]> {
    const violins = await this.service.list({}).catch(noProposals)
    return violins.map((row) => distinctName(row, violins))
  }
} as const

/** Name of another member, with proposals from the daemon. */
export const memberArgument = {
  parse: (text: string): string => text,
  placeholder: 'HOST',
  brief: 'Name or id of a member',
  async proposeCompletions(this: Context): Promise<readonly string[]> {
    const rows = await this.service.hosts({}).catch(noProposals)
    return rows.filter(({ self }) => !self).map(({ name }) => name)
  }
} as const

/** Proposes the names of all members, including this host. */
export async function proposeHosts(this: Context): Promise<readonly string[]> {
  return (await this.service.hosts({}).catch(noProposals)).map(({ name }) => name)
}

/** Returns an optional flag with the name of a host. */
export function hostFlag(brief: string): TextFlag & { readonly proposeCompletions: typeof proposeHosts } {
  return { ...textFlag('HOST', brief), proposeCompletions: proposeHosts }
}

interface PartArgument {
  readonly parse: (text: string) => string
  readonly placeholder: string
  readonly brief: string
  readonly proposeCompletions: (this: Context) => Promise<readonly string[]>
}

/** Returns an argument for a part of a VIOLIN (NAME/PART), with proposals from the daemon. */
function partArgument(
  placeholder: string,
  brief: string,
  partsOf: (show: Show) => readonly { readonly name: string }[]
): PartArgument {
  return {
    parse: (text) => text,
    placeholder,
    brief,
    async proposeCompletions() {
      const violins = await this.service.list({}).catch(noProposals)
      const shows = await Promise.all(
        violins.map(({ id }) => this.service.show({ name: id }).catch(() => null))
      )
      return violins.flatMap((row, index) => {
        const show = shows[index] ?? null
        return show === null ? [] : partsOf(show).map(({ name }) => `${distinctName(row, violins)}/${name}`)
      })
    }
  }
}

export const entityArgument: PartArgument = partArgument(
  'NAME/MACHINE',
  'A machine; NAME/ is optional if only one VIOLIN has it',
  ({ entities }) => entities
)
export const nicArgument: PartArgument = partArgument(
  'NAME/MACHINE:NIC',
  'A vNIC; :NIC is optional if the machine has only one',
  ({ entities }) => entities.flatMap(({ name, nics }) => nics.map((nic) => ({ name: `${name}:${nic.name}` })))
)
export const lanArgument: PartArgument = partArgument('NAME/LAN', 'A vLAN of a VIOLIN', ({ lans }) => lans)
export const jetwayArgument: PartArgument = partArgument(
  'NAME/JETWAY',
  'A jetway of a VIOLIN',
  ({ jetways }) => jetways
)

/** Returns a warning and its remedy on separate lines. */
export function warningLines({ detail, remedy }: Diagnosis): readonly string[] {
  return remedy === '' ? [detail] : [detail, `  → ${remedy}`]
}

/** Formats a problem for standard output. A line break in its remedy would split a command that the user copies. */
export function problemLines(problem: Diagnosis): readonly Styled[] {
  const [what = '', ...remedy] = warningLines(problem)
  return [paragraph(what, process.stdout), ...remedy.map((text) => line(text))]
}

export const labRootFlag: { labRoot: TextFlag } = {
  labRoot: textFlag('FOLDER', 'Folder whose files a containerlab file can bind (default: its own)')
}

export const violinNameFlag: { name: TextFlag } = {
  name: { ...textFlag('NAME', 'Name of the VIOLIN (default: that of the file or lab)'), parse: violinName }
}

function violinName(text: string): string {
  if (isName(text)) return text
  throw new Error(`use letters a-z, digits and hyphens, at most ${maxNameLength}`)
}

export const networkArgument: PartArgument = {
  parse: (text: string): string => text,
  placeholder: 'NAME',
  brief: 'Name of a private network',
  async proposeCompletions(this: Context): Promise<readonly string[]> {
    const networks = await this.service.networks({}).catch(() => [])
    return networks.map(({ name }) => name)
  }
}

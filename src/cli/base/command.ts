/** Defines commands. The types of the parsed values follow from the definitions of their flags and arguments. */
import { buildCommand, type CommandBuilderArguments, type Command as ParserCommand } from '@stricli/core'
import type { Context } from './context.ts'

export type Command = ParserCommand<Context>

export interface CommandDocs {
  readonly brief: string
  readonly fullDescription?: string
  readonly customUsage?: readonly string[]
}

export interface Argument<Value = unknown> {
  readonly parse: (this: Context, text: string) => Value | Promise<Value>
  readonly placeholder: string
  readonly brief: string
  readonly optional?: true
  readonly proposeCompletions?: (this: Context) => readonly string[] | Promise<readonly string[]>
}

/** All words of a command as one argument that repeats. */
interface RepeatedArgument {
  readonly kind: 'array'
  readonly parameter: Argument<string>
  readonly minimum: number
}

type Flag = { readonly brief: string } & (
  | { readonly kind: 'boolean' }
  | { readonly kind: 'enum'; readonly values: readonly string[] }
  | ({ readonly kind: 'parsed' } & Argument)
)

type ValueOf<Definition> = Definition extends { readonly parse: (text: string) => infer Value }
  ? Awaited<Value>
  : Definition extends { readonly values: readonly (infer Value)[] }
    ? Value
    : boolean

type FlagValue<Definition> = Definition extends { readonly variadic: true }
  ? readonly ValueOf<Definition>[]
  : ValueOf<Definition>

type Optional = { readonly optional: true }

/** The parsed values of these flags. */
export type FlagsOf<Flags> = {
  readonly [Name in keyof Flags as Flags[Name] extends Optional ? Name : never]?: FlagValue<Flags[Name]>
} & {
  readonly [Name in keyof Flags as Flags[Name] extends Optional ? never : Name]: FlagValue<Flags[Name]>
}

type ArgumentsOf<List> = List extends readonly unknown[]
  ? { [At in keyof List]: ValueOf<List[At]> | (List[At] extends Optional ? undefined : never) }
  : List extends { readonly minimum: 0 }
    ? string[]
    : [string, ...string[]]

export function defineCommand<
  const Flags extends Readonly<Record<string, Flag>> = Record<never, never>,
  const Positional extends readonly Argument[] | RepeatedArgument = []
>(definition: {
  readonly docs: CommandDocs
  readonly flags?: Flags
  readonly aliases?: Readonly<Record<string, keyof NoInfer<Flags>>>
  readonly positional?: Positional
  readonly func: (this: Context, flags: FlagsOf<Flags>, ...args: ArgumentsOf<Positional>) => unknown
}): Command {
  const { docs, func, flags = {}, aliases, positional = [] } = definition
  const parameters = {
    flags,
    aliases,
    positional: Array.isArray(positional) ? { kind: 'tuple', parameters: positional } : positional
  }
  // The parser derives the definitions from the types of the values, so its own check cannot follow.
  return buildCommand({ docs, parameters, func } as unknown as CommandBuilderArguments<
    Record<never, never>,
    [],
    Context
  >)
}

/** Finds the command line that a rejected one probably means. */
import type { Application } from '@stricli/core'
import { quote, splitWords } from '#core/base/shell.ts'
import { closestKeyword } from '#core/base/suggest.ts'
import type { Context } from '../base/context.ts'
import {
  allFlags,
  type FlagRole,
  foreignVerbs,
  impliedUnit,
  longFlagOf,
  needlessFlags,
  objectKinds,
  prefixes,
  switchFlags,
  valueFlags
} from './foreign-words.ts'

type Target = Application<Context>['root']

/** The part of a command's parameters that decides whether it accepts a line. */
interface Parameters {
  readonly flags?: Readonly<Record<string, { readonly kind: string }>>
  readonly aliases?: Readonly<Record<string, string>>
  readonly positional?: {
    readonly parameters?: readonly { readonly optional?: boolean; readonly placeholder?: string }[]
  }
}

/** The arguments of a line, sorted by their meaning. */
interface Sorted {
  readonly words: string[]
  readonly flags: string[]
  readonly values: Partial<Record<FlagRole, string>>
}

/** Returns the line to suggest for `args`, without `violin`; null: none is likely. Missing arguments are placeholders. */
export function suggestLine(app: Application<Context>, args: readonly string[]): string | null {
  const end = args.includes('--') ? args.indexOf('--') : args.length
  const typed = verbFirst(args.slice(0, end))
  const [first = '', second] = typed
  const foreign = [`${first} ${second}`, ...(childOf(app.root, first) ? [] : [first])].find((one) =>
    foreignVerbs.has(one)
  )
  const rest = typed.slice(foreign?.split(' ').length ?? 0)
  const hasKind = /^(?:get|describe|restart)$/.test(first) && objectKinds.test(second ?? '')
  if (hasKind) rest.splice(rest.indexOf(second as string), 1)
  const isDryRun = rest[0] === 'apply' && rest.some((arg) => arg.startsWith('--dry-run'))
  const candidates = isDryRun
    ? [['plan', ...rest.slice(1).filter((arg) => !arg.startsWith('--dry-run'))]]
    : (foreignVerbs.get(foreign ?? '')?.map((ours) => [...ours.split(' '), ...rest]) ?? [rest])
  for (const candidate of candidates) {
    const line = translate(app.root, candidate, foreign ?? first, args.slice(end + 1))
    if (line === null) continue
    return contentOf(line) === contentOf(args) && line[0] === args[0] ? null : line.map(shellWord).join(' ')
  }
  return null
}

/** Drops the name of another tool, and moves flags such as `-f FILE` behind the command. */
function verbFirst(args: readonly string[]): readonly string[] {
  const words = [...args]
  const flags: string[] = []
  for (;;) {
    if (prefixes.has(words[0] ?? '')) words.shift()
    else if (valueFlags.has(words[0] ?? '')) flags.push(...words.splice(0, 2))
    else return [...words, ...flags]
  }
}

function childOf(target: Target, word: string): Target | undefined {
  return 'getAllEntries' in target
    ? target.getAllEntries().find(({ name }) => name.original === word)?.target
    : undefined
}

/** Returns a line that the command accepts; null: there is none. */
function translate(
  root: Target,
  args: readonly string[],
  foreign: string,
  escaped: readonly string[]
): string[] | null {
  const route: string[] = []
  let target = root
  while ('getAllEntries' in target) {
    const names = target.getAllEntries().map(({ name }) => name.original)
    const name = closestKeyword(args[route.length] ?? '', names) ?? ''
    const child = childOf(target, name)
    if (child === undefined) return null
    route.push(name)
    target = child
  }
  const parameters = target.parameters as Parameters
  const sorted = sortArguments(parameters, args.slice(route.length), route.join(' '), foreign)
  if (sorted === null) return null
  const { words, flags, values } = sorted
  const [subject = values.argument, ...others] = words
  if (values.argument !== undefined && words.length > 0 && route[0] !== 'exec') return null
  const path = [values.violin, subject].filter((part) => part !== undefined).join('/')
  const named = path === '' ? [] : [values.nic === undefined ? path : `${path}:${values.nic}`]
  const command = [...others, ...escaped, ...splitWords(values.command ?? '')]
  if (route[0] === 'exec' || (route[0] === 'console' && command.length > 0))
    return command.length === 0 ? null : ['exec', ...flags, machineOf(named[0]), '--', ...command]
  const expected = parameters.positional?.parameters ?? []
  const given = [...named, ...command]
  if (parameters.positional?.parameters !== undefined || parameters.positional === undefined)
    if (given.length > expected.length) return null
  const missing = expected
    .slice(given.length)
    .flatMap(({ optional, placeholder = 'NAME' }) => (optional === true ? [] : [placeholder]))
  return [...route, ...given, ...missing, ...flags]
}

/** containerlab runs a command in all machines of a file; we need one machine. */
function machineOf(target: string | undefined): string {
  return target === undefined || /\.ya?ml$/.test(target) ? 'NAME/MACHINE' : target
}

/** Separates flags from other words, and replaces foreign flags; null: one has no counterpart. */
function sortArguments(
  parameters: Parameters,
  args: readonly string[],
  verb: string,
  foreign: string
): Sorted | null {
  const own = new Map(
    Object.entries(parameters.flags ?? {}).map(([name, { kind }]) => [
      `--${name.replaceAll(/[A-Z]/g, (one) => `-${one.toLowerCase()}`)}`,
      kind
    ])
  )
  const sorted: Sorted = { words: [], flags: [], values: {} }
  const rest = [...args]
  for (let arg = rest.shift(); arg !== undefined; arg = rest.shift()) {
    if (!/^-./.test(arg) || (verb === 'console' && sorted.words.length > 1)) {
      sorted.words.push(arg)
      continue
    }
    const [written = '', inline] = arg.split(/=(.*)/s)
    const isAlias =
      /^-\w+$/.test(written) &&
      Array.from(written.slice(1)).every((letter) => parameters.aliases?.[letter] !== undefined)
    const flag = longFlagOf(written, foreign)
    const alias = isAlias ? `--${parameters.aliases?.[written.at(-1) as string]}` : flag
    const takeValue = (): string | undefined =>
      inline ?? (/^-./.test(rest[0] ?? '') ? undefined : rest.shift())
    const role =
      own.has(alias) && !(verb === 'exec' && flag === '-t' && args.includes('--cmd'))
        ? undefined
        : valueFlags.get(flag)
    const value = role === undefined ? undefined : takeValue()
    const renamed = switchFlags.get(flag) ?? ''
    if (role === 'format' && own.has(`--${value}`)) sorted.flags.push(`--${value}`)
    else if (role === 'format') return null
    else if (role !== undefined && value !== undefined)
      sorted.values[role] = value.replace(/^clab-node-name=/, '')
    else if (!own.has(alias) && own.has(renamed)) sorted.flags.push(renamed)
    else if (own.has(alias) || !(needlessFlags.has(flag) || (verb === 'list' && allFlags.has(flag)))) {
      const meant = own.has(alias) ? alias : ownFlagFor(flag, own)
      if (meant === null) return null
      sorted.flags.push(isAlias ? written : meant)
      if ((own.get(meant) ?? 'boolean') === 'boolean') continue
      const number = takeValue()
      if (number === undefined) return null
      // The shell splits `--delay 20 ms`.
      const isBare = /^[\d.]+$/.test(number)
      const hasUnit = isBare && /^(?:[mu]?s|%|[kmg]b(?:it|ps))$/i.test(rest[0] ?? '')
      sorted.flags.push(`${number}${hasUnit ? rest.shift() : isBare ? impliedUnit(meant, foreign) : ''}`)
    }
  }
  return sorted
}

/** Returns the flag that `flag` negates or misspells; null: none. */
function ownFlagFor(flag: string, own: ReadonlyMap<string, string>): string | null {
  if (flag.startsWith('--no-') && own.has(flag.replace('no-', ''))) return flag
  const meant = closestKeyword(
    flag.replace(/^-+/, ''),
    Array.from(own.keys(), (name) => name.slice(2))
  )
  return meant === null ? null : `--${meant}`
}

/** Returns the words of a line without their order, so that a line with a wrong value is not suggested again. */
function contentOf(args: readonly string[]): string {
  const words = args.flatMap((arg) => arg.split('=')).filter((word) => !isPlaceholder(word))
  return words.toSorted().join(' ')
}

function isPlaceholder(word: string): boolean {
  return /^[A-Z][A-Z/:|[\]]+$/.test(word)
}

/** Quotes a word if the shell would change it. */
export function shellWord(word: string): string {
  return /^[\w%+,./:=@-]+$/.test(word) || isPlaceholder(word) ? word : quote(word)
}

/** Parses and checks the options of a benchmark, and prints its `--help`. */
import { existsSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { parseArgs } from 'node:util'

/** One option with a value, or without. */
export interface Option<T> {
  readonly does: string
  /** Placeholder of its value; empty: none. */
  readonly value: string
  /** Default value. */
  readonly standard: T
  /** Text of the default for people; empty: not shown. */
  readonly usual: string
  /** Throws Error with a message that follows the option's name. */
  readonly read: (text: string) => T
}

type Spec = Readonly<Record<string, Option<unknown>>>
/** Description of a benchmark for its help. */
type Usage = Pick<Bench<Spec>, 'command' | 'measures' | 'options'>
type Values<S extends Spec> = { readonly [K in keyof S]: S[K] extends Option<infer T> ? T : never }

export interface Bench<S extends Spec> {
  /** Command that starts it. */
  readonly command: string
  readonly measures: string
  readonly options: S
  /** Checks other requirements. Throws Error. */
  readonly check?: (values: Values<S>) => void
}

/** Returns the options of this process. Exits with status 2 and one line for wrong usage, and with 0 after `--help`. */
export function readOptions<S extends Spec>(bench: Bench<S>): Values<S> {
  const args = process.argv.slice(2)
  if (args.includes('--help') || args.includes('-h')) {
    process.stdout.write(helpOf(bench))
    process.exit(0)
  }
  try {
    const values = valuesOf(bench.options, args)
    bench.check?.(values)
    return values
  } catch (error: unknown) {
    const message = (error as Error).message.replaceAll(/\s*\n\s*/g, ' ')
    process.stderr.write(`${message}; usage: ${usageOf(bench)}\n`)
    process.exit(2)
  }
}

/** Parses a command line. Throws Error with the problem in one line. */
export function valuesOf<S extends Spec>(spec: S, args: readonly string[]): Values<S> {
  const names = Object.entries(spec)
  const options = Object.fromEntries(
    names.map(([name, { value }]) => [name, { type: value === '' ? 'boolean' : 'string' } as const])
  )
  const given = parsed(args, options)
  const values = names.map(([name, { standard, read }]) => {
    const text = given[name]
    if (text === undefined) return [name, standard]
    try {
      return [name, read(String(text))]
    } catch (error: unknown) {
      throw new Error(`--${name} ${(error as Error).message}`, { cause: error })
    }
  })
  return Object.fromEntries(values) as Values<S>
}

function parsed(
  args: readonly string[],
  options: Readonly<Record<string, { readonly type: 'boolean' | 'string' }>>
): Readonly<Record<string, string | boolean | undefined>> {
  try {
    return parseArgs({ args: [...args], options }).values
  } catch (error: unknown) {
    throw new Error((error as Error).message.split(/\.\s/, 1)[0], { cause: error })
  }
}

function usageOf({ command, options }: Usage): string {
  const words = Object.entries(options).map(([name, { value }]) => `[${shown(name, value)}]`)
  return [command, ...words].join(' ')
}

function helpOf(bench: Usage): string {
  const rows = Object.entries(bench.options).map(([name, { value, does, usual }]) => {
    return [shown(name, value), usual === '' ? does : `${does} (${usual})`] as const
  })
  const width = Math.max(...rows.map(([option]) => option.length))
  const lines = rows.map(([option, does]) => `  ${option.padEnd(width)}  ${does}\n`)
  return `${usageOf(bench)}\n${bench.measures}\n\n${lines.join('')}`
}

function shown(name: string, value: string): string {
  return value === '' ? `--${name}` : `--${name}=${value}`
}

export const json: Option<boolean> = flag('one JSON document on standard output, nothing else there')

export const nice: Option<number> = numberOption(
  'priority of all that is started; below 0 others on this machine are less in the way',
  0,
  -20,
  19
)

export function flag(does: string): Option<boolean> {
  return { does, value: '', standard: false, usual: '', read: () => true }
}

export function numberOption(does: string, standard: number, least = 1, most = Infinity): Option<number> {
  return {
    does,
    value: 'N',
    standard,
    usual: String(standard),
    read: (text) => parseNumber(text, least, most)
  }
}

export function numbersOption(
  does: string,
  standard: readonly number[],
  least = 1,
  most = Infinity
): Option<readonly number[]> {
  return {
    does,
    value: 'N,…',
    standard,
    usual: standard.join(','),
    read: (text) => text.split(',').map((one) => parseNumber(one, least, most))
  }
}

export function word<T extends string>(
  does: string,
  choices: readonly T[],
  standard: T | null
): Option<T | null> {
  return {
    does,
    value: choices.join('|'),
    standard,
    usual: standard ?? '',
    read: (text) => oneOf(text, choices)
  }
}

export function words<T extends string>(does: string, choices: readonly T[]): Option<readonly T[]> {
  return {
    does,
    value: 'PART,…',
    standard: choices,
    usual: choices.join(','),
    read: (text) => text.split(',').map((one) => oneOf(one, choices))
  }
}

export function path(does: string, value: string): Option<string | null> {
  return { does, value, standard: null, usual: '', read: (text) => text }
}

/** Throws Error unless all these programs are on this machine. */
export function needs(...programs: readonly string[]): void {
  const folders = (process.env['PATH'] ?? '').split(delimiter)
  const missing = programs.filter((name) => !folders.some((folder) => existsSync(join(folder, name))))
  if (missing.length > 0)
    throw new Error(`it needs ${missing.join(', ')}, not found here: scripts/setup bench`)
}

function parseNumber(text: string, least: number, most: number): number {
  const number = Number(text)
  if (/^-?\d+$/.test(text) && number >= least && number <= most) return number
  throw new Error(
    `takes whole numbers from ${least} ${most === Infinity ? 'up' : `to ${most}`}, not "${text}"`
  )
}

function oneOf<T extends string>(text: string, choices: readonly T[]): T {
  const choice = choices.find((one) => one === text)
  if (choice === undefined) throw new Error(`takes ${choices.join(', ')}, not "${text}"`)
  return choice
}

/** Parses and validates the command line. */
import { parseArgs } from 'node:util'
import { closestMatch } from '#core/base/suggest.ts'
import { type Bug, bugs, isBug } from '../bugs.ts'
import { families } from '../scenarios/list.ts'
import { maxHosts } from './scenario-checks.ts'
import { sectionNames } from './sections/list.ts'

/** Largest number accepted by an option. */
const maxNumber = 2 ** 31

/** Wrong usage, reported in one line with exit status 2. */
export class UsageError extends Error {
  readonly remedy: string

  constructor(message: string, remedy = 'see violin-sim --help') {
    super(message)
    this.remedy = remedy
  }
}

export interface Options {
  readonly command:
    | 'run'
    | 'swarm'
    | 'absences'
    | 'years'
    | 'members'
    | 'joins'
    | 'idle'
    | 'report'
    | 'list'
    | 'help'
  /** Name or file of the scenario, for `run`. */
  readonly scenario: string
  /** Null: random. */
  readonly seed: number | null
  readonly seeds: number | null
  readonly seconds: number | null
  readonly runs: number
  readonly hosts: number | null
  readonly bugs: ReadonlySet<Bug>
  readonly only: readonly string[]
  readonly long: boolean
  readonly html: string | null
  readonly json: boolean
}

/** Options of each command, beside `--json`. */
const allowedOptions: Record<Options['command'], readonly string[]> = {
  run: ['hosts', 'seed', 'runs', 'plant'],
  swarm: ['hosts', 'seed', 'seeds', 'seconds', 'plant'],
  absences: ['hosts', 'seed', 'seeds', 'seconds', 'plant'],
  years: ['hosts', 'seed'],
  members: ['hosts', 'seed'],
  joins: ['hosts', 'seed'],
  idle: ['hosts', 'seed'],
  report: ['only', 'long', 'html'],
  list: [],
  help: []
}

/** Parses the command line. Throws UsageError. */
export function parseOptions(args: readonly string[]): Options {
  const { positionals, values } = parseArguments(args)
  const [word, ...more] = positionals
  const isCommand =
    word === 'swarm' ||
    word === 'absences' ||
    word === 'years' ||
    word === 'members' ||
    word === 'joins' ||
    word === 'idle' ||
    word === 'report' ||
    word === 'list' ||
    word === 'help'
  const command = values.help === true || word === undefined ? 'help' : isCommand ? word : 'run'
  if (word === undefined && values.help !== true) throw new UsageError('no scenario given')
  if (more.length > 0) throw new UsageError(`unexpected argument "${more[0]}"`)
  const foreign = Object.keys(values).find(
    (option) => command !== 'help' && option !== 'json' && !allowedOptions[command].includes(option)
  )
  if (foreign !== undefined) throw new UsageError(`--${foreign} does not apply to ${command}`)
  if (values.seeds !== undefined && values.seconds !== undefined)
    throw new UsageError('--seeds and --seconds exclude each other')
  if (command === 'run') checkScenario(word as string)
  return {
    command,
    scenario: word ?? '',
    seed: values.seed === 'random' ? null : parseNumber('seed', values.seed ?? '1', 0),
    seeds: values.seeds === undefined ? null : parseNumber('seeds', values.seeds),
    seconds: values.seconds === undefined ? null : parseNumber('seconds', values.seconds),
    runs: parseNumber('runs', values.runs ?? '1'),
    hosts: values.hosts === undefined ? null : parseNumber('hosts', values.hosts, 2, maxHosts),
    bugs: new Set((values.plant ?? []).map(parseBug)),
    only: (values.only ?? []).map(parseSection),
    long: values.long ?? false,
    html: values.html ?? null,
    json: values.json ?? false
  }
}

function parseArguments(args: readonly string[]) {
  try {
    return parseArgs({
      args: [...args],
      allowPositionals: true,
      options: {
        seed: { type: 'string' },
        seeds: { type: 'string' },
        seconds: { type: 'string' },
        runs: { type: 'string' },
        hosts: { type: 'string' },
        plant: { type: 'string', multiple: true },
        only: { type: 'string', multiple: true },
        long: { type: 'boolean' },
        html: { type: 'string' },
        json: { type: 'boolean' },
        help: { type: 'boolean', short: 'h' }
      }
    })
  } catch (error: unknown) {
    throw new UsageError((error as Error).message.split(/\.\s/, 1)[0] ?? 'invalid options')
  }
}

function parseNumber(option: string, text: string, least = 1, most = maxNumber): number {
  const value = Number(text)
  if (/^\d+$/.test(text) && value >= least && value <= most) return value
  const upTo = most === maxNumber ? 'up' : `to ${most}`
  throw new UsageError(`--${option} takes a whole number from ${least} ${upTo}, not "${text}"`)
}

function checkScenario(name: string): void {
  if (name.endsWith('.json') || families.some((one) => one.name === name)) return
  const words = [
    ...families.map((one) => one.name),
    'swarm',
    'absences',
    'years',
    'members',
    'joins',
    'idle',
    'report',
    'list'
  ]
  throw new UsageError(`unknown scenario "${name}"${suggestion(name, words)}`)
}

function parseBug(name: string): Bug {
  if (isBug(name)) return name
  throw new UsageError(`unknown bug "${name}"${suggestion(name, Object.keys(bugs))}`)
}

function parseSection(name: string): string {
  if (sectionNames.includes(name)) return name
  throw new UsageError(`unknown section "${name}"${suggestion(name, sectionNames)}`)
}

function suggestion(word: string, words: readonly string[]): string {
  const near = closestMatch(word, words)
  return near === null ? '' : `; did you mean ${near}?`
}

/** The text of `--help`. */
export const help: string = `violin-sim: virtual meshes that run VIOLIN's own code in virtual time

  violin-sim
      Play a short failover: the scenario power-active.
  violin-sim SCENARIO|FILE.json [--hosts N] [--seed N] [--runs N] [--plant BUG]... [--json]
      Run a scenario, check all invariants and print its figures.
  violin-sim swarm [--seconds N | --seeds N] [--seed N|random] [--hosts N] [--plant BUG]... [--json]
      Run random scenarios with consecutive seeds until one violates an invariant (default: 100 seeds).
  violin-sim absences [--seconds N | --seeds N] [--seed N|random] [--hosts N] [--plant BUG]... [--json]
      The same for one vLAN of 9 to N hosts, any of which are off, cut away or restarted.
  violin-sim years [--hosts N] [--seed N|random] [--json]
      Play five years of a mesh that loses its founder, with partitions and hostile members.
  violin-sim joins [--hosts N] [--seed N|random] [--json]
      Let hosts join one private network at once, with one invite (default: 1,000 hosts).
  violin-sim members [--hosts N] [--seed N|random] [--json]
      Let all hosts join one private network, and measure what a change costs.
  violin-sim idle [--hosts N] [--seed N|random] [--json]
      Measure the traffic of the members of an idle private network (default: 500 hosts).
  violin-sim report [--only SECTION]... [--long] [--html FILE] [--json]
      Measure the control plane; takes over 20 minutes. With --long, it takes hours and is more precise.
      Sections: ${sectionNames.join(', ')}
  violin-sim list [--json]
      List scenarios, invariants and bugs that can be planted.

  --json   print one JSON document on standard output, and nothing else there
  --seed   seed of the run; equal seeds give equal runs, bit for bit (default: 1)

Exit status: 0 if all invariants held and all goals are met; 1 if an invariant was violated or a goal is missed;
2 for wrong usage. A violation is reported with commands that replay it, a reduced scenario and a diagram.
`

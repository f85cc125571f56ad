/** Reads and checks a scenario file: the topology of an experiment and its steps. */
import * as z from 'zod'
import { type StepAction, type ExperimentStep, type StartCondition } from '#core/run/experiment.ts'
import { conditionWords } from '#core/spec/link/conditions.ts'
import { parseDurationMs } from '#core/base/duration.ts'
import { ViolinError } from '#core/base/errors.ts'
import { closestMatch } from '#core/base/suggest.ts'
import { isName } from '#core/base/name.ts'
import type { Topology } from '#core/spec/spec.ts'
import type { ReadFile } from '../local-files.ts'
import { checkMachines, faultKeys, isFaultKind, readFault, readNames } from './fault-steps.ts'
import { matrixWords } from './matrix.ts'
import { withLinkSeeds } from './link-seeds.ts'
import { issueError, mainIssue, unknownKeyError, valueAt } from '../yaml/issues.ts'
import { readerOf } from '../files.ts'
import { LinkReader } from '../links/reader.ts'
import { booleanScalar, integerBetween } from '../scalars.ts'
import { linkWords } from '../schema.ts'
import { type Path, Source } from '../yaml/source.ts'
import { replaceReferences } from '../variables.ts'
import { fnv1a } from '#core/base/derive.ts'
import { drawRounds, randomKinds } from '#core/faults/random-schedule.ts'
import { machinesNamed, soleName } from '#core/faults/groups.ts'
import { withLinuxWriteback } from '#core/faults/writeback.ts'
import { type Drawn, stepsOf } from './random-steps.ts'
import { checkOrder } from './step-order.ts'

const manual = 'docs/reference/experiments.md'
/** Maximum number of steps. */
const maxSteps = 1_000
/** Each fault of a `random:` step becomes two steps. */
const maxRounds = 400
const defaultTimeoutMs = 300_000
/** Intervals of the samples of a queue. Each sample asks all hosts of the VIOLIN. */
const defaultEveryMs = 100
const minEveryMs = 10
/** Longest duration: a day. */
const maxTimeMs: number = 24 * 3600 * 1_000

const text = z.string().max(256)
const time = z
  .string()
  .refine((word) => parseTime(word) !== null, 'is not a duration: write 500ms, 10s or 2m')
  .optional()

const names = z.union([text, z.array(text).min(1).max(maxSteps)]).optional()

const step = z.strictObject({
  name: text.optional(),
  at: time,
  after: names,
  wait: time,
  timeout: time,
  exec: text.optional(),
  run: z.string().max(32_768).optional(),
  expect: z.union([integerBetween(0, 255), z.literal('any')]).optional(),
  retry: time,
  link: text.optional(),
  set: z.strictObject(linkWords).optional(),
  reset: booleanScalar.optional(),
  down: booleanScalar.optional(),
  stop: text.optional(),
  start: text.optional(),
  restart: text.optional(),
  partition: z.unknown().optional(),
  delay: z.unknown().optional(),
  'one-way': booleanScalar.optional(),
  by: text.optional(),
  port: text.optional(),
  jitter: text.optional(),
  loss: text.optional(),
  rate: text.optional(),
  seed: text.optional(),
  mode: text.optional(),
  heal: z.union([booleanScalar, text, z.array(text).max(maxSteps)]).optional(),
  disk: names,
  pause: names,
  kill: names,
  crash: names,
  resume: names,
  clock: names,
  random: z.array(z.enum(randomKinds)).min(1).optional(),
  among: names,
  migrate: text.optional(),
  to: text.optional(),
  gather: text.optional(),
  files: z.array(text).min(1).max(256).optional(),
  always: booleanScalar.optional(),
  capture: text.optional(),
  queue: text.optional(),
  every: time,
  for: time
})

const schema = z.strictObject({
  name: text,
  topology: text,
  ...matrixWords,
  seed: integerBetween(0, 2 ** 31 - 1).optional(),
  env: z.record(z.string().regex(/^[A-Za-z_][A-Za-z0-9_]*$/), z.string()).optional(),
  'may-fail': names,
  steps: z.array(step).min(1).max(maxSteps)
})

const topologyWord = z.looseObject({ topology: text })

type FileStep = z.infer<typeof step>

/** The actions of a step, with the keys that each allows. */
const actions = {
  exec: ['run', 'expect', 'retry'],
  link: ['set', 'reset', 'down'],
  stop: [],
  start: [],
  restart: [],
  partition: faultKeys('partition'),
  delay: faultKeys('delay'),
  heal: [],
  pause: faultKeys('pause'),
  kill: faultKeys('kill'),
  crash: faultKeys('crash'),
  resume: faultKeys('resume'),
  disk: faultKeys('disk'),
  clock: faultKeys('clock'),
  random: ['among', 'every', 'for'],
  migrate: ['to'],
  gather: ['files', 'always'],
  capture: ['for'],
  queue: ['for', 'every']
} as const
type ActionKey = keyof typeof actions
const common = ['name', 'at', 'after', 'wait', 'timeout'] as const

export interface Scenario {
  readonly name: string
  readonly topology: Topology
  /** Value of $SEED for every command. */
  readonly seed: number
  readonly env: Readonly<Record<string, string>>
  readonly steps: readonly ExperimentStep[]
  /** The machines whose failures do not fail the run. */
  readonly mayFail: readonly string[]
  /** `steps` has these faults in place of each `random:` step. */
  readonly drawn: readonly Drawn[]
}

export interface ScenarioOptions {
  /** Name for messages. */
  readonly file: string
  /**
   * Reads the topology file, whose path is relative to the scenario. Variables that the file does not declare are
   * ignored. Throws ViolinError.
   */
  readonly readTopology: (path: string, variables: ReadonlyMap<string, string>) => ReadTopology
  /** Reads a trace of a step, whose path is relative to the scenario; absent: steps can name no files. */
  readonly readFile?: ReadFile
  readonly onNote?: (text: string) => void
  /** Each repetition draws other faults (default: 1). */
  readonly repetition?: number
  /** Values of variables; absent: their defaults. */
  readonly variables?: ReadonlyMap<string, string>
}

export interface ReadTopology {
  readonly topology: Topology
  /** All variables of the topology file. */
  readonly variables: ReadonlyMap<string, string>
}

/** Returns the value of `topology:`; null: a scenario has none. Throws ViolinError for a mistake in its YAML. */
export function topologyPathOf(yaml: string, file: string): string | null {
  return topologyWord.safeParse(new Source(yaml, file).value()).data?.topology ?? null
}

/** Reads a scenario file. Throws ViolinError `topology-invalid` with file:line:column. */
export function parseScenario(yaml: string, options: ScenarioOptions): Scenario {
  const source = new Source(yaml, options.file)
  const value = source.value()
  if (typeof value !== 'object' || value === null || Array.isArray(value))
    throw source.errorAt([], 'is not a scenario', 'start with `name:` and `topology:`')
  const read = readTopologyOf(source, options)
  const parsed = schema.safeParse(source.value())
  if (!parsed.success) {
    const issue = mainIssue(parsed.error.issues)
    if (issue.code === 'custom' && issue.path[2] === 'set') {
      const problem = `${String(valueAt(source.value(), issue.path as Path))} is not a valid ${String(issue.path.at(-1))}`
      throw source.errorAt(issue.path as Path, problem, issue.message)
    }
    if (issue.code !== 'unrecognized_keys') throw issueError(source, source.value(), issue, manual)
    // The file, a step, its `set:`, or a direction in that.
    const keys = Object.keys([schema.shape, {}, step.shape, linkWords][issue.path.length] ?? conditionWords)
    throw unknownKeyError(source, [...(issue.path as Path), issue.keys[0] as string], keys, manual)
  }
  const file = parsed.data
  if (!isName(file.name))
    throw source.errorAt(
      ['name'],
      `${JSON.stringify(file.name)} is not a valid name`,
      'use letters a-z, digits and hyphens'
    )
  if (read === null) throw source.errorAt(['topology'], 'names no topology file', 'add its path')
  const topology = withLinuxWriteback(read.topology)
  const links = new LinkReader(
    source,
    options.readFile ?? readerOf(new Map(), 'no such file').readFile,
    options.onNote
  )
  const scope = { source, topology, links }
  const { seed = 1 } = file
  const { steps, drawn } = readSteps(scope, file.steps, `${seed} ${options.repetition ?? 1}`)
  const env = Object.fromEntries(Object.entries(file.env ?? {}).map(([key, value]) => [key, String(value)]))
  const mayFail = readNames(scope, [file['may-fail'] ?? []].flat(), ['may-fail'])
  const scenario = { name: file.name, topology, seed, env, steps, mayFail, drawn }
  // The seed 0 of a link means none.
  return file.seed === undefined ? scenario : withLinkSeeds(scenario, file.seed + 1)
}

/**
 * Reads the topology of a scenario, and replaces the variables in the scenario: those of the topology file and those of
 * this run. Null: the scenario names no topology. Throws ViolinError.
 */
function readTopologyOf(source: Source, options: ScenarioOptions): ReadTopology | null {
  const { data } = topologyWord.safeParse(source.value())
  if (data === undefined) return null
  const given = options.variables ?? new Map<string, string>()
  const read = options.readTopology(data.topology, given)
  const { variables } = read
  const used = replaceReferences(source, 'matrix', new Map([...variables, ...given]))
  const unused = [...given.keys()].find((name) => !variables.has(name) && !used.has(name))
  if (unused === undefined) return read
  throw new ViolinError(
    'usage',
    `${options.file} does not use the variable ${JSON.stringify(unused)}`,
    `declare it under \`vars:\` of ${data.topology}, or write \${${unused}} in a step`
  )
}

function parseTime(word: string): number | null {
  const ms = parseDurationMs(word)
  return ms === null || ms > maxTimeMs ? null : ms
}

/** What the steps of a scenario refer to. */
interface StepScope {
  readonly source: Source
  readonly topology: Topology
  readonly links: LinkReader
}

function readSteps(
  scope: StepScope,
  fileSteps: readonly FileStep[],
  seed: string
): Pick<Scenario, 'steps' | 'drawn'> {
  const drawn: Drawn[] = []
  const placed = fileSteps.flatMap((fileStep, index) => {
    const { word, name } = checkStep(scope.source, fileStep, index)
    if (word !== 'random') return { step: readStep(scope, fileStep, index), index }
    const own = readRandom(scope, fileStep, { index, name }, fnv1a(`${seed} ${name}`))
    drawn.push(own)
    return stepsOf(own, own.rounds).map((written) => ({ step: readStep(scope, written, index), index }))
  })
  checkOrder(scope.source, placed)
  return { steps: placed.map((one) => one.step), drawn }
}

function readRandom(
  scope: StepScope,
  fileStep: FileStep,
  place: Pick<Drawn, 'index' | 'name'>,
  seed: number
): Drawn {
  const { source } = scope
  const path = ['steps', place.index]
  const need = (key: string): never => missing(source, path, 'random', key)
  const { random: kinds = [] } = fileStep
  const machines = readNames(scope, [fileStep.among ?? need('among')].flat(), [...path, 'among'])
  const everyMs = parseTime(fileStep.every ?? need('every')) as number
  const forMs = parseTime(fileStep.for ?? need('for')) as number
  if (kinds.includes('partition') && machines.length < 2)
    throw source.errorAt(
      [...path, 'among'],
      'a partition needs two machines',
      'add one, or remove `partition`'
    )
  if (kinds.includes('crash')) checkMachines(scope, machines, { action: 'crash' }, [...path, 'among'])
  if (!(everyMs <= forMs && forMs / everyMs <= maxRounds))
    throw source.errorAt(
      [...path, 'for'],
      `\`for:\` must be 1 to ${maxRounds} times \`every:\``,
      'change one of them'
    )
  const when = readWhen(source, fileStep, path)
  const start =
    when.kind === 'at' ? { after: [], delayMs: when.atMs } : { after: when.steps, delayMs: when.waitMs }
  const plan = { kinds, machines: machines.map((name) => soleName(scope.topology, name)), everyMs, forMs }
  return { ...place, ...start, forMs, rounds: drawRounds(plan, seed) }
}

function readStep(scope: StepScope, fileStep: FileStep, index: number): ExperimentStep {
  const path = ['steps', index]
  const { word, name } = checkStep(scope.source, fileStep, index)
  return {
    name,
    when: readWhen(scope.source, fileStep, path),
    action: readAction(scope, fileStep, word as Exclude<ActionKey, 'random'>, path),
    timeoutMs: parseTime(fileStep.timeout ?? '') ?? defaultTimeoutMs
  }
}

/** Returns the key of its action, and its name. */
function checkStep(source: Source, fileStep: FileStep, index: number): { word: ActionKey; name: string } {
  const path = ['steps', index]
  const words = (Object.keys(actions) as ActionKey[]).filter((word) => fileStep[word] !== undefined)
  const [word] = words
  if (fileStep.link !== undefined && fileStep.delay !== undefined)
    throw source.errorAt(
      [...path, 'delay'],
      '`delay:` does not apply to `link:`',
      'move it into `set:`',
      'key'
    )
  if (word === undefined || words.length > 1)
    throw source.errorAt(
      path,
      words.length === 0 ? 'a step without an action' : `a step with several actions: ${words.join(', ')}`,
      `use one of ${Object.keys(actions).join(', ')}`
    )
  const wrong = Object.keys(fileStep).find(
    (key) => key !== word && ![...common, ...actions[word]].includes(key as never)
  )
  if (wrong !== undefined)
    throw source.errorAt([...path, wrong], `\`${wrong}:\` does not apply to \`${word}:\``, 'remove it', 'key')
  const name = fileStep.name ?? `${index + 1}-${word}`
  if (!isName(name))
    throw source.errorAt(
      [...path, 'name'],
      `${JSON.stringify(name)} is not a valid name of a step`,
      'use letters a-z, digits and hyphens'
    )
  return { word, name }
}

function readWhen(source: Source, fileStep: FileStep, path: Path): StartCondition {
  if (fileStep.at !== undefined && fileStep.after !== undefined)
    throw source.errorAt(
      [...path, 'after'],
      '`at:` and `after:` exclude each other',
      'omit one of them',
      'key'
    )
  if (fileStep.after === undefined && fileStep.wait !== undefined)
    throw source.errorAt([...path, 'wait'], '`wait:` needs `after:`', 'use `at:` instead', 'key')
  if (fileStep.after === undefined) return { kind: 'at', atMs: parseTime(fileStep.at ?? '') ?? 0 }
  const waitMs = parseTime(fileStep.wait ?? '') ?? 0
  return {
    kind: 'after',
    steps: [fileStep.after].flat(),
    waitMs,
    ...(fileStep.always === true && { always: true })
  }
}

function readAction(
  scope: StepScope,
  fileStep: FileStep,
  word: Exclude<ActionKey, 'random'>,
  path: Path
): StepAction {
  const { source, topology, links } = scope
  const need = (what: string): never => missing(source, path, word, what)
  if (word === 'heal') return readHeal(source, fileStep, path)
  if (word === 'capture') return readCapture(source, topology, fileStep, path)
  if (isFaultKind(word)) return { kind: 'fault', fault: readFault(scope, word, fileStep, path) }
  const [written = '', nic] = (fileStep[word] as string).split(':')
  const [only, second] = machinesNamed(topology, written) ?? []
  const entity = only !== undefined && second === undefined ? only : written
  const target = topology.entities.find(({ name }) => name === entity)
  if (target === undefined || (nic !== undefined && word !== 'link' && word !== 'queue')) {
    const suggestion = closestMatch(
      entity,
      topology.entities.map(({ name }) => name)
    )
    throw source.errorAt(
      [...path, word],
      `${topology.name} has no machine ${fileStep[word]}`,
      suggestion === null ? 'use a machine of the topology' : `did you mean ${suggestion}?`
    )
  }
  switch (word) {
    case 'exec': {
      const expect = fileStep.expect === 'any' ? null : (fileStep.expect ?? 0)
      return {
        kind: 'exec',
        entity,
        run: fileStep.run ?? need('run'),
        expect,
        retryMs: parseTime(fileStep.retry ?? '')
      }
    }
    case 'queue':
    case 'link': {
      if (nic === undefined || !target.nics.some(({ name }) => name === nic))
        throw source.errorAt(
          [...path, word],
          `${entity} has no vNIC ${nic ?? ''}`,
          `write it as ${entity}:${target.nics[0]?.name ?? 'eth0'}`
        )
      if (word === 'queue') return { kind: word, entity, nic, ...readSampling(source, fileStep, path) }
      if (fileStep.set === undefined && fileStep.reset === undefined && fileStep.down === undefined)
        need('set')
      return {
        kind: 'link',
        entity,
        nic,
        reset: fileStep.reset === true,
        set: links.read(fileStep.set ?? {}, [...path, 'set']),
        down: fileStep.down ?? null
      }
    }
    case 'stop':
    case 'start':
    case 'restart':
      return { kind: 'power', entity, turns: { stop: [false], start: [true], restart: [false, true] }[word] }
    case 'migrate':
      return { kind: 'migrate', entity, to: fileStep.to ?? need('to') }
    case 'gather':
      return { kind: 'gather', entity, files: checkFiles(source, fileStep.files ?? need('files'), path) }
  }
}

function missing(source: Source, path: Path, word: ActionKey, key: string): never {
  throw source.errorAt(path, `\`${word}:\` needs \`${key}:\``, `add \`${key}:\``)
}

function readHeal(source: Source, { heal = true }: FileStep, path: Path): StepAction {
  if (heal !== false) return { kind: 'heal', steps: heal === true ? null : [heal].flat() }
  throw source.errorAt(
    [...path, 'heal'],
    '`heal: false` does nothing',
    'write `heal: true`, or remove the step'
  )
}

function checkFiles(source: Source, files: readonly string[], path: Path): readonly string[] {
  const bad = files.findIndex((file) => !/^\/[^\0\n]+$/.test(file) || file.split('/').includes('..'))
  if (bad < 0) return files
  throw source.errorAt(
    [...path, 'files', bad],
    `${JSON.stringify(files[bad])} is not an absolute path`,
    'write it as /tmp/x'
  )
}

function readCapture(source: Source, topology: Topology, fileStep: FileStep, path: Path): StepAction {
  const target = fileStep.capture as string
  const targets = [
    ...topology.lans.map(({ name }) => name),
    ...topology.entities.flatMap(({ name, nics }) => nics.map((nic) => `${name}:${nic.name}`))
  ]
  if (!targets.includes(target)) {
    const suggestion = closestMatch(target, targets)
    throw source.errorAt(
      [...path, 'capture'],
      `${topology.name} has no vNIC or vLAN ${target}`,
      suggestion === null ? 'write it as MACHINE:NIC or LAN' : `did you mean ${suggestion}?`
    )
  }
  return { kind: 'capture', target, forMs: parseTime(fileStep.for ?? '') }
}

function readSampling(
  source: Source,
  { every, for: duration }: FileStep,
  path: Path
): { everyMs: number; forMs: number | null } {
  const everyMs = parseTime(every ?? '') ?? defaultEveryMs
  if (everyMs >= minEveryMs) return { everyMs, forMs: parseTime(duration ?? '') }
  throw source.errorAt(
    [...path, 'every'],
    `${every} is below the limit of ${minEveryMs}ms`,
    'use a longer time'
  )
}

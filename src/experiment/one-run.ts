/** Runs an experiment once. */
import type { Service } from '#api/contract.ts'
import { errorData, ViolinError } from '#core/base/errors.ts'
import type { JunitCase } from '#core/checks/junit.ts'
import { Schedule, type ExperimentStep } from '#core/run/experiment.ts'
import type { Faithful, Verdict } from '#core/status/verdict.ts'
import { reportLine } from '#terminal/print.ts'
import type { Scenario } from '#topology/scenario/scenario.ts'
import { join } from 'node:path'
import { describeAction, runStep } from './actions.ts'
import { environmentOf } from './environment.ts'
import { isMeasuring, type Value } from './measured.ts'
import { maxMeasuredLines, resultNames, type Results } from './results.ts'
import { readEvents } from './timeline.ts'
import { TimingLog } from './timing-log.ts'
import { counted } from '#core/base/list-first.ts'
import { moduleHints } from '#core/run/kernel-needs.ts'
import { printable } from '#core/base/printable.ts'
import type { Failure } from '#core/status/failures.ts'
import type { RunViolin } from './run-violin.ts'
import { Watch } from './watch.ts'

const maxReasonLength = 300

export interface Outcome {
  readonly steps: number
  readonly good: number
  readonly failed: readonly { readonly step: string; readonly reason: string }[]
  /** The first failure of each machine or of its program, from the first step on. */
  readonly failures: readonly Failure[]
  readonly faithful: Faithful
  /** Values that are missing, and hosts that fell behind. */
  readonly warnings: readonly string[]
}

export interface RunOptions {
  readonly violin: RunViolin
  /** The VIOLIN keeps running afterwards. */
  readonly keep: boolean
  readonly timeoutMs: number
  /** Command that repeats the experiment. */
  readonly again: string
  /** The inputs that the results lack. */
  readonly omitted: readonly string[]
  /** The folder for the timeline of a VIOLIN that does not start. */
  readonly startFolder: string
  /** Gets the result of each step, and each failure of a machine. */
  readonly onCases: (cases: readonly JunitCase[]) => void
}

/**
 * Runs an experiment. `createResults` creates the folder when the VIOLIN runs, so that a failed start leaves no folder.
 */
export async function runExperiment(
  service: Service,
  scenario: Scenario,
  createResults: () => Promise<Results>,
  signal: AbortSignal,
  { violin, keep, timeoutMs, again, omitted, startFolder, onCases }: RunOptions
): Promise<Outcome & { readonly values: readonly Value[] }> {
  const { topology } = scenario
  const isReused = await violin.prepare(topology)
  const startedAt = new Date().toISOString()
  const watch = new Watch(service, scenario, isReused ? await readEvents(service, topology.name) : [])
  const startWarnings = await violin.start(topology, timeoutMs).catch(async (error: unknown) => {
    await watch.explainStart(startFolder)
    const { code, message } = errorData(error)
    if (code !== 'timeout' || keep) throw error
    throw new ViolinError(code, message, `see its logs in ${startFolder}, or raise --timeout`)
  })
  const results = await createResults()
  const environment = await environmentOf(service, scenario, {
    startedAt,
    warnings: startWarnings,
    again,
    omitted
  })
  await results.writeFile(resultNames.environment, `${JSON.stringify(environment, null, 2)}\n`)
  const timing = new TimingLog(
    environment.entities.flatMap(({ host }) => host ?? []),
    () => service.stats({ name: topology.name })
  )
  await watch.begin()
  const failed = signal.aborted ? [] : await runSteps(service, scenario, { results, timing, watch }, signal)
  const observed = await watch.end()
  const verdict = await results.judge(timing)
  const about = `Run on ${startedAt}, seed ${scenario.seed}, VIOLIN ${environment.violin}, ${counted(environment.hosts.length, 'host')}.`
  await results.close(scenario.name, about, scenario.steps, observed)
  if (signal.aborted)
    throw new ViolinError(
      'refused',
      'the experiment was interrupted',
      `partial results are in ${results.folder}`
    )
  const { failures } = observed
  const failedCases = failures.map(({ machine, reason }): JunitCase => ({
    name: `machine ${machine}`,
    status: 'failed',
    detail: reason,
    durationMs: 0
  }))
  onCases([...results.cases, ...failedCases])
  for (const { reason } of failures) reportLine(`✖ ${printable(reason, maxReasonLength)}`)
  return { ...outcomeOf(scenario, results, { failed, verdict, entities: environment.entities }), failures }
}

interface Ran {
  readonly failed: Outcome['failed']
  readonly verdict: Verdict
  readonly entities: Parameters<typeof moduleHints>[1]
}

/** Also prints the warnings. */
function outcomeOf(
  { steps }: Scenario,
  results: Results,
  { failed, verdict, entities }: Ran
): Omit<Outcome, 'failures'> & { readonly values: readonly Value[] } {
  const values = results.values.filter(({ step }) => failed.every((one) => one.step !== step))
  const succeeded = steps.filter(({ name }) => failed.every(({ step }) => step !== name))
  const warnings = succeeded.flatMap((step) => missingValueWarning(step, values, results.cutSteps) ?? [])
  for (const step of steps) if (!succeeded.includes(step)) warnings.push(...moduleHints(step, entities))
  warnings.push(...verdict.warnings)
  for (const warning of warnings) reportLine(`! ${warning}`)
  return { steps: steps.length, good: succeeded.length, failed, faithful: verdict.faithful, warnings, values }
}

export function hasFailed({ steps, good, failures }: Pick<Outcome, 'steps' | 'good' | 'failures'>): boolean {
  return good < steps || failures.length > 0
}

function missingValueWarning(
  { name, action }: ExperimentStep,
  values: readonly Value[],
  cutSteps: ReadonlySet<string>
): string | null {
  if (cutSteps.has(name) && action.kind === 'queue')
    return `${name} has no value: the steps took over ${maxMeasuredLines} samples; raise \`every:\``
  if (cutSteps.has(name))
    return `${name} has no value: the steps printed over ${maxMeasuredLines} lines; write long output to a file`
  if (action.kind !== 'exec' || !isMeasuring(action.run) || values.some(({ step }) => step === name))
    return null
  return `${name} has no value: it printed no reply of ping and no total of an iperf3 receiver`
}

interface Observers {
  readonly results: Results
  readonly timing: TimingLog
  readonly watch: Watch
}

/** Runs all steps at their times; returns the failed ones. */
async function runSteps(
  service: Service,
  scenario: Scenario,
  { results, timing, watch }: Observers,
  signal: AbortSignal
): Promise<Outcome['failed']> {
  const schedule = new Schedule(scenario.steps)
  const failed: { step: string; reason: string }[] = []
  await timing.sample(0)
  watch.startClock()
  const startMs = performance.now()
  const now = (): number => Math.round((performance.now() - startMs) * 1_000) / 1_000
  const env = { ...scenario.env, SEED: String(scenario.seed) }
  const faultIds = new Map<string, readonly string[]>()
  let wakeUp = Promise.withResolvers<void>()
  signal.addEventListener('abort', () => wakeUp.resolve(), { once: true })
  const finished = new AbortController()
  const start = async (step: ExperimentStep): Promise<void> => {
    const does = describeAction(step.action)
    results.add({ kind: 'began', atMs: now(), step: step.name, does })
    reportLine(`${seconds(now())}  ${step.name}: ${does.trimEnd().replace(/\n.*/s, ' …')}`)
    const ended = await runStep(step, {
      service,
      violin: scenario.topology.name,
      env,
      faultIds,
      signal,
      onOutput: (stream, text) => results.add({ kind: 'output', atMs: now(), step: step.name, stream, text }),
      onSample: (sample) => {
        const entry = { kind: 'queue', atMs: now(), step: step.name, ...sample } as const
        results.add(entry)
        return entry
      },
      writeFile: (path, data, mode) =>
        results.writeFile(join(resultNames.files, step.name, path), data, mode),
      openFile: (path) => results.openFile(join(resultNames.files, step.name, path)),
      onBackground: () => {
        schedule.finish(step.name, true, now())
        wakeUp.resolve()
      },
      finished: finished.signal
    })
    const atMs = now()
    timing.cut(atMs)
    results.add({ kind: 'ended', atMs, step: step.name, ...ended })
    if (!ended.good) {
      failed.push({ step: step.name, reason: ended.reason })
      reportLine(`${seconds(now())}  ${step.name} failed: ${ended.reason}`)
    }
    schedule.finish(step.name, ended.good, now())
    wakeUp.resolve()
  }
  const running = [timing.follow(now, finished.signal)]
  while (!schedule.isFinished && !signal.aborted) {
    for (const step of schedule.due(now())) running.push(start(step))
    const waitMs = schedule.nextStartMs - now()
    const timer = Number.isFinite(waitMs)
      ? setTimeout(() => wakeUp.resolve(), Math.max(0, Math.ceil(waitMs)))
      : undefined
    await wakeUp.promise
    clearTimeout(timer)
    wakeUp = Promise.withResolvers<void>()
  }
  finished.abort()
  await Promise.all(running)
  return [...failed, ...logNeverStarted(schedule, results, signal, now())]
}

function logNeverStarted(
  schedule: Schedule<ExperimentStep>,
  results: Results,
  signal: AbortSignal,
  atMs: number
): Outcome['failed'] {
  return schedule.neverStarted.map((step) => {
    const { name } = step
    const reason = signal.aborted ? 'interrupted' : `${schedule.failedBefore(step).join(', ')} failed`
    results.add({ kind: 'never', atMs, step: name, reason })
    return { step: name, reason }
  })
}

function seconds(ms: number): string {
  return `${(ms / 1_000).toFixed(1).padStart(6)} s`
}

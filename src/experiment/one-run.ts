/** Runs an experiment once, in a VIOLIN that it creates and deletes. */
import type { Service } from '#api/contract.ts'
import { Lifecycle } from '#client/lifecycle/lifecycle.ts'
import { errorData, ViolinError } from '#core/base/errors.ts'
import type { JunitCase } from '#core/checks/junit.ts'
import { Schedule, type ExperimentStep } from '#core/spec/experiment.ts'
import type { Faithful } from '#core/status/verdict.ts'
import { ProgressLine } from '#terminal/progress-line.ts'
import { line, reportLine } from '#terminal/print.ts'
import type { Scenario } from '#topology/scenario/scenario.ts'
import { join } from 'node:path'
import { withTrashNotice } from '#client/base/trash-notice.ts'
import { describeAction, runStep } from './actions.ts'
import { environmentOf } from './environment.ts'
import { isMeasuring, type Value } from './measured.ts'
import { maxMeasuredLines, resultNames, type Results } from './results.ts'
import { TimingLog } from './timing-log.ts'
import { counted } from '#core/base/list-first.ts'
import { moduleHints } from '#core/run/kernel-needs.ts'

/** Timeout for deleting the VIOLIN afterwards. */
const deleteTimeoutMs = 60_000

export interface Outcome {
  readonly steps: number
  readonly good: number
  readonly failed: readonly { readonly step: string; readonly reason: string }[]
  readonly faithful: Faithful
  /** Values that are missing, and hosts that fell behind. */
  readonly warnings: readonly string[]
}

export interface RunOptions {
  /** Keep the VIOLIN running. */
  readonly keep: boolean
  readonly timeoutMs: number
  /** Command that repeats the experiment. */
  readonly again: string
  /** The inputs that the results lack. */
  readonly omitted: readonly string[]
  /** Gets the result of each step. */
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
  { keep, timeoutMs, again, omitted, onCases }: RunOptions
): Promise<Outcome & { readonly values: readonly Value[] }> {
  const { topology } = scenario
  const violins = await service.list({})
  if (violins.some(({ name, mine }) => name === topology.name && mine))
    throw new ViolinError(
      'name-taken',
      `${topology.name} already exists`,
      `delete it first: violin down ${topology.name}`
    )
  const lifecycle = new Lifecycle({ service, isCopy: true })
  const startedAt = new Date().toISOString()
  try {
    const startWarnings = await applyTopology(lifecycle, topology, timeoutMs)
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
    const failed = signal.aborted ? [] : await runSteps(service, scenario, results, timing, signal)
    const verdict = await results.judge(timing)
    const about = `Run on ${startedAt}, seed ${scenario.seed}, VIOLIN ${environment.violin}, ${counted(environment.hosts.length, 'host')}.`
    await results.close(scenario.name, about, scenario.steps)
    if (signal.aborted)
      throw new ViolinError(
        'refused',
        'the experiment was interrupted',
        `partial results are in ${results.folder}`
      )
    onCases(results.cases)
    const { steps } = scenario
    const values = results.values.filter(({ step }) => failed.every((one) => one.step !== step))
    const succeeded = steps.filter(({ name }) => failed.every(({ step }) => step !== name))
    const warnings = succeeded.flatMap((step) => missingValueWarning(step, values, results.cutSteps) ?? [])
    for (const step of steps)
      if (!succeeded.includes(step)) warnings.push(...moduleHints(step, environment.entities))
    warnings.push(...verdict.warnings)
    for (const warning of warnings) reportLine(`! ${warning}`)
    return {
      steps: steps.length,
      good: succeeded.length,
      failed,
      faithful: verdict.faithful,
      warnings,
      values
    }
  } finally {
    if (!keep) await remove(service, lifecycle, topology.name)
  }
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

/** Applies the topology, waits until it runs, and returns its warnings. */
async function applyTopology(
  lifecycle: Lifecycle,
  topology: Scenario['topology'],
  timeoutMs: number
): Promise<string[]> {
  const warnings: string[] = []
  using progress = new ProgressLine(`applying ${topology.name}`)
  for await (const row of await lifecycle.apply({ topology, wait: true, timeoutMs })) {
    if (row.kind === 'waiting') progress.show(row.text)
    if (row.kind === 'warning' || row.kind === 'done') progress.report(line(row.text))
    if (row.kind === 'warning') warnings.push(row.text)
  }
  return warnings
}

async function remove(service: Service, lifecycle: Lifecycle, name: string): Promise<void> {
  try {
    await withTrashNotice(service, async () => {
      await Array.fromAsync(await lifecycle.delete({ name, timeoutMs: deleteTimeoutMs }))
    })
  } catch (error: unknown) {
    // A VIOLIN that was refused has never existed.
    if (errorData(error).code === 'unknown-violin') return
    // This error is only printed, because an earlier error is more important.
    reportLine(`${name} was not deleted: ${errorData(error).message}`)
  }
}

/** Runs all steps at their times; returns the failed ones. */
async function runSteps(
  service: Service,
  scenario: Scenario,
  results: Results,
  timing: TimingLog,
  signal: AbortSignal
): Promise<Outcome['failed']> {
  const schedule = new Schedule(scenario.steps)
  const failed: { step: string; reason: string }[] = []
  await timing.sample(0)
  const startMs = performance.now()
  const now = (): number => Math.round((performance.now() - startMs) * 1_000) / 1_000
  const env = { ...scenario.env, SEED: String(scenario.seed) }
  let wakeUp = Promise.withResolvers<void>()
  signal.addEventListener('abort', () => wakeUp.resolve(), { once: true })
  const finished = new AbortController()
  const start = async (step: ExperimentStep): Promise<void> => {
    const does = describeAction(step.action)
    results.add({ kind: 'began', atMs: now(), step: step.name, does })
    reportLine(`${seconds(now())}  ${step.name}: ${does}`)
    const ended = await runStep(step, {
      service,
      violin: scenario.topology.name,
      env,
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
  return schedule.neverStarted.map(({ name, when }) => {
    const reason = signal.aborted ? 'interrupted' : when.kind === 'after' ? `${when.step} failed` : ''
    results.add({ kind: 'never', atMs, step: name, reason })
    return { step: name, reason }
  })
}

function seconds(ms: number): string {
  return `${(ms / 1_000).toFixed(1).padStart(6)} s`
}

/** Runs the steps of an experiment. Each returns whether it succeeded, and the reason of a failure. */
import { once } from 'node:events'
import { Writable } from 'node:stream'
import { setTimeout as pause } from 'node:timers/promises'
import type { Service } from '#api/contract.ts'
import type { QueueCounters } from '#api/results.ts'
import { Lifecycle } from '#client/lifecycle/lifecycle.ts'
import { errorData, ViolinError } from '#core/base/errors.ts'
import type { StepAction, ExperimentStep } from '#core/run/experiment.ts'
import { stepCommand } from '#core/run/step-command.ts'
import { formatLinkSettings } from '#core/spec/link.ts'
import { describePathRule } from '#core/spec/path-rules.ts'
import { parseCaptureTarget, runCapture, formatCounts } from '#client/streams/capture.ts'
import { readOutput } from '#client/streams/entity-output.ts'
import { runSession } from '#client/streams/session.ts'
import { queueCsvHead, queueCsvRow, type QueueSample, sampleBetween, type TimedSample } from './queues.ts'
import { injectFault } from '#client/lifecycle/inject-fault.ts'
import { formatDuration } from '#core/base/duration.ts'
import type { Fault } from '#core/faults/kinds.ts'

/** Maximum size of a gathered file, bytes. */
const maxGatheredBytes: number = 64 * 1024 * 1024
/** Maximum length of an output line, characters; longer ones are split. */
const maxLine = 4_000

export interface StepResult {
  readonly good: boolean
  readonly status: number | null
  readonly reason: string
}

export interface StepContext {
  readonly service: Service
  readonly violin: string
  /** Environment variables of every command. */
  readonly env: Readonly<Record<string, string>>
  /** The faults that each step has injected. */
  readonly faultIds: Map<string, readonly string[]>
  readonly onOutput: (stream: 'stdout' | 'stderr', text: string) => void
  /** Logs a sample, and returns it with its time. */
  readonly onSample: (sample: QueueSample) => TimedSample
  readonly writeFile: (path: string, data: Uint8Array, mode?: number) => Promise<void>
  /** Creates a file for appending. */
  readonly openFile: (path: string) => Promise<AppendableFile>
  /** Called when a step continues in the background, so that later steps may start. */
  readonly onBackground: () => void
  /** Aborted when all other steps are finished: background steps end. */
  readonly finished: AbortSignal
  /** Aborted when the user interrupts the experiment. */
  readonly signal: AbortSignal
}

export interface AppendableFile {
  append(data: Uint8Array): Promise<void>
  close(): Promise<void>
}

/** Runs a step; never rejects. */
export async function runStep(step: ExperimentStep, context: StepContext): Promise<StepResult> {
  const timeout = AbortSignal.timeout(step.timeoutMs)
  const signal = AbortSignal.any([timeout, context.signal])
  let isInBackground = false
  const onBackground = (): void => {
    isInBackground = true
    context.onBackground()
  }
  try {
    return await runAction(step, { ...context, onBackground }, signal)
  } catch (error: unknown) {
    const why =
      timeout.aborted && !isInBackground
        ? `timed out after ${step.timeoutMs / 1_000} s`
        : context.signal.aborted
          ? 'interrupted'
          : errorData(error).message
    return { good: false, status: null, reason: why }
  }
}

async function runAction(
  { name, action, timeoutMs }: ExperimentStep,
  context: StepContext,
  signal: AbortSignal
): Promise<StepResult> {
  const { service, violin } = context
  const lifecycle = new Lifecycle({
    service,
    isCopy: true,
    notify: (text) => context.onOutput('stderr', text)
  })
  const succeeded: StepResult = { good: true, status: null, reason: '' }
  switch (action.kind) {
    case 'exec':
      return runCommand(action, context, signal)
    case 'link': {
      const { entity, nic, reset, set, down } = action
      const changes = {
        ...(reset ? { reset } : {}),
        ...(Object.keys(set).length > 0 ? { set } : {}),
        ...(down === null ? {} : { down })
      }
      await service.link({ violin, entity, nic, ...changes, timeoutMs })
      return succeeded
    }
    case 'power':
      // A wait for the trash would delay the next steps.
      for (const on of action.turns)
        await lifecycle[on ? 'start' : 'stop']({ violin, entity: action.entity, report: false, timeoutMs })
      return succeeded
    case 'fault':
      context.faultIds.set(name, (await injectFault(service, violin, action.fault, timeoutMs)).ids)
      return succeeded
    case 'heal': {
      const early = action.steps?.find((step) => !context.faultIds.has(step))
      if (early !== undefined)
        return { good: false, status: null, reason: `${early} has not injected its fault` }
      const ids = action.steps?.flatMap((step) => context.faultIds.get(step) ?? [])
      if (ids?.length !== 0) await service.heal({ violin, ...(ids && { ids }), timeoutMs })
      return succeeded
    }
    case 'migrate': {
      const { entity, to } = action
      for await (const progress of await lifecycle.move({ violin, entity, to, timeoutMs }))
        if ('text' in progress && progress.kind !== 'waiting') context.onOutput('stderr', progress.text)
      return succeeded
    }
    case 'gather':
      return gatherFiles(action, context, signal)
    case 'capture':
      return captureFrames(action, context, signal)
    case 'queue':
      return sampleQueues(action, context)
  }
}

/** Runs a command; with `retry` again until its exit status is as expected. */
async function runCommand(
  action: Extract<StepAction, { kind: 'exec' }>,
  context: StepContext,
  signal: AbortSignal
): Promise<StepResult> {
  for (;;) {
    const outputs = [
      new LineSplitter((text) => context.onOutput('stdout', text)),
      new LineSplitter((text) => context.onOutput('stderr', text))
    ] as const
    const argv = stepCommand(action.run, context.env)
    const request = { violin: context.violin, entity: action.entity, argv, asService: true } as const
    const status = await runSession(context.service, request, {
      input: null,
      output: outputs[0],
      errors: outputs[1],
      signal
    })
    for (const output of outputs) {
      output.end()
      if (!output.writableFinished) await once(output, 'finish')
    }
    const good = action.expect === null || status === action.expect
    if (good || action.retryMs === null) return { good, status, reason: good ? '' : `status ${status}` }
    await pause(action.retryMs, undefined, { signal })
  }
}

/** Copies files from an entity; the step fails if one is missing, but copies the others. */
async function gatherFiles(
  { entity, files }: Extract<StepAction, { kind: 'gather' }>,
  context: StepContext,
  signal: AbortSignal
): Promise<StepResult> {
  const missing: string[] = []
  for (const path of files)
    try {
      const data = await readEntityFile(entity, path, context, signal)
      await context.writeFile(`${entity}${path}`, data, await modeOfCopy(entity, path, context, signal))
    } catch (error: unknown) {
      if (signal.aborted) throw error
      missing.push(errorData(error).message)
    }
  return { good: missing.length === 0, status: null, reason: missing.join('; ') }
}

/** Returns a mode with which other users can read a copy only if they can read the file in the machine. */
async function modeOfCopy(
  entity: string,
  path: string,
  { service, violin }: StepContext,
  signal: AbortSignal
): Promise<number> {
  const argv = ['stat', '-L', '-c', '%a', path]
  const output = await readOutput(service, { violin, entity, argv, maxBytes: 16, signal })
  const mode = output === null ? 0 : Number.parseInt(new TextDecoder().decode(output), 8)
  return (mode & 0o004) === 0 ? 0o600 : 0o666
}

async function readEntityFile(
  entity: string,
  path: string,
  context: StepContext,
  signal: AbortSignal
): Promise<Uint8Array> {
  const errors = new LineSplitter((text) => context.onOutput('stderr', text))
  const data = await readOutput(context.service, {
    violin: context.violin,
    entity,
    argv: ['cat', path],
    maxBytes: maxGatheredBytes,
    errors,
    signal
  })
  if (data !== null) return data
  throw new ViolinError('refused', `${path} of ${entity} cannot be read`, 'choose an existing file')
}

/** Captures for `forMs` or until all other steps are finished; `signal` aborts a capture that does not start. */
async function captureFrames(
  { target, forMs }: Extract<StepAction, { kind: 'capture' }>,
  context: StepContext,
  signal: AbortSignal
): Promise<StepResult> {
  const show = await context.service.show({ name: context.violin })
  const file = await context.openFile(`${target.replace(':', '-')}.pcapng`)
  const stop = new AbortController()
  const cancelStart = (): void => stop.abort()
  signal.addEventListener('abort', cancelStart, { once: true })
  const timeUp = new AbortController()
  let timer: NodeJS.Timeout | undefined
  try {
    const counts = await runCapture(context.service, show, parseCaptureTarget(show, target), {
      write: (bytes) => file.append(bytes),
      onStarted: () => {
        signal.removeEventListener('abort', cancelStart)
        if (forMs !== null) timer = setTimeout(() => timeUp.abort(), forMs)
        context.onBackground()
      },
      warn: (text) => context.onOutput('stderr', text),
      finish: AbortSignal.any([context.finished, timeUp.signal]),
      abort: stop.signal
    })
    context.onOutput('stdout', formatCounts(counts))
    // The file exists, but frames of these hosts are missing.
    return { good: counts.failedHosts.length === 0, status: null, reason: counts.failedHosts.join('; ') }
  } finally {
    clearTimeout(timer)
    signal.removeEventListener('abort', cancelStart)
    await file.close()
  }
}

/** Samples the queues of a vNIC for `forMs` or until all other steps are finished. Fails if it gets no sample. */
async function sampleQueues(
  { entity, nic, everyMs, forMs }: Extract<StepAction, { kind: 'queue' }>,
  context: StepContext
): Promise<StepResult> {
  const latest = new Map<string, QueueCounters>()
  const read = async (): Promise<QueueSample[]> => {
    const { nics } = await context.service.stats({ name: context.violin })
    const { queues = [] } = nics.find((one) => one.entity === entity && one.nic === nic) ?? {}
    const samples = queues.map((queue) => sampleBetween(latest.get(queue.direction), queue))
    for (const queue of queues) latest.set(queue.direction, queue)
    return samples
  }
  // Earlier frames do not count.
  await read()
  const file = await context.openFile(`${entity}-${nic}.csv`)
  const timeUp = forMs === null ? [] : [AbortSignal.timeout(forMs)]
  const end = AbortSignal.any([context.finished, context.signal, ...timeUp])
  const startMs = performance.now()
  let count = 0
  try {
    await file.append(Buffer.from(queueCsvHead))
    context.onBackground()
    do {
      const waitMs = everyMs - ((performance.now() - startMs) % everyMs)
      await pause(waitMs, undefined, { signal: end }).catch(() => undefined)
      const rows = (await read()).map((sample) => queueCsvRow(context.onSample(sample)))
      await file.append(Buffer.from(rows.join('')))
      count += rows.length
    } while (!end.aborted)
  } finally {
    await file.close()
  }
  const reason = `${entity}:${nic} had no queue; set \`rate:\` or \`trace:\` of its link`
  return { good: count > 0, status: null, reason: count > 0 ? '' : reason }
}

/** Formats the action of a step for people. */
export function describeAction(action: StepAction): string {
  switch (action.kind) {
    case 'exec':
      return `${action.entity}: ${action.run}`
    case 'link': {
      const settings = {
        ...formatLinkSettings(action.set),
        ...(action.reset ? { reset: '' } : {}),
        ...(action.down === null ? {} : { [action.down ? 'down' : 'up']: '' })
      }
      return `link ${action.entity}:${action.nic} ${Object.entries(settings)
        .map(([word, value]) => `${word} ${value}`.trim())
        .join(', ')}`
    }
    case 'power':
      return `${action.turns.length > 1 ? 'restart' : action.turns[0] === true ? 'start' : 'stop'} ${action.entity}`
    case 'fault': {
      const { fault } = action
      return describeFault(fault) + (fault.forMs === undefined ? '' : ` for ${formatDuration(fault.forMs)}`)
    }
    case 'heal':
      return action.steps?.length === 0 ? 'end' : `heal ${action.steps?.join(', ') ?? ''}`.trim()
    case 'migrate':
      return `migrate ${action.entity} to ${action.to}`
    case 'gather':
      return `gather ${action.files.map((file) => `${action.entity}:${file}`).join(' ')}`
    case 'capture':
      return `capture ${action.target}`
    case 'queue':
      return `queue ${action.entity}:${action.nic}`
  }
}

function describeFault(fault: Fault): string {
  if ('rule' in fault) return describePathRule(fault.rule)
  const { action, machines, offsetS, disk } = fault
  const words = [action, machines.join(), disk?.mode, disk?.delayMs && `by ${disk.delayMs}ms`]
  return [...words, offsetS !== undefined && `by ${offsetS}s`].filter(Boolean).join(' ')
}

/** Splits a stream of bytes into lines. */
class LineSplitter extends Writable {
  readonly #line: (text: string) => void
  readonly #decoder = new TextDecoder()
  #rest = ''

  constructor(line: (text: string) => void) {
    super()
    this.#line = line
  }

  override _write(chunk: Buffer, _: string, next: () => void): void {
    const lines = (this.#rest + this.#decoder.decode(chunk, { stream: true })).split('\n')
    this.#rest = lines.pop() as string
    for (const line of lines) this.#line(line.replace(/\r$/, ''))
    while (this.#rest.length > maxLine) {
      this.#line(this.#rest.slice(0, maxLine))
      this.#rest = this.#rest.slice(maxLine)
    }
    next()
  }

  override _final(next: () => void): void {
    if (this.#rest !== '') this.#line(this.#rest)
    next()
  }
}

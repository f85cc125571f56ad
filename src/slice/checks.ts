/** Runs the check of `ready:` and the health checks of services and images, for all drivers. core/status/health.ts decides. */
import { reasonOf } from '#core/base/errors.ts'
import { printable } from '#core/base/printable.ts'
import { redactOutput } from '#core/base/secrets.ts'
import {
  type Attempt,
  type Health,
  healthAfter,
  healthAtStart,
  nextAttempt,
  probeTimings,
  type Timings,
  timingsOf
} from '#core/status/health.ts'
import type { SpecEntity } from '#core/spec/spec.ts'
import type { ImageProgram } from '#images/container/program.ts'
import { toolsOf } from '#images/layout.ts'
import type { ProgramResult } from '#process/sessions/program-result.ts'
import { launchCommand } from './machines/launch.ts'

const maxOutputLength = 200
/** Pause after an attempt that says nothing about the program. */
export const retryMs = 500

export interface Check {
  readonly argv: readonly string[]
  readonly timings: Timings
}

/** Returns null for a machine without `ready:`, and for one that has no sessions. */
export function readyCheckOf(entity: SpecEntity): Check | null {
  const { ready: line, readyLimitSeconds } = entity.container ?? {}
  if (line === undefined || entity.seed === 'none') return null
  return {
    argv: withShortOutput(entity, 'ready', ['/bin/sh', '-c', line]),
    timings: probeTimings(readyLimitSeconds)
  }
}

/** `program`: the result of `imageProgram`. Returns null unless the machine is a service with a check. */
export function healthCheckOf(entity: SpecEntity, program: ImageProgram | null): Check | null {
  const { service } = entity.container ?? {}
  const { healthcheck: own = {} } = service ?? {}
  const test = own.test ?? program?.health?.argv ?? []
  if (service === undefined || test.length === 0) return null
  return {
    argv: withShortOutput(entity, 'service', launchCommand(entity, program, test, {})),
    timings: timingsOf(own, program?.health?.timings ?? {})
  }
}

/** Returns the check of the image for a machine that is no service. Like `ready:`, it has only probes. */
export function imageCheckOf(entity: SpecEntity, health: NonNullable<ImageProgram['health']>): Check {
  return {
    argv: withShortOutput(entity, 'image', health.argv),
    timings: { ...probeTimings(health.limitSeconds), timeoutMs: health.timeoutSeconds * 1_000 }
  }
}

/** A check can print a whole page, and leave a process behind that has its output open. */
function withShortOutput(entity: SpecEntity, name: string, argv: readonly string[]): string[] {
  const tools = toolsOf(entity)
  const file = `/run/violin/health.${name}`
  const script = `"$@" >${file} 2>&1 </dev/null || { ${tools}/tail -c 1000 ${file} | ${tools}/tail -n 2; exit 1; }`
  return [`${tools}/sh`, '-c', script, 'sh', ...argv]
}

export interface CheckLoopParts {
  readonly env: SpecEntity['env']
  /** Returns null if the machine was frozen or paused meanwhile. Throws if it cannot run the check. */
  readonly run: (argv: readonly string[], signal: AbortSignal) => Promise<ProgramResult | null>
  /** Called after each attempt. */
  readonly onResult: (health: Health, output: string, isPassed: boolean) => void
}

export class CheckLoop {
  readonly #check: Check
  readonly #parts: CheckLoopParts
  #health: Health | undefined
  #run: AbortController | null = null
  #timer: NodeJS.Timeout | undefined

  constructor(check: Check, parts: CheckLoopParts) {
    this.#check = check
    this.#parts = parts
  }

  get isRunning(): boolean {
    return this.#run !== null
  }

  /** Begins again, as for a program that has just started. Returns its health. */
  start(): Health {
    this.stop()
    const now = performance.now()
    this.#run = new AbortController()
    this.#health = healthAtStart(this.#check.timings, now, this.#health)
    this.#schedule(this.#health, nextAttempt(this.#health, now), this.#run.signal)
    return this.#health
  }

  stop(): void {
    clearTimeout(this.#timer)
    this.#run?.abort()
    this.#run = null
  }

  #schedule(health: Health, attempt: Attempt, stopped: AbortSignal): void {
    if (attempt.at === Infinity) return
    const delayMs = Math.max(0, attempt.at - performance.now())
    this.#timer = setTimeout(() => void this.#attempt(health, attempt, stopped), delayMs).unref()
  }

  async #attempt(before: Health, attempt: Attempt, stopped: AbortSignal): Promise<void> {
    const { argv, timings } = this.#check
    const { run, env, onResult } = this.#parts
    const timeout = AbortSignal.timeout(timings.timeoutMs)
    const result = await run(argv, AbortSignal.any([stopped, timeout])).catch((error: unknown) => ({
      status: null,
      stdout: reasonOf(error)
    }))
    if (stopped.aborted) return
    const now = performance.now()
    if (result === null) return this.#schedule(before, { ...attempt, at: now + retryMs }, stopped)
    const isPassed = result.status === 0
    const health = healthAfter(timings, before, attempt, isPassed, now)
    this.#health = health
    this.#schedule(health, nextAttempt(health, now, attempt), stopped)
    const output = timeout.aborted ? `no result within ${timings.timeoutMs / 1_000} s` : result.stdout
    onResult(
      health,
      printable(redactOutput(output.trim().replaceAll('\n', ' '), env), maxOutputLength),
      isPassed
    )
  }
}

/** Connects the checks of one run of a machine (checks.ts, start-checks.ts) to its state. */
import { isService } from '#core/spec/service-words.ts'
import type { Health } from '#core/status/health.ts'
import type { ProgramReport, StartCheck } from '#core/status/program.ts'
import { readyNotice } from '#core/status/reasons.ts'
import type { ImageProgram } from '#images/container/program.ts'
import { type Check, CheckLoop, type CheckLoopParts, healthCheckOf, readyCheckOf } from './checks.ts'
import type { SliceEntity } from './contract.ts'
import { watchedProgram } from './machines/watched-program.ts'
import type { RunHealth } from './run-health.ts'
import { awaitImageHealth, awaitStability, runAfterReady } from './start-checks.ts'

/** After this time, the reason of a machine quotes its check of `ready:`. Hosts sign each new reason, so only once. */
const slowReadyMs = 10_000
/** Time for that check after a move, during which the former machine stays frozen. */
const movedReadyMs = 120_000

export interface RunChecksParts extends Pick<CheckLoopParts, 'run'> {
  readonly spec: SliceEntity
  readonly program: () => ImageProgram | null
  readonly health: RunHealth
  /** Makes a driver that polls the program report it now. */
  readonly pollProgram: () => void
  readonly hasMoved: () => boolean
  readonly onWaiting: (reason: string) => void
  readonly onReady: (warnings: readonly string[]) => void
  /** The program has failed for good or keeps failing, so only a user can still make the machine ready. */
  readonly onProgramFailure: () => void
  readonly onMoveFailure: (reason: string) => void
}

export class RunChecks {
  readonly #parts: RunChecksParts
  readonly #ready: CheckLoop | null
  readonly #service: CheckLoop | null
  readonly #stopped = new AbortController()
  #isReady = false
  #isQuoted = false
  /** Its scripts have ended, so it serves sessions. */
  #hasBooted = false
  /** The last report for which the health check has begun or ended. */
  #handled: ProgramReport | null = null

  constructor(parts: RunChecksParts) {
    this.#parts = parts
    const { spec, program, health, run } = parts
    const loopOf = (check: Check | null, onResult: CheckLoopParts['onResult']): CheckLoop | null =>
      check && new CheckLoop(check, { env: spec.env, run, onResult })
    this.#ready = loopOf(readyCheckOf(spec), (...result) => this.#handleReady(...result))
    this.#service = loopOf(healthCheckOf(spec, isService(spec) ? program() : null), (result, output) =>
      health.setCheck(result, output)
    )
    if (this.#service !== null) health.setCheck({ state: 'starting', isPending: true }, '')
  }

  /** Implements `checkStart` of a driver's setup. */
  async checkStart(check: StartCheck): Promise<string[]> {
    const { spec, program, health, run, pollProgram, onProgramFailure } = this.#parts
    const readReport = (): ProgramReport | null => {
      pollProgram()
      return health.report
    }
    const parts = { spec, run, readReport, stopped: this.#stopped.signal }
    if (check === 'health') return awaitImageHealth(parts, watchedProgram(spec, program())?.health ?? null)
    await awaitStability(parts, () => {
      if (!this.#hasBooted) onProgramFailure()
    })
    return []
  }

  /** Handles that the scripts of the machine have ended. Returns false while it waits for `ready:`. */
  booted(isRestored: boolean): boolean {
    if (!this.#hasBooted) {
      this.#hasBooted = true
      this.#isReady = isRestored || this.#ready === null
      if (!this.#isReady) this.#parts.onWaiting(readyNotice)
      if (!this.#isReady) this.#ready?.start()
      this.programChanged()
    }
    return this.#isReady
  }

  /** A paused program is checked, and so becomes unhealthy. */
  programChanged(): void {
    const { report } = this.#parts.health
    if (!this.#hasBooted || report === null || this.#service === null) return
    if (report.state !== 'running' && report.state !== 'paused') this.#service.stop()
    else if (!this.#service.isRunning || report.restarts !== this.#handled?.restarts)
      this.#parts.health.setCheck(this.#service.start(), '')
    this.#handled = report
  }

  stop(): void {
    this.#hasBooted = false
    this.#stopped.abort()
    this.#ready?.stop()
    this.#service?.stop()
  }

  #handleReady({ isPending, beganAt }: Health, output: string, isPassed: boolean): void {
    const { spec, health, hasMoved, onWaiting, onProgramFailure, onMoveFailure } = this.#parts
    const waitedMs = performance.now() - beganAt
    const quoted = output === '' ? '' : `: ${output}`
    const mustPass = spec.container?.readyLimitSeconds === undefined
    if (!isPending) void this.#finishStart(isPassed ? [] : [`its \`ready:\` check fails${quoted}`])
    else if (mustPass && health.report?.state === 'exited' && health.report.exitStatus !== 0)
      onProgramFailure()
    else if (waitedMs > movedReadyMs && hasMoved()) {
      this.stop()
      onMoveFailure(`ready did not end in ${movedReadyMs / 1_000} s${quoted}`)
    } else if (waitedMs > slowReadyMs && !this.#isQuoted && output !== '') {
      this.#isQuoted = true
      onWaiting(readyNotice + quoted)
    }
  }

  async #finishStart(warnings: readonly string[]): Promise<void> {
    const { spec, run, onReady } = this.#parts
    const stopped = this.#stopped.signal
    const failures = await runAfterReady({ spec, run, stopped })
    if (stopped.aborted) return
    this.#isReady = true
    onReady([...warnings, ...failures])
  }
}

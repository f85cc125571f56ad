/** The phases of a virtual machine from its boot to its end, with their time-outs. Reports them to the slice. */
import type { Diagnosis } from '#core/base/diagnosis.ts'
import { errorData, ViolinError } from '#core/base/errors.ts'
import type { ProgramReport, StartCheck } from '#core/status/program.ts'
import { isScriptFailure } from '#core/status/reasons.ts'
import { type StallTimer, stallTimer } from '#process/stall.ts'
import type { MachineSetup } from '../contract.ts'
import type { AgentEvents } from './agent.ts'

/** Time for the entity's own `run` script. */
const runTimeoutMs = 300_000
/**
 * When a machine dies, its control port closes first. If the machine still runs after this time, only the port has
 * failed.
 */
const consoleLossGraceMs = 1_000

export interface LifecycleHost {
  /** Returns the process of the jail; undefined: there is none yet. */
  pid(): number | undefined
  /** Kills the machine and ends its sessions. */
  kill(reason: string): void
}

/** The latest reports of a guest, which it does not repeat. */
export interface Reports {
  readonly warnings: readonly string[]
  /** The vNICs on cables that are down. */
  readonly down: readonly string[]
  readonly program?: ProgramReport
  readonly isDiskFull?: boolean
}

export class Lifecycle {
  readonly #setup: MachineSetup
  readonly #host: LifecycleHost
  #phase: 'booting' | 'waiting' | 'up' | 'running' | 'stopping' | 'failed' = 'booting'
  #deadline: StallTimer | undefined
  #reports: Reports = { warnings: [], down: [] }
  #isChecking = false
  #checkWarnings: readonly string[] = []
  readonly #earlyWarnings: string[] = []

  constructor(setup: MachineSetup, host: LifecycleHost) {
    this.#setup = setup
    this.#host = host
  }

  get isBooting(): boolean {
    return this.#phase === 'booting'
  }

  get isRunning(): boolean {
    return this.#phase === 'running'
  }

  /** Returns whether its network is set up, and its scripts have begun or ended. */
  get isUp(): boolean {
    return this.#phase === 'up' || this.isRunning
  }

  get servesSessions(): boolean {
    return this.isUp || this.#phase === 'waiting'
  }

  get reports(): Reports {
    return this.#reports
  }

  /** Returns the error for a request that needs a running machine. */
  notRunning(): ViolinError {
    const { name } = this.#setup.entity
    return new ViolinError('not-running-here', `${name} is not running`, 'wait for it: violin wait')
  }

  /** Returns the handlers of the agent's messages about the machine itself. */
  agentEvents(): Omit<AgentEvents, 'started' | 'exit'> {
    return {
      up: () => this.up(),
      waiting: (startPrograms) => void this.#wait(startPrograms),
      ready: (warnings) => this.ready(warnings),
      failed: (reason) => (isScriptFailure(reason) ? this.#failScript(reason) : this.fail(reason)),
      down: (nics) => this.#down(nics),
      rawReader: (isPresent) => this.#setup.rawReader?.(isPresent),
      program: (report) => this.#program(report),
      check: (check, resume) => void this.#check(check, resume),
      output: (source, bytes) => this.#setup.events.output(source, bytes),
      diskFull: (isFull) => this.#diskFull(isFull),
      disconnected: (reason) => this.failSoon(reason)
    }
  }

  up(): void {
    if (this.#phase !== 'booting') return
    this.#phase = 'up'
    this.#setup.events.up()
    this.#watchScripts()
  }

  #watchScripts(): void {
    this.after(runTimeoutMs, (ms) => this.#failScript(`its run script did not end in ${ms} ms`))
  }

  async #wait(startPrograms: () => void): Promise<void> {
    if (this.#phase !== 'up' || this.#setup.beforePrograms === undefined) return
    this.#deadline?.cancel()
    this.#phase = 'waiting'
    try {
      this.#earlyWarnings.push(...(await this.#setup.beforePrograms()))
    } catch (error: unknown) {
      return this.fail(errorData(error).message)
    }
    if (this.#phase !== 'waiting') return
    this.#phase = 'up'
    this.#watchScripts()
    startPrograms()
  }

  #failScript(reason: string): void {
    if (this.#phase !== 'up') return
    this.#deadline?.cancel()
    this.#phase = 'running'
    this.#setup.events.scriptFailed(reason)
  }

  ready(warnings: readonly string[]): void {
    if (this.#phase !== 'up') return
    this.#deadline?.cancel()
    this.#phase = 'running'
    this.warn([...this.#earlyWarnings, ...warnings, ...this.#checkWarnings])
  }

  /** Reports a machine that was loaded instead of booted. */
  restored({ warnings, down, program, isDiskFull = false }: Reports): void {
    if (this.#phase !== 'booting') return
    if (program !== undefined) this.#program(program)
    this.#diskFull(isDiskFull)
    this.#down(down)
    this.up()
    this.ready(warnings)
  }

  #down(nics: readonly string[]): void {
    this.#reports = { ...this.#reports, down: nics }
    this.#setup.interfacesDown?.(nics)
  }

  /** The checks have their own time limits. A disk image that reboots asks again while it is `running`. */
  async #check(check: StartCheck, resume: () => void): Promise<void> {
    if (this.#isChecking) return
    this.#isChecking = true
    if (this.#phase === 'up') this.#deadline?.cancel()
    const warnings = (await this.#setup.checkStart?.(check)) ?? []
    this.#isChecking = false
    if (warnings.length > 0) this.#checkWarnings = warnings
    if (this.#phase === 'up') this.#watchScripts()
    resume()
  }

  #program(program: ProgramReport): void {
    this.#reports = { ...this.#reports, program }
    this.#setup.events.program(program)
  }

  #diskFull(isDiskFull: boolean): void {
    this.#reports = { ...this.#reports, isDiskFull }
    this.#setup.events.diskFull(isDiskFull)
  }

  /** Adds a warning that the machine reports when it is running. */
  warnAtStart(warning: string): void {
    this.#earlyWarnings.push(warning)
  }

  /** Replaces the warnings of a running machine. */
  warn(warnings: readonly string[]): void {
    if (!this.isRunning) return
    this.#reports = { ...this.#reports, warnings }
    this.#setup.events.state('running', '', warnings)
  }

  /** Sets the time-out of the current phase, which is extended while the machine works. */
  after(timeMs: number, onStall: (waitedMs: number) => void): void {
    this.#deadline?.cancel()
    if (this.#phase === 'stopping' || this.#phase === 'failed') return
    this.#deadline = stallTimer(timeMs, () => [this.#host.pid()], onStall)
  }

  failAfter(timeMs: number, reason: (waitedMs: number) => string): void {
    this.after(timeMs, (ms) => this.fail(reason(ms)))
  }

  /**
   * Handles the loss of the agent. Waits first, because if the whole machine has died, its console shows a better
   * reason.
   */
  failSoon(reason: string): void {
    if (this.#host.pid() === undefined) return this.fail(reason)
    this.failAfter(consoleLossGraceMs, () => reason)
  }

  fail(reason: string | Diagnosis): void {
    if (this.#phase === 'stopping' || this.#phase === 'failed') return
    this.#phase = 'failed'
    this.#deadline?.cancel()
    if (typeof reason === 'string') {
      this.#host.kill(reason)
      this.#setup.events.state('failed', reason)
    } else {
      this.#host.kill(reason.detail)
      this.#setup.events.failed(reason)
    }
  }

  /** Ends all reports. Returns whether the guest has booted, so that it can be asked to halt. */
  stop(): boolean {
    const canHalt = this.servesSessions
    if (this.#phase !== 'failed') this.#phase = 'stopping'
    this.#deadline?.cancel()
    return canHalt
  }
}

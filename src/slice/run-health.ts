/** Keeps what a machine reports about its program and its disk, and the offset of its clock. */
import { activeFaults, type MachineFaults } from '#core/status/machine-faults.ts'
import { isDeepEqual } from '#core/spec/equality.ts'
import { type ProgramReport, settledMs } from '#core/status/program.ts'
import type { EntityStatus } from './status.ts'

/** Changes wait for this time, so that a guest cannot flood the daemon. */
const reportDelayMs = 100

export class RunHealth {
  clockOffsetS = 0
  /** Whether the start of the machine waits for a program that keeps failing. */
  cannotStart = false
  readonly #onChange: () => void
  #program: ProgramReport | null = null
  /** What shows that the disk is full. */
  readonly #signsOfFullDisk = new Set<'space' | 'output'>()
  /** The restarts that no longer need attention. */
  #settledRestarts = 0
  #settleTimer: NodeJS.Timeout | undefined
  #reportTimer: NodeJS.Timeout | null = null

  constructor(onChange: () => void) {
    this.#onChange = onChange
  }

  get status(): Pick<EntityStatus, 'program' | 'isDiskFull'> {
    const program = this.#program
    const recentRestarts = (program?.restarts ?? 0) - this.#settledRestarts
    const trouble = {
      ...(recentRestarts > 0 && { recentRestarts }),
      ...(this.cannotStart && { cannotStart: true as const })
    }
    return {
      ...(program !== null && { program: { ...program, ...trouble } }),
      ...(this.#signsOfFullDisk.size > 0 && { isDiskFull: true })
    }
  }

  get report(): ProgramReport | null {
    return this.#program
  }

  get faults(): MachineFaults | null {
    return activeFaults(this.#program, this.clockOffsetS)
  }

  setProgram(report: ProgramReport): void {
    if (isDeepEqual(report, this.#program)) return
    this.#program = report
    clearTimeout(this.#settleTimer)
    if (report.state === 'running' && report.restarts > 0)
      this.#settleTimer = setTimeout(() => this.settle(), settledMs).unref()
    this.#reportSoon()
  }

  setDiskFull(sign: 'space' | 'output', isFull: boolean): void {
    if (isFull === this.#signsOfFullDisk.has(sign)) return
    if (isFull) this.#signsOfFullDisk.add(sign)
    else this.#signsOfFullDisk.delete(sign)
    this.#reportSoon()
  }

  /** Forgets the restarts of a program that runs now. */
  settle(): void {
    if (this.#program?.state !== 'running' || this.#settledRestarts === this.#program.restarts) return
    this.#settledRestarts = this.#program.restarts
    this.#reportSoon()
  }

  reportNow(): void {
    clearTimeout(this.#reportTimer ?? undefined)
    this.#reportTimer = null
    this.#onChange()
  }

  #reportSoon(): void {
    this.#reportTimer ??= setTimeout(() => this.reportNow(), reportDelayMs).unref()
  }
}

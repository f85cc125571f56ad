/** Keeps what a machine reports about its program and its disk, the result of its health check, and the offset of its clock. */
import { isDeepEqual } from '#core/spec/equality.ts'
import type { Health } from '#core/status/health.ts'
import { type ProgramReport, type ProgramStatus, settledMs } from '#core/status/program.ts'
import type { EntityStatus } from './status.ts'

/** Changes wait for this time, so that a guest cannot flood the daemon. */
const reportDelayMs = 100

type CheckStatus = Pick<ProgramStatus, 'health' | 'checkOutput' | 'isPending'>

export class RunHealth {
  clockOffsetS = 0
  /** Whether the start of the machine waits for a program that keeps failing. */
  cannotStart = false
  readonly #onChange: () => void
  #program: ProgramReport | null = null
  #check: CheckStatus = {}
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
      ...(program !== null && { program: { ...program, ...trouble, ...checkOf(program, this.#check) } }),
      ...(this.#signsOfFullDisk.size > 0 && { isDiskFull: true })
    }
  }

  get report(): ProgramReport | null {
    return this.#program
  }

  setProgram(report: ProgramReport): void {
    if (isDeepEqual(report, this.#program)) return
    this.#program = report
    clearTimeout(this.#settleTimer)
    if (report.state === 'running' && report.restarts > 0)
      this.#settleTimer = setTimeout(() => this.settle(), settledMs).unref()
    this.#reportSoon()
  }

  setCheck({ state, isPending }: Pick<Health, 'state' | 'isPending'>, output: string): void {
    // The output of later failures can differ each time.
    const { checkOutput = output } = this.#check
    const check = {
      health: state,
      ...(isPending && { isPending }),
      ...(state === 'unhealthy' && { checkOutput })
    }
    if (isDeepEqual(check, this.#check)) return
    this.#check = check
    this.reportNow()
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

  /** Reports a change that still waits. */
  flush(): void {
    if (this.#reportTimer !== null) this.reportNow()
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

/** The results of a program's last run say nothing about its next one. */
function checkOf({ state }: ProgramReport, check: CheckStatus): CheckStatus {
  if (check.health === undefined || state === 'running' || state === 'paused') return check
  return state === 'exited'
    ? {}
    : { health: 'starting', ...(check.isPending && state === 'restarting' && { isPending: true }) }
}

/** `violin check`: carries out the attempts of checks, a limited number at a time. */
import { setMaxListeners } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import type { CheckRequest } from '#api/contract.ts'
import { ViolinError } from '#core/base/errors.ts'
import type { ViolinId } from '#core/base/ids.ts'
import { printable } from '#core/base/printable.ts'
import { findMistake } from '#core/checks/mistakes.ts'
import { fail, reportOf, type Verdict } from '#core/checks/report.ts'
import { runChecks } from '#core/checks/run.ts'
import type { ViolinView } from '#core/records/view.ts'
import type { Check, CheckReport } from '#core/spec/check.ts'
import { ConcurrencyLimit } from '#mesh/limits/concurrency-limit.ts'
import type { TraceParts } from '../trace/trace.ts'
import type { Topologies } from '../violins/topologies.ts'
import { attemptCheck } from './attempt.ts'

/** Simultaneous attempts in one VIOLIN. A slice follows 8 probes and a machine has 8 sessions; users need some, too. */
const maxAttemptsPerViolin = 6
/** Simultaneous attempts of a daemon. Most of them only wait for a reply. */
const maxAttempts = 64

interface Parts extends TraceParts {
  readonly topologies: Topologies
}

export class Checker {
  readonly #parts: Parts
  readonly #perViolin = new ConcurrencyLimit<ViolinId>(maxAttemptsPerViolin, Infinity)
  readonly #overall = new ConcurrencyLimit<'all'>(maxAttempts, Infinity)

  constructor(parts: Parts) {
    this.#parts = parts
  }

  /** Runs checks until they have results, or `cancelled` aborts. Throws ViolinError. */
  async check(request: CheckRequest, cancelled?: AbortSignal): Promise<CheckReport> {
    const { violins, topologies } = this.#parts
    const violin = violins.assertRole(violins.find(request.violin), 'operator')
    const checks = request.checks ?? topologies.checksOf(violin.id)
    assertValid(violin, checks)
    const ended = new AbortController()
    const signal = AbortSignal.any([ended.signal, ...(cancelled === undefined ? [] : [cancelled])])
    setMaxListeners(0, signal)
    const runner = {
      now: () => performance.now(),
      sleep: (ms: number) => sleep(Math.ceil(ms), undefined, { signal }),
      attempt: (check: Check, endsAt: number) => this.#attempt(violin.id, check, endsAt, signal)
    }
    try {
      return reportOf(violin.name, await runChecks(checks, runner, request.maxDeadlineMs))
    } finally {
      ended.abort()
      // Attempts that a stopping daemon has disturbed must not count as failures.
      cancelled?.throwIfAborted()
    }
  }

  async #attempt(id: ViolinId, check: Check, endsAt: number, signal: AbortSignal): Promise<Verdict> {
    await using slots = new AsyncDisposableStack()
    slots.defer(await this.#perViolin.acquire(id, signal))
    slots.defer(await this.#overall.acquire('all', signal))
    const { violins } = this.#parts
    // A VIOLIN that was deleted meanwhile, or a lost role, ends all checks.
    const violin = violins.assertRole(violins.find(id), 'operator')
    try {
      return await attemptCheck(this.#parts, violin, check, { endsAt, signal })
    } catch (error: unknown) {
      signal.throwIfAborted()
      if (error instanceof ViolinError) return fail(error.message)
      throw error
    }
  }
}

function assertValid({ name, spec }: ViolinView, checks: readonly Check[]): void {
  if (checks.length === 0)
    throw new ViolinError(
      'usage',
      `this host has no checks of ${name}`,
      `add \`checks:\` to its topology and run \`violin up FILE\`, or name a file: violin check ${name} FILE`
    )
  const entities = (spec?.entities ?? []).map((entity) => entity.name)
  const names = new Set<string>()
  for (const check of checks) {
    const mistake = names.has(check.name)
      ? { problem: 'duplicate name', remedy: 'rename one' }
      : findMistake(check, entities)
    if (mistake !== null)
      throw new ViolinError('usage', `check "${printable(check.name)}": ${mistake.problem}`, mistake.remedy)
    names.add(check.name)
  }
}

/** Attempts one check: sends its probe, or runs its command. */
import { ViolinError } from '#core/base/errors.ts'
import { redactOutput } from '#core/base/secrets.ts'
import { queryOf } from '#core/checks/queries.ts'
import { judgeReachable, judgeUnreachable, probeTimeoutMs } from '#core/checks/reachability.ts'
import type { Verdict } from '#core/checks/report.ts'
import type { ViolinView } from '#core/records/view.ts'
import type { Check } from '#core/spec/check.ts'
import { toolsOf } from '#images/layout.ts'
import { findSender, observeProbe, portsByMac, runInMachine, type TraceParts } from '../trace/trace.ts'

/** Time that a command gets even if the deadline is nearer. */
const minCommandMs = 10_000

interface Limits {
  /** The deadline, on the clock of `performance`. */
  readonly endsAt: number
  readonly signal: AbortSignal
}

/** Throws ViolinError if the machine cannot be examined. */
export async function attemptCheck(
  parts: TraceParts,
  violin: ViolinView,
  check: Check,
  { endsAt, signal }: Limits
): Promise<Verdict> {
  if (check.kind === 'reachable' || check.kind === 'unreachable') {
    const isNegative = check.kind === 'unreachable'
    const request = { ...check, timeoutMs: probeTimeoutMs(violin.spec?.entities ?? []) }
    const observation = await observeProbe(parts, violin, request, isNegative)
    return isNegative ? judgeUnreachable(check, observation) : judgeReachable(check, observation)
  }
  const statuses = await parts.violins.statusesOf(violin)
  const sender = findSender(violin, check.from, statuses, 'run a command')
  const { entity } = sender
  const { argv, judge } = queryOf(check, toolsOf(entity), { ports: portsByMac(violin, statuses, check.from) })
  const timeoutMs = Math.ceil(Math.max(minCommandMs, endsAt - performance.now()))
  const { status, stdout, stderr, isLate } = await runInMachine(parts, violin, sender, argv, {
    timeoutMs,
    signal
  })
  if (status === null && isLate) {
    const message = `the command did not end within ${Math.round(timeoutMs / 1_000)} s`
    throw new ViolinError('timeout', message, 'raise `deadline:`')
  }
  if (status === null) throw new ViolinError('nobody-reachable', 'the session was interrupted', 'try again')
  const verdict = judge({ status, stdout, stderr })
  return check.kind === 'run' ? { ...verdict, detail: redactOutput(verdict.detail, entity.env) } : verdict
}

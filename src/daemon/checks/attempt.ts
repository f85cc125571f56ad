/** Attempts one check: sends its probe, or runs its command. */
import { addAbortSignal, type Duplex } from 'node:stream'
import { ViolinError } from '#core/base/errors.ts'
import { redactOutput } from '#core/base/secrets.ts'
import { encodeSessionFrame, readSession, sessionFrameType } from '#core/base/session.ts'
import { maxOutputBytes, type Output } from '#core/checks/output.ts'
import { queryOf } from '#core/checks/queries.ts'
import { judgeReachable, judgeUnreachable, probeTimeoutMs } from '#core/checks/reachability.ts'
import type { Verdict } from '#core/checks/report.ts'
import type { ViolinView } from '#core/records/view.ts'
import type { Check } from '#core/spec/check.ts'
import { toolsOf } from '#images/layout.ts'
import { findSender, observeProbe, openSession, portsByMac, type TraceParts } from '../trace/trace.ts'

/** Time that a command gets even if the deadline is nearer. */
const minCommandMs = 10_000
/** Most of standard error that is kept, bytes. */
const maxErrorBytes = 1_024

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
  const { entity, host } = findSender(violin, check.from, statuses, 'run a command')
  const { argv, judge } = queryOf(check, toolsOf(entity), { ports: portsByMac(violin, statuses, check.from) })
  const stream = await openSession(parts, violin, host, { entity: entity.name, argv })
  const timeoutMs = Math.ceil(Math.max(minCommandMs, endsAt - performance.now()))
  const verdict = judge(await readOutput(addAbortSignal(signal, stream), timeoutMs))
  return check.kind === 'run' ? { ...verdict, detail: redactOutput(verdict.detail, entity.env) } : verdict
}

/** Reads a session, and ends it after `timeoutMs`. Throws ViolinError. */
async function readOutput(stream: Duplex, timeoutMs: number): Promise<Output> {
  const late = `the command did not end within ${Math.round(timeoutMs / 1_000)} s`
  const timer = setTimeout(
    () => stream.destroy(new ViolinError('timeout', late, 'raise `deadline:`')),
    timeoutMs
  )
  const chunks: Buffer[] = []
  let bytes = 0
  let errors = Buffer.alloc(0)
  stream.write(encodeSessionFrame(sessionFrameType.stdinEnd, new Uint8Array(0)))
  const status = await readSession(stream, ({ type, payload }) => {
    bytes += payload.length
    if (bytes > maxOutputBytes)
      throw new ViolinError('too-large', `the output has over ${maxOutputBytes / 1_024} KiB`, 'filter it')
    if (type === sessionFrameType.stdout) chunks.push(Buffer.from(payload))
    else errors = Buffer.concat([errors, payload]).subarray(0, maxErrorBytes)
  })
    .catch((error: unknown) => {
      if (error instanceof ViolinError) throw error
      return null
    })
    .finally(() => clearTimeout(timer))
  if (status === null) throw new ViolinError('nobody-reachable', 'the session was interrupted', 'try again')
  return { status, stdout: Buffer.concat(chunks).toString(), stderr: errors.toString() }
}

/**
 * Time-outs for the answers of other hosts. They count only the time in which this process is idle, as SWIM's extension
 * Lifeguard considers a host's own health. An overloaded host would otherwise abort its handshakes and repeat them,
 * which adds to the load.
 */
import { performance } from 'node:perf_hooks'

/** Longest wait of a busy process, as a multiple of the time-out. */
export const maxAnswerFactor = 10
/** Share of the time-out that may be missing when it expires, so that an almost idle process needs one timer. */
const tolerance = 0.1

/** As `AbortSignal.timeout`, but time in which the event loop is busy does not count. */
export function answerTimeout(timeoutMs: number): AbortSignal {
  const controller = new AbortController()
  const before = performance.eventLoopUtilization()
  const check = (): void => {
    const { idle, active } = performance.eventLoopUtilization(before)
    const leftMs = Math.min(timeoutMs - idle, timeoutMs * maxAnswerFactor - idle - active)
    if (active > 0 && leftMs > timeoutMs * tolerance) setTimeout(check, leftMs).unref()
    else controller.abort(new DOMException('The operation was aborted due to timeout', 'TimeoutError'))
  }
  setTimeout(check, timeoutMs).unref()
  return controller.signal
}

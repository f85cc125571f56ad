/** Shows the progress of a transfer in the reason why its machine waits. A host that leaves reads it there. */
import { mib } from '../images/image-progress.ts'

/** Each report causes a reconciliation. */
const intervalMs = 2_000

/** Returns a listener for the number of received bytes, which appends them to the reason. */
export function reportProgress(waiting: { reason: string }, onChange: () => void): (bytes: number) => void {
  const { reason } = waiting
  let reportedAt = performance.now()
  return (bytes) => {
    if (performance.now() - reportedAt < intervalMs) return
    reportedAt = performance.now()
    waiting.reason = `${reason}: ${mib(bytes)} MiB`
    onChange()
  }
}

/** Returns whether a reason shows the progress of a transfer of files or of an image. */
export function isProgress(reason: string): boolean {
  return /: \d+( of \d+)? MiB$/.test(reason)
}

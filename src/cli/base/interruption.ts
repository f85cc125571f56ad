/** Lets a command clean up after Ctrl-C. */
import { reportLine } from '#terminal/print.ts'

/** Returns a signal that SIGINT and SIGTERM abort until it is disposed. */
export function untilInterrupted(): Disposable & { readonly signal: AbortSignal } {
  const interrupted = new AbortController()
  const interrupt = (): void => interrupted.abort()
  process.once('SIGINT', interrupt)
  process.once('SIGTERM', interrupt)
  return {
    signal: interrupted.signal,
    [Symbol.dispose]() {
      process.removeListener('SIGINT', interrupt)
      process.removeListener('SIGTERM', interrupt)
    }
  }
}

/** Prints lines if Ctrl-C ends the command before this is disposed. */
export function noticeOnInterrupt(...lines: readonly string[]): Disposable {
  const interrupt = (): void => {
    // The cursor is behind the progress line.
    if (process.stderr.isTTY) reportLine()
    for (const text of lines) reportLine(text)
    // A shell ends its loop or script only if the signal ends the command.
    process.kill(process.pid, 'SIGINT')
  }
  process.once('SIGINT', interrupt)
  return { [Symbol.dispose]: () => void process.removeListener('SIGINT', interrupt) }
}

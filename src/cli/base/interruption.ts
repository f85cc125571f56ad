/** Lets a command clean up after Ctrl-C. */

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

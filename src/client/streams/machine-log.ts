/** Reads the logs of machines, for all front ends. */
import { addAbortListener } from 'node:events'
import type { LogsQuery, Service } from '#api/contract.ts'
import type { LogLine } from '#api/results.ts'

/** Lines from the end of a log, unless the user chooses another number. */
export const defaultLogLines = 200

/** Yields the lines in batches. With `follow`, it ends when the signal is aborted or the VIOLIN is deleted. Throws ViolinError. */
export async function* readLogs(
  service: Pick<Service, 'logs'>,
  query: LogsQuery,
  signal: AbortSignal
): AsyncGenerator<readonly LogLine[]> {
  if (signal.aborted) return
  const rows = service.logs(query)[Symbol.asyncIterator]()
  using _listener = addAbortListener(signal, () => void rows.return?.())
  for await (const { lines } of { [Symbol.asyncIterator]: () => rows }) yield lines
}

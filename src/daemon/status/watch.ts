/** Reports the state of a VIOLIN, then each change on any of its hosts. */
import type { ViolinId } from '#core/base/ids.ts'
import type { Show, WatchRow } from '#api/results.ts'
import { watchRow } from '#api/changes.ts'
import { cancellable } from '#api/cancellable.ts'
import type { ViolinView } from '#core/records/view.ts'
import type { Records } from '../records/records.ts'
import type { StatusMap } from './show.ts'
import type { Statuses } from './statuses.ts'
import { hostsOf, type Violins } from './violins.ts'

/** Maximum delay of the report of a new version while hosts still apply it. */
const maxApplyMs = 3_000
/** Changes within this time share a row, because one failure can move the vSwitches of several vLANs. */
const gatherMs = 10

export interface WatchParts {
  readonly records: Records
  readonly violins: Violins
  readonly statuses: Statuses
}

/** Runs until the VIOLIN is deleted or the caller ends the iteration. Throws `unknown-violin`. */
export function watchViolin(parts: WatchParts, name: string): AsyncIterableIterator<WatchRow> {
  const { id } = parts.violins.find(name)
  return cancellable(({ signal }) => follow(parts, id, signal))
}

async function* follow(
  { records, violins, statuses }: WatchParts,
  id: ViolinId,
  signal: AbortSignal
): AsyncGenerator<WatchRow, void, void> {
  let previous: Show | null = null
  let versionSeenAt = 0
  let version = 0
  /** Returns what changed; null: nothing, or hosts still apply a new version. */
  const next = async (violin: ViolinView, latest: StatusMap): Promise<WatchRow | null> => {
    if (violin.version !== version) versionSeenAt = performance.now()
    version = violin.version
    const mayWait = previous !== null && performance.now() - versionSeenAt < maxApplyMs
    if (mayWait && isApplying(violin, latest)) return null
    const shown = await violins.showWith(violin, latest)
    const row = watchRow(previous, shown, new Date().toISOString())
    previous = shown
    return row
  }
  while (!signal.aborted) {
    const violin = records.view.violins.get(id)
    if (violin === undefined || violin.spec === null) return
    const hosts = hostsOf(violin)
    const initialStatuses = await violins.statusesOf(violin)
    const first = await next(violin, initialStatuses)
    if (first !== null) yield first
    for await (const latest of statuses.follow(hosts, id, signal, initialStatuses)) {
      const current = records.view.violins.get(id)
      // A new version may use other hosts.
      if (current?.spec == null || hostsOf(current).join() !== hosts.join()) break
      const row = await next(current, latest)
      if (row === null) continue
      yield row
      await new Promise((resolve) => setTimeout(resolve, gatherMs))
    }
  }
}

/** Returns whether a host still runs an earlier version. Its entities are then shown as waiting although they run. */
function isApplying({ version }: ViolinView, latest: StatusMap): boolean {
  return [...latest.values()].some(
    (status) => status !== null && status.runs !== null && (status.holds < version || status.runs !== version)
  )
}

/** Keeps the page's data current: the state of the chosen VIOLIN, its counters, the hosts and the list of VIOLINs. */
import { useEffect, useRef, useState } from 'preact/hooks'
import type { HostRow, ListRow, Stats, WatchRow } from '#api/results.ts'
import { ask, follow, NoAccessError } from './api.ts'
import { addRow, emptyHistory, type History } from './history.ts'
import { askHosts } from './hosts.ts'
import { addRates, type Rates } from '#picture/rates.ts'
import { type Shortcut, shortcutsOf } from '#picture/shortcuts.ts'

const retryMs = 1_000
const statsEveryMs = 1_000
const hostsEveryMs = 3_000
const listEveryMs = 5_000

export interface Live {
  readonly history: History
  readonly rates: Rates
  /** The present shortcuts; null: they are not known. */
  readonly shortcuts: readonly Shortcut[] | null
  /** How a host has recently fallen behind its links; empty: none has. */
  readonly behind: string
  readonly hosts: readonly HostRow[]
  /** Null: not known yet. */
  readonly violins: readonly ListRow[] | null
  /** Why the state of the VIOLIN is outdated; empty: it is current. */
  readonly problem: string
  /** Reads the list of VIOLINs at once. */
  readonly refresh: () => Promise<void>
}

export function useLive(violin: string | null): Live {
  const [history, setHistory] = useState(emptyHistory)
  const { rates, shortcuts, behind } = useCounters(violin)
  const [hosts, setHosts] = useState<readonly HostRow[]>([])
  const [violins, setViolins] = useState<readonly ListRow[] | null>(null)
  const [problem, setProblem] = useState('')
  const failed = (error: unknown): void => setProblem((error as Error).message)
  useEffect(() => {
    setHistory(emptyHistory)
    setProblem('')
    if (violin === null) return
    const cancellation = new AbortController()
    void watch(violin, cancellation.signal, {
      row: (row, isFirst) => {
        setProblem('')
        setHistory((before) => addRow(before, row, Date.now(), isFirst))
      },
      failed
    })
    return () => cancellation.abort()
  }, [violin])
  useRepeated(hostsEveryMs, null, async () => setHosts(await askHosts()))
  // A failure of this request is an outage, which outage.ts reports.
  const refresh = (): Promise<void> => ask('list', {}).then(setViolins, () => undefined)
  useRepeated(listEveryMs, null, refresh)
  return { history, rates, shortcuts, behind, hosts, violins, problem, refresh }
}

/** Returns the rates and shortcuts of a VIOLIN. They change with its traffic, so `watch` does not report them. */
function useCounters(violin: string | null): Pick<Live, 'rates' | 'shortcuts' | 'behind'> {
  const [rates, setRates] = useState<Rates>(new Map())
  const [shortcuts, setShortcuts] = useState<Live['shortcuts']>(null)
  const [behind, setBehind] = useState('')
  const stats = useRef<Stats | null>(null)
  const forget = (): void => {
    setRates(new Map())
    setShortcuts(null)
    setBehind('')
    stats.current = null
  }
  useEffect(forget, [violin])
  const update = async (): Promise<void> => {
    if (violin === null) return
    const next = await ask('stats', { name: violin })
    const before = stats.current
    stats.current = next
    setBehind(next.behind?.[0] ?? '')
    setRates((known) => addRates(known, before, next))
    const found = shortcutsOf(next.trunks.map((trunk) => ({ ...trunk, hosts: [trunk.host, trunk.peer] })))
    // An equal list keeps its identity, so that the picture is not drawn again.
    setShortcuts((known) => (JSON.stringify(known) === JSON.stringify(found) ? known : found))
  }
  useRepeated(statsEveryMs, violin, update, forget)
  return { rates, shortcuts, behind }
}

async function watch(
  violin: string,
  signal: AbortSignal,
  to: {
    readonly row: (row: WatchRow, isFirst: boolean) => void
    readonly failed: (error: unknown) => void
  }
): Promise<void> {
  while (!signal.aborted) {
    try {
      let rows = 0
      for await (const row of follow('watch', { name: violin }, signal)) to.row(row, ++rows === 1)
      to.failed(new Error('this VIOLIN was deleted'))
      return
    } catch (error: unknown) {
      if (signal.aborted) return
      to.failed(error)
      if (error instanceof NoAccessError) return
    }
    await new Promise((resolve) => setTimeout(resolve, retryMs))
  }
}

/** Repeats a request while the page is visible. Starts it only after the previous one has ended. */
export function useRepeated(
  everyMs: number,
  key: string | null,
  run: () => Promise<void>,
  failed: (error: unknown) => void = () => undefined
): void {
  const current = useRef(run)
  current.current = run
  useEffect(() => {
    let isStopped = false
    let timer = 0
    const next = async (): Promise<void> => {
      if (!document.hidden) await current.current().catch(failed)
      if (!isStopped) timer = setTimeout(() => void next(), everyMs) as unknown as number
    }
    void next()
    return () => {
      isStopped = true
      clearTimeout(timer)
    }
  }, [everyMs, key])
}

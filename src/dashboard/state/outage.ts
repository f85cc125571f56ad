/** Notices that the page has lost `violin ui` or its daemon. */
import { type Context, createContext } from 'preact'
import { useRef, useState } from 'preact/hooks'
import { ask } from './api.ts'
import { useRepeated } from './live.ts'

const probeEveryMs = 1_000
/** A suspended process or a dead tunnel refuses no connection. */
const probeTimeoutMs = 5_000

export interface Outage {
  readonly cause: string
  /** The time of the last answer; null: there was none. */
  readonly sinceMs: number | null
}

/** Null: the daemon answers. */
export const CurrentOutage: Context<Outage | null> = createContext<Outage | null>(null)

export function useProbe(): Outage | null {
  const [outage, setOutage] = useState<Outage | null>(null)
  const answeredMs = useRef<number | null>(null)
  const probe = async (): Promise<void> => {
    await ask('about', {}, AbortSignal.timeout(probeTimeoutMs))
    answeredMs.current = Date.now()
    setOutage(null)
  }
  useRepeated(probeEveryMs, null, probe, (error) => {
    const { name, message } = error as Error
    const cause = name === 'TimeoutError' ? 'violin ui or its daemon does not answer' : message
    setOutage((known) => (known?.cause === cause ? known : { cause, sinceMs: answeredMs.current }))
  })
  return outage
}

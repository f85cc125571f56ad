/** What needs attention on this host. The header of every page counts it. */
import { type Context, createContext } from 'preact'
import { useContext, useEffect, useRef } from 'preact/hooks'
import type { Show } from '#api/results.ts'
import type { Problem } from '#core/status/problems/problem.ts'
import { ask } from './api.ts'
import { type Polled, usePolled } from './polled.ts'

/** The request causes messages to other members. */
const everyMs = 15_000
/** Programs that end within this time cause one request. */
const gatherMs = 200

export const HostProblems: Context<Polled<readonly Problem[]>> = createContext<Polled<readonly Problem[]>>({
  value: null,
  problem: '',
  refresh: () => Promise.resolve()
})

/** Also reads them at once when an outage ends. */
export function usePolledProblems(hasOutage: boolean): Polled<readonly Problem[]> {
  return usePolled(async () => (await ask('problems', {})).problems, everyMs, String(hasOutage))
}

/** Reads the problems again when a program of the VIOLIN ends or runs again after an end, and when a fault changes. */
export function useProgramProblems({ entities, faults: paths }: Show): void {
  const { refresh } = useContext(HostProblems)
  const ended = entities.filter(({ program, faults }) => program?.exitStatus != null || faults !== undefined)
  const programs = JSON.stringify([paths, ended.map(({ name, program, faults }) => [name, program, faults])])
  const seen = useRef(programs)
  useEffect(() => {
    if (programs === seen.current) return
    const timer = setTimeout(() => {
      seen.current = programs
      void refresh()
    }, gatherMs)
    return () => clearTimeout(timer)
  }, [programs])
}

/** What needs attention on this host. The header of every page counts it. */
import { type Context, createContext } from 'preact'
import type { Problem } from '#core/status/problems/problem.ts'
import { ask } from './api.ts'
import { type Polled, usePolled } from './polled.ts'

/** The request causes messages to other members. */
const everyMs = 15_000

export const HostProblems: Context<Polled<readonly Problem[]>> = createContext<Polled<readonly Problem[]>>({
  value: null,
  problem: '',
  refresh: () => Promise.resolve()
})

export function usePolledProblems(): Polled<readonly Problem[]> {
  return usePolled(async () => (await ask('problems', {})).problems, everyMs)
}

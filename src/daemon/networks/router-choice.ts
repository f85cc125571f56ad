/** Chooses the routers of a host or of its portal, from the results of probes and from the open connections. */
import {
  chooseRoutes,
  hasDeadRouter,
  returnRoutes,
  type RouteCandidate,
  type RouteMove
} from '#core/networks/routers.ts'
import type { SpecRoute } from '#core/spec/spec.ts'
import type { PendingReturn, RouterProbes } from './router-probes.ts'

/** Returns whether a connection uses the route to a subnet. Never rejects. */
export type IsUsed = (subnet: string) => Promise<boolean>

interface RouterChoice {
  readonly routes: readonly SpecRoute[]
  readonly moves: readonly RouteMove[]
  readonly hasDeadRouter: boolean
  readonly returns: readonly PendingReturn[]
}

/** The caller must install the routes at once, because a new connection would take the former ones. */
export async function chooseRouters(
  candidates: readonly RouteCandidate[],
  current: readonly SpecRoute[],
  probes: RouterProbes,
  isUsed: IsUsed
): Promise<RouterChoice> {
  const unused: string[] = []
  for (const { to, via } of returnRoutes(candidates, current))
    if (probes.historyOf(via)?.forwards === true && !(await isUsed(to))) unused.push(to)
  const { routes, moves } = chooseRoutes(candidates, current, (via) => probes.historyOf(via), unused)
  const returns = returnRoutes(candidates, routes).map(({ to, via }) => ({ via, isUsed: () => isUsed(to) }))
  return { routes, moves, hasDeadRouter: hasDeadRouter(routes, candidates), returns }
}

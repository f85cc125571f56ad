/** Reports machines that run without a jail, and a host that runs none because it cannot create jails. */
import { found } from '#core/status/problems/check.ts'
import type { Check } from '#api/results.ts'
import { offerWithoutJail } from '#core/layout/without-jail.ts'
import { findJailProblem } from '#process/confinement/jail-gap.ts'
import { runsWithoutJail } from '../peers/drivers.ts'
import type { JailRecord } from '../slices/start.ts'
import { unjailedWarning } from '../slices/without-jail.ts'

/** `slices`: those that run now. They keep their lack of a jail until they end. */
export function checkJails(withoutJail: boolean, slices: readonly JailRecord[]): Check[] {
  if (runsWithoutJail({ withoutJail }) || slices.some(({ isUnjailed }) => isUnjailed === true))
    return [found('host-unjailed', 'jails', unjailedWarning())]
  const problem = findJailProblem()
  // A host that only serves private networks lacks nothing.
  if (problem === null || problem.canJailSlices) return []
  return [
    found('jails-unavailable', 'jails', {
      detail: `no machine can run here, because ${problem.detail}`,
      remedy: offerWithoutJail(problem.remedy)
    })
  ]
}

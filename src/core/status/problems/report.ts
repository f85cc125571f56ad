/** Lists the problems of a host. Every front end shows them in this order. */
import { type Check, checkOf, problemsIn } from './check.ts'
import type { Facts } from './facts.ts'
import { faultProblems } from './faults.ts'
import { machineProblems } from './machines.ts'
import {
  backupUplinkProblems,
  lendingProblems,
  memberProblems,
  narrowPathProblems,
  pathProblems
} from './members.ts'
import { membershipChecks } from './membership.ts'
import { exitChecks, joinRequestProblems, networkChecks } from './networks.ts'
import type { Problem } from './problem.ts'
import { violinProblems } from './violins.ts'

export interface ProblemReport {
  readonly problems: readonly Problem[]
  /** The checks of `violin doctor` that need a daemon, including those that passed. */
  readonly checks: readonly Check[]
}

/** `violin doctor` prints these checks. The problems that they find come first in the list. */
const checkProducers: readonly ((facts: Facts) => readonly Check[])[] = [
  membershipChecks,
  networkChecks,
  ({ firewalls }) => firewalls.map(checkOf),
  ({ pages }) => pages,
  exitChecks
]

const problemProducers: readonly ((facts: Facts) => readonly Problem[])[] = [
  joinRequestProblems,
  memberProblems,
  lendingProblems,
  pathProblems,
  narrowPathProblems,
  backupUplinkProblems,
  violinProblems,
  machineProblems,
  faultProblems
]

export function reportProblems(facts: Facts): ProblemReport {
  const checks = checkProducers.flatMap((produce) => produce(facts))
  const others = problemProducers.flatMap((produce) => produce(facts))
  return { problems: [...problemsIn(checks), ...others], checks }
}

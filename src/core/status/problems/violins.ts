/** Finds what does not work in each VIOLIN. Stopped machines and cut links are their owner's choice. */
import { renewalNeeded } from '../../spec/releases.ts'
import { silentSliceReason } from '../reasons.ts'
import { describeState } from '../state-words.ts'
import type { Facts, ViolinFacts } from './facts.ts'
import { type Problem, problemOf } from './problem.ts'

/** Details that the problem of one VIOLIN names. */
const maxNamed = 3

export function violinProblems({ violins, networks, isRevoked }: Facts): Problem[] {
  // The check of the membership or of the private network names the cause.
  if (isRevoked) return []
  const troubled = networks.filter(({ diagnoses }) => diagnoses?.trouble !== undefined).map(({ id }) => id)
  return violins
    .filter(({ id }) => !troubled.includes(id))
    .flatMap((violin) => [...problemsOfViolin(violin), ...renewalProblems(violin), ...folderProblems(violin)])
}

function folderProblems({ name, separatedFolders = [] }: ViolinFacts): Problem[] {
  return separatedFolders.map((diagnosis) => problemOf('shared-folder-separated', name, diagnosis))
}

function renewalProblems({ name, olderSlices }: ViolinFacts): Problem[] {
  if (olderSlices === undefined) return []
  const diagnosis = renewalNeeded(
    name,
    olderSlices.join(', '),
    'has no logs, no faults of machines and no exact saves of folders'
  )
  return [problemOf('violin-previous-release', name, diagnosis)]
}

function problemsOfViolin({ name, entities, jetways, trouble, lost }: ViolinFacts): Problem[] {
  const faults = [...entities, ...jetways].filter(
    ({ state, reason }) => reason !== '' && !['running', 'stopped', 'open', 'shut'].includes(state)
  )
  // `trouble` names each silent slice, with the evidence.
  const unexplained = faults.filter(({ reason }) => reason !== silentSliceReason)
  const details = [
    ...[trouble ?? [], lost ?? []].flat(),
    ...unexplained.map((one) => `${one.name} ${describeState(one.state)}: ${one.reason}`),
    ...entities.flatMap((one) => (one.warnings ?? []).map((text) => `${one.name}: ${text}`))
  ]
  if (details.length === 0) return []
  const omitted = details.length > maxNamed ? [`and ${details.length - maxNamed} more`] : []
  const detail = [...details.slice(0, maxNamed), ...omitted].join('; ')
  const hasFailure = faults.some(({ state }) => !['pending', 'booting', 'opening'].includes(state))
  const code = trouble !== undefined || hasFailure ? 'violin-degraded' : 'violin-warning'
  return [problemOf(code, name, { detail, remedy: `violin show ${name}` })]
}

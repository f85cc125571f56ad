/**
 * Distributes the vLANs of a VIOLIN over its forwarding threads. All hosts use the same distribution, because the
 * threads of two hosts exchange frames in pairs.
 */
import { ViolinError } from '../base/errors.ts'
import type { Spec, Topology } from '../spec/spec.ts'

/**
 * Returns the thread of each vLAN by its name, without the vLANs of the first thread. A vLAN keeps its thread, and a new
 * one gets the thread with the fewest vLANs. Throws ViolinError `refused` if the number of threads of an existing VIOLIN
 * changes.
 */
export function distributeLans(
  { name, lans, threads = 1 }: Pick<Topology, 'name' | 'lans' | 'threads'>,
  previous: Pick<Spec, 'lans' | 'threads'> | null
): ReadonlyMap<string, number> {
  const former = previous?.threads ?? 1
  if (previous !== null && former !== threads)
    throw new ViolinError(
      'refused',
      `${name} runs with \`threads: ${former}\`, which cannot change while it exists`,
      `set \`threads: ${former}\` in the file, or run \`violin down ${name}\`, then \`violin up\``
    )
  const existing = new Map(previous?.lans.map((lan) => [lan.name, lan.thread ?? 0]))
  const kept = lans.flatMap((lan) => existing.get(lan.name) ?? [])
  const counts = Array.from({ length: threads }, (_, thread) => kept.filter((one) => one === thread).length)
  const distributed = new Map<string, number>()
  for (const { name: lan } of lans) {
    const thread = existing.get(lan) ?? counts.indexOf(Math.min(...counts))
    if (!existing.has(lan)) counts[thread] = (counts[thread] as number) + 1
    if (thread > 0) distributed.set(lan, thread)
  }
  return distributed
}

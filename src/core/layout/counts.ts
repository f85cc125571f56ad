/** The groups of machines that `count:` has created. */
import { findByName } from '../base/find-by-name.ts'
import type { Spec, Topology } from '../spec/spec.ts'

export function copyNames(name: string, count: number): string[] {
  return Array.from({ length: count }, (_, index) => `${name}${index + 1}`)
}

/** A file that is written from a record lists the copies one by one, so a former group stays while it has all of them. */
export function resolveCounts({ counts, entities }: Topology, previous: Spec | null): Pick<Spec, 'counts'> {
  const whole = Object.entries(previous?.counts ?? {}).filter(([name, count]) =>
    copyNames(name, count).every((copy) => findByName(entities, copy) !== undefined)
  )
  return whole.length === 0 && counts === undefined
    ? {}
    : { counts: { ...Object.fromEntries(whole), ...counts } }
}

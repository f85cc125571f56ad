/** Kinds of notes about an import, in the order in which they are printed. */

/** Parts of a lab that behave differently as a VIOLIN, the most important first. */
const behaviourKinds = [
  'images',
  'nodes',
  'programs',
  'services',
  'start-up commands',
  'routing',
  'links',
  'real network',
  'files',
  'start order',
  'variables',
  'memory',
  'settings',
  'invalid lines'
] as const
/** Parts that look different but behave the same. */
const otherKinds = ['names'] as const

export type NoteKind = (typeof behaviourKinds)[number] | (typeof otherKinds)[number]

export const noteKinds: readonly NoteKind[] = [...behaviourKinds, ...otherKinds]

/** Returns whether notes of a kind are about a different behaviour. */
export function changesBehaviour(kind: NoteKind): boolean {
  return (behaviourKinds as readonly NoteKind[]).includes(kind)
}

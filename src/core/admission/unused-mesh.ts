/** Decides whether a join may replace a mesh that has only this host, without a question. */
import { counted } from '../base/list-first.ts'

export interface SoleMeshContent {
  /** Whether another host has left the mesh, or was revoked. */
  readonly hadMembers: boolean
  readonly violins: readonly string[]
  readonly classes: readonly string[]
  readonly openInvites: number
}

/** Names what the operator may still need in the mesh; empty: the mesh is unused. */
export function usesOfMesh({ hadMembers, violins, classes, openInvites }: SoleMeshContent): string[] {
  return [
    ...violins.map((name) => `the VIOLIN ${name}`),
    ...classes.map((name) => `the class ${name}`),
    ...(openInvites === 0 ? [] : [counted(openInvites, 'open invite')]),
    ...(hadMembers ? ['former members'] : [])
  ]
}

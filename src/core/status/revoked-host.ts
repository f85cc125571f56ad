/** What the commands of a revoked host report. */
import type { Diagnosis } from '../base/diagnosis.ts'

export const revokedHostProblem: Diagnosis = {
  detail: 'this host was revoked, so it runs no machines, but keeps their stored files',
  remedy: 'ask an admin of the mesh for a new invite, and join in a new folder'
}

/** Warns while the loss of one host would leave a mesh without an admin, or a VIOLIN without an owner. */
import type { Diagnosis } from '../base/diagnosis.ts'

/** A host that has a right, such as that of an admin. */
export interface Holder {
  readonly name: string
  /** Whether it has written a recovery file. */
  readonly hasBackup: boolean
  /** Whether it has been off for over 30 days. */
  readonly isAbsent: boolean
}

/** Returns the warning about the only admin; null: the mesh survives the loss of any host, or has no other. */
export function soleAdminWarning(admins: readonly Holder[], members: number): Diagnosis | null {
  if (members < 2) return null
  if (admins.length === 0)
    return {
      detail: 'no admin is known, so no host can join or be revoked',
      remedy: 'run `violin restore FILE` on a member, with the recovery file of an admin'
    }
  const name = soleName(admins)
  if (name === null) return null
  return {
    detail: `only ${name} can invite and revoke hosts, and it has no recovery file`,
    remedy: `on ${name}: violin backup FILE, or violin admin HOST`
  }
}

/** Returns the warning about the only owner of a VIOLIN; null: it survives the loss of any host. */
export function soleOwnerWarning(violin: string, owners: readonly Holder[]): Diagnosis | null {
  const name = soleName(owners)
  if (name === null) return null
  return {
    detail: `only ${name} can change ${violin}, and it has no recovery file`,
    remedy: `on ${name}: violin backup FILE, or violin share ${violin} --with HOST --role owner`
  }
}

/** A host that has been off for long counts only if no other is left. */
function soleName(all: readonly Holder[]): string | null {
  const present = all.filter(({ isAbsent }) => !isAbsent)
  const counted = present.length === 0 ? all : present
  if (present.length > 1 || counted.some(({ hasBackup }) => hasBackup)) return null
  return counted.length === 0 ? null : counted.map(({ name }) => name).join(' or ')
}

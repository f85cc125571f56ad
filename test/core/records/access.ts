import type { Scope } from '#core/records/record.ts'
import type { SyncAccess } from '#core/records/sync.ts'

export function accessToScopes(scopes: readonly Scope[]): SyncAccess {
  return { allows: (scope) => scopes.includes(scope), wants: () => true, provesHolder: () => false }
}

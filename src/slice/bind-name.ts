/** Names the mounts of binds, which the daemon adds to the jail of a slice (daemon/slices/bind-mounts.ts). */
import { hash } from 'node:crypto'
import type { BoundFolder } from '#core/spec/binds.ts'
import type { SpecEntity } from '#core/spec/spec.ts'

/** In the folder that only the daemon writes. */
export const bindsFolder = 'binds'

export function bindName({ folder, isReadOnly }: BoundFolder, { users }: SpecEntity): string {
  return hash('sha256', JSON.stringify([folder, isReadOnly, users === true])).slice(0, 32)
}

/**
 * Release 0.4.0 asks for a packed copy of a machine with `snapshot:` if any host of that machine has an older release.
 * It recognises a copy by its content, so a tree serves it as well.
 */
import type { Member } from '#core/records/view.ts'
import { isOlderHost } from '#core/spec/capabilities.ts'
import type { MachineRequest } from '../machine-streams.ts'

/** Returns whether the sender of a request without `tree` can use a tree. Only moves have `startsWith`. */
export function acceptsTreeUnasked({ startsWith }: MachineRequest, sender: Member | undefined): boolean {
  return startsWith === undefined && sender !== undefined && !isOlderHost(sender.body)
}

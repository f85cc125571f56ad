/** The pure functions that take seconds for a large VIOLIN. Their arguments and results can pass between threads. */
import type { PublicKey } from '#core/base/ids.ts'
import type { Packing } from '#core/records/format/packed-spec.ts'
import { contentHash } from '#core/records/lineage.ts'
import {
  encodeDraft,
  type InvalidRecord,
  packedIfLarge,
  type SignedRecord,
  verifyRecord,
  type ViolinDraft
} from '#core/records/record.ts'
import { type PlannedSpec, planSpec, type SpecRequest } from '#core/plan/plan-spec.ts'
import { crypto } from '../local/crypto.ts'

export interface Tasks {
  planSpec(request: SpecRequest): PlannedSpec
  encodeVersion(
    draft: ViolinDraft,
    author: PublicKey
  ): { readonly encoded: Uint8Array; readonly content: string }
  packingOf(draft: ViolinDraft, author: PublicKey): Packing | undefined
  verifyRecord(bytes: Uint8Array, root: PublicKey): SignedRecord | InvalidRecord
}

const tasks: Tasks = {
  planSpec: (request) => planSpec(request, crypto),
  encodeVersion: (draft, author) => ({
    encoded: encodeDraft(draft, author, crypto),
    content: contentHash(draft.body, crypto)
  }),
  packingOf: (draft, author) => packedIfLarge(draft, author, crypto).body.packed,
  verifyRecord: (bytes, root) => verifyRecord(bytes, root, crypto)
}

export function runTask<Name extends keyof Tasks>(
  name: Name,
  args: Parameters<Tasks[Name]>
): ReturnType<Tasks[Name]> {
  return Reflect.apply(tasks[name], undefined, args) as ReturnType<Tasks[Name]>
}

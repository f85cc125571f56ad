/** Confirms the entries that other hosts state in a private network, and requests such confirmations. */
import * as z from 'zod'
import { publicKeyOf } from '#core/admission/host-id.ts'
import { hex, unhex } from '#core/base/derive.ts'
import { hex256, type HostId, type PublicKey, type ViolinId, type WallTime } from '#core/base/ids.ts'
import { entryOf } from '#core/layout/networks.ts'
import { isEntryFree, type StatedEntry } from '#core/networks/stated-entries.ts'
import { confirmEntry } from '#core/records/entries.ts'
import { type Confirmation, maxEntryAddresses, maxEntryText } from '#core/records/format/entry-body.ts'
import type { ViolinView } from '#core/records/view.ts'
import { answerTimeout } from '#mesh/limits/answer-timeout.ts'
import { jsonProtocol } from '../local/wire.ts'
import type { HostParts } from '../peers/host-parts.ts'

/** Members that are asked at once. */
const maxWitnesses = 3
const confirmTimeoutMs = 3_000

const question = z.strictObject({
  violin: z.string().regex(hex256),
  name: z.string().max(maxEntryText),
  addresses: z.array(z.string().max(maxEntryText)).max(maxEntryAddresses)
})
const answer = z.object({
  /** Null: the entry is not free, or the host does not know the network. */
  confirmed: z.object({ at: z.int().positive(), signature: z.string().regex(/^[0-9a-f]{128}$/) }).nullable()
})
const protocol = jsonProtocol('network-confirm', question, answer)

type Parts = HostParts<'host' | 'records' | 'mesh'>

export function serveConfirmations({ host, records, mesh }: Parts): void {
  protocol.serve(mesh, ({ violin, name, addresses }, from) => {
    const network = records.view.violins.get(violin as ViolinId)?.network ?? null
    const entry = { name, addresses, routes: [] }
    if (network === null || records.clockIsWrong || !isEntryFree(network, from, entry))
      return Promise.resolve({ confirmed: null })
    const { at, signature } = confirmEntry(violin as ViolinId, from, entry, records.now, host.identity.host)
    return Promise.resolve({ confirmed: { at, signature: hex(signature) } })
  })
}

/** Returns the connected members whose confirmation counts. */
export function witnessesOf({ mesh }: Parts, { spec }: ViolinView): readonly HostId[] {
  return mesh
    .members()
    .filter((host) => entryOf(spec, host) !== undefined)
    .slice(0, maxWitnesses)
}

/** Returns the first confirmation of an entry; null: no connected member gives one. */
export function requestConfirmation(
  parts: Parts,
  violin: ViolinView,
  { name, addresses }: StatedEntry
): Promise<Confirmation | null> {
  const signal = answerTimeout(confirmTimeoutMs)
  const ask = async (witness: HostId): Promise<Confirmation> => {
    const { confirmed } = await protocol.ask(
      parts.mesh,
      witness,
      { violin: violin.id, name, addresses },
      signal
    )
    if (confirmed === null) throw new Error('the entry is not free')
    return {
      witness: publicKeyOf(witness) as PublicKey,
      at: confirmed.at as WallTime,
      signature: unhex(confirmed.signature) as Uint8Array
    }
  }
  return Promise.any(witnessesOf(parts, violin).map(ask)).catch(() => null)
}

/** Builds the next version of a VIOLIN, or its deletion, before the owner signs it. */
import { randomBytes } from 'node:crypto'
import { ViolinError } from '#core/base/errors.ts'
import type { WallTime } from '#core/base/ids.ts'
import { type ViolinBody, violinIdOf } from '#core/records/format/bodies.ts'
import { losesUnknownFields, recordVersionOf } from '#core/records/format/versions.ts'
import { nextLineage } from '#core/records/lineage.ts'
import { hostsOfOwner } from '#core/records/owners.ts'
import { maxLifetimeMs, maxVersion, packedIfLarge, type ViolinDraft } from '#core/records/record.ts'
import type { ViolinView } from '#core/records/view.ts'
import { withKeptPlaces } from '#core/run/kept-files.ts'
import { namedHosts } from '#core/run/reconcile.ts'
import { readsFormat } from '#core/spec/capabilities.ts'
import type { Spec } from '#core/spec/spec.ts'
import { crypto } from '../local/crypto.ts'
import type { Host } from '../peers/host.ts'
import { signingKeyFor } from '../peers/owner-keys.ts'
import type { Peers } from '../peers/peers.ts'
import type { Records } from '../records/records.ts'

/** Content of a new version, or of the deletion. */
export type Content =
  | { readonly spec: Spec; readonly ended: null }
  | { readonly spec: null; readonly ended: NonNullable<ViolinView['ended']> }

export interface DraftParts {
  readonly host: Host
  readonly records: Records
  readonly peers: Peers
}

/**
 * Returns the next version, or the deletion, before it is signed. Throws ViolinError `refused` if no higher version
 * exists, or if the version would drop settings of a newer release.
 */
export function draftVersion(
  { host, records, peers }: DraftParts,
  before: ViolinView | null,
  content: Content
): ViolinDraft {
  if (before?.spec != null && content.spec !== null && losesUnknownFields(before.spec, content.spec))
    throw new ViolinError(
      'refused',
      `${before.name} has settings of a newer release, which would be lost`,
      'make the change on a host with that release, or upgrade this one'
    )
  const { signer, chain: ownerChain } = signingKeyFor(host.ownerKeys, before)
  const founding = before?.founding ?? { nonce: randomBytes(16), owners: [signer.publicKey] }
  const id = violinIdOf(founding, crypto)
  const { now } = records
  const next = records.nextVersion('violin', signer.publicKey, id)
  const version = Math.max(before?.version ?? 0, next - 1) + 1
  if (version > maxVersion && content.spec !== null)
    throw new ViolinError(
      'refused',
      `${content.spec.name} already has the highest version, ${maxVersion}`,
      'delete it and apply it again; if you did not sign that many versions, your owner key was stolen (docs/guides/keys.md)'
    )
  const draft: ViolinDraft = {
    kind: 'violin',
    // A deletion outranks every version.
    version: Math.min(version, maxVersion),
    issuedAt: now,
    expiresAt: Math.min(now + maxLifetimeMs.violin, ownerChain.endsAt) as WallTime,
    body: {
      founding,
      ...content,
      ...(content.spec === null ? {} : { spec: withKeptPlaces(content.spec, version, before) }),
      ...(before === null ? {} : { upon: nextLineage(before.record) })
    } as ViolinBody,
    chain: ownerChain
  }
  const packed = packedIfLarge(draft, signer.publicKey, crypto)
  assertReadable({ host, records, peers }, packed.body, before)
  return packed
}

/**
 * Throws ViolinError `refused` if a host that keeps the VIOLIN's records, now or after the change, could not read the
 * new version.
 */
function assertReadable(
  { host, records, peers }: DraftParts,
  { spec, packed }: ViolinBody,
  existing: ViolinView | null
): void {
  if (spec === null) return
  const { version, words } = recordVersionOf(spec, packed)
  const { members } = records.view
  const { signer } = signingKeyFor(host.ownerKeys, existing)
  const owners = hostsOfOwner(records.set.tree('hosts'), signer.publicKey)
  const holders = new Set([...namedHosts(spec), ...owners, ...(existing?.holders ?? [])])
  const outdated = [...holders].filter((holder) => {
    const body = members.get(holder)?.body
    return holder !== host.identity.id && body !== undefined && !readsFormat(body, 'record', version)
  })
  if (outdated.length === 0) return
  const names = outdated.map((holder) => peers.nameOf(holder)).join(', ')
  throw new ViolinError(
    'refused',
    `${names} would not understand ${words.join(', ')}`,
    `upgrade violin there, or ${packed === true ? 'split the VIOLIN' : 'omit the keyword'}`
  )
}

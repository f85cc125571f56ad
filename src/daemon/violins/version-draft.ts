/** Builds the next version of a VIOLIN, or its deletion, before the owner signs it. */
import { randomBytes } from 'node:crypto'
import { ViolinError } from '#core/base/errors.ts'
import type { Signer, WallTime } from '#core/base/ids.ts'
import { withNewGenerations } from '#core/run/generations.ts'
import { type ViolinBody, violinIdOf } from '#core/records/format/bodies.ts'
import { losesUnknownFields } from '#core/records/format/unknown-fields.ts'
import { nextLineage } from '#core/records/lineage.ts'
import { maxLifetimeMs, maxVersion, type ViolinDraft } from '#core/records/record.ts'
import { type Grant, maxGrants, type Sharing } from '#core/records/format/sharing-body.ts'
import { currentSharing, nextSharing } from '#core/records/sharing/access.ts'
import { grantTo, needsAnswer } from '#core/records/sharing/consent.ts'
import { signAnswer, signCreator } from '#core/records/sharing/grants.ts'
import type { SharedState } from '#core/records/sharing/shared-state.ts'
import type { ViolinView } from '#core/records/view.ts'
import { withKeptPlaces } from '#core/files/kept-files.ts'
import type { Spec } from '#core/spec/spec.ts'
import { crypto } from '../local/crypto.ts'
import type { HostParts } from '../peers/host-parts.ts'
import { signingKeyFor } from '../peers/owner-keys.ts'
import { isLarge } from '../records/task-thread.ts'

/** Content of a new version, or of the deletion. */
export type Content =
  | { readonly spec: Spec; readonly ended: null }
  | { readonly spec: null; readonly ended: NonNullable<ViolinView['ended']> }

export type DraftParts = HostParts<'host' | 'records' | 'peers'>

/**
 * Returns the next version, or the deletion, before it is signed. Throws ViolinError `refused` if no higher version
 * exists, or if the version would drop settings of a newer release. `grants` replace the current ones.
 */
export async function draftVersion(
  { host, records, peers }: DraftParts,
  before: ViolinView | null,
  content: Content,
  grants?: readonly Grant[]
): Promise<ViolinDraft> {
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
  // In a shared VIOLIN, the version of a record only orders the records of one key.
  const version = before?.sharing == null ? Math.max(before?.version ?? 0, next - 1) + 1 : next
  if (version > maxVersion && content.spec !== null)
    throw new ViolinError(
      'refused',
      `${content.spec.name} already has the highest version, ${maxVersion}`,
      'run `violin down`, then `violin up`; if you did not sign that many versions, your owner key was stolen (docs/guides/keys.md)'
    )
  const shown = before?.sharing == null ? version : before.version + 1
  const spec = content.spec && withKeptPlaces(withNewGenerations(content.spec, before), shown, before)
  const sharing = before === null ? null : sharingAfter({ host, records, peers }, before, spec, grants)
  const former = before?.sharing == null ? before?.record : records.set.get('violin', signer.publicKey, id)
  const draft: ViolinDraft = {
    kind: 'violin',
    // A deletion outranks every version.
    version: Math.min(version, maxVersion),
    issuedAt: now,
    expiresAt: Math.min(now + maxLifetimeMs.violin, ownerChain.endsAt) as WallTime,
    body: {
      founding,
      ...content,
      spec,
      ...(former == null ? {} : { upon: nextLineage(former) }),
      ...(sharing === null ? {} : { sharing })
    } as ViolinBody,
    chain: ownerChain
  }
  return withPacking(records, draft, signer)
}

async function withPacking(
  { thread }: DraftParts['records'],
  draft: ViolinDraft,
  { publicKey }: Signer
): Promise<ViolinDraft> {
  const packed = await thread.runIf(isLarge(draft.body.spec), 'packingOf', draft, publicKey)
  return packed === undefined ? draft : { ...draft, body: { ...draft.body, packed } }
}

/** Returns the field `sharing` of the next version; null: the VIOLIN is not shared. */
function sharingAfter(
  parts: DraftParts,
  before: ViolinView,
  spec: Spec | null,
  grants?: readonly Grant[]
): Sharing | null {
  const { identity } = parts.host
  const current = before.sharing === null ? null : currentSharing(before.sharing)
  const next = grants ?? current?.grants
  if (next === undefined) return null
  const creator = current?.creator ?? signCreator(before.id, identity.host)
  return nextSharing(before, identity.id, spec, { creator, grants: withOwnAnswer(parts, before, next) })
}

/** Adds this host's answer to its role, if the records lack it. */
function withOwnAnswer(
  { host, records }: DraftParts,
  violin: ViolinView,
  grants: readonly Grant[]
): readonly Grant[] {
  const { id: self, host: hostKey } = host.identity
  const state = records.consents.stateOf(violin)
  if (!needsAnswer(violin, self, state)) return grants
  const answer = signAnswer(violin.id, grantTo(violin, self) as Grant, hostKey, state === 'accepted')
  return [...grants.slice(0, maxGrants - 1), answer]
}

/** Returns a record that repeats the state of a shared VIOLIN. It is no change, so the VIOLIN keeps its version. */
export function draftCopy(parts: DraftParts, violin: ViolinView, sharing: SharedState): Promise<ViolinDraft> {
  const { host, records } = parts
  const { id, founding, signedSpec: spec, ended } = violin
  const current = currentSharing(sharing)
  const grants = withOwnAnswer(parts, violin, current.grants)
  const { signer, chain } = signingKeyFor(host.ownerKeys, violin)
  const former = records.set.get('violin', signer.publicKey, id)
  const upon = former === null ? {} : { upon: nextLineage(former) }
  const { now } = records
  const draft: ViolinDraft = {
    kind: 'violin',
    version: records.nextVersion('violin', signer.publicKey, id),
    issuedAt: now,
    expiresAt: Math.min(now + maxLifetimeMs.violin, chain.endsAt) as WallTime,
    body: { founding, spec, ended, ...upon, sharing: { ...current, grants } } as ViolinBody,
    chain
  }
  return withPacking(records, draft, signer)
}

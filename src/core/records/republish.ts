/** Decides when a host has to sign its own records again. */
import type { Chain } from '../admission/chain.ts'
import { absenceOf, type Lease, leaseFor } from '../admission/ephemeral.ts'
import type { WallTime } from '../base/ids.ts'
import { type Bodies, bodyToWire } from './format/bodies.ts'
import { encodeCbor, sameBytes } from '../base/cbor.ts'
import { type SignedRecord, maxLifetimeMs } from './record.ts'
import { clockToleranceMs } from './set.ts'

/**
 * Returns whether a record has this content and chain, and need not be signed again. A record is signed again in the
 * second half of its lifetime, or if a fast clock gave it a date that other hosts reject.
 */
export function isUpToDate<K extends 'host' | 'runs' | 'entry'>(
  published: SignedRecord | null,
  kind: K,
  body: Bodies[K],
  chain: Chain,
  now: WallTime
): boolean {
  if (published === null || published.chain === null || published.kind !== kind) return false
  return (
    sameBytes(published.chain.bytes, chain.bytes) &&
    sameBytes(encodeCbor(bodyToWire(published.kind, published.body)), encodeCbor(bodyToWire(kind, body))) &&
    !isPostdated(published, now) &&
    published.expiresAt >= Math.min(now + timesOf(kind, chain).minLeftMs, chain.endsAt)
  )
}

/** Returns `expiresAt` of a new `host` record. */
export function hostRecordEnd(chain: Chain, now: WallTime): WallTime {
  return Math.min(now + timesOf('host', chain).lifetimeMs, chain.endsAt) as WallTime
}

function timesOf(kind: 'host' | 'runs' | 'entry', chain: Chain): Pick<Lease, 'lifetimeMs' | 'minLeftMs'> {
  const absenceMs = kind === 'host' ? absenceOf(chain) : null
  if (absenceMs !== null) return leaseFor(absenceMs)
  return { lifetimeMs: maxLifetimeMs[kind], minLeftMs: maxLifetimeMs[kind] / 2 }
}

/** Returns whether a fast clock gave a record a date in the future, so that other hosts reject it for now. */
export function isPostdated({ issuedAt }: SignedRecord, now: WallTime): boolean {
  return issuedAt > now + clockToleranceMs / 2
}

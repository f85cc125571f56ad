/** This host's keys, chains and properties, and the record in which it publishes them. */
import { cpus, loadavg, totalmem } from 'node:os'
import { type Chain, membershipLifetimeMs, issueOwnerChain } from '#core/admission/chain.ts'
import { ownerProofBytes } from '#core/admission/link.ts'
import { type HostBody, maxClockAheadMs } from '#core/records/format/bodies.ts'
import { announceArchitecture } from '#core/layout/placement/image-needs.ts'
import { hostArchitecture } from '#images/architecture.ts'
import { maxLifetimeMs } from '#core/records/record.ts'
import { isUpToDate } from '#core/records/republish.ts'
import { announcements } from '#core/spec/capabilities.ts'
import { isLoopback } from '#mesh/addresses.ts'
import { crypto } from '../local/crypto.ts'
import { type Identity, saveAddresses, saveMembership } from '../local/identity.ts'
import type { Records } from '../records/records.ts'
import { criuProblem } from '../slices/frozen-machine.ts'
import { driverProtocols, findMissingDrivers, type MissingDrivers, stillMissing } from './drivers.ts'
import manifest from '../../../package.json' with { type: 'json' }

export const softwareVersion: string = manifest.version

export interface Host {
  readonly identity: Identity
  /** The chain from the root to this host. */
  readonly chain: Chain
  /** The chain from the root to this host's owner key. */
  readonly ownerChain: Chain
  /** Replaces the membership after storing it. */
  setMembership(chain: Chain): Promise<void>
  /**
   * Addresses of known members, each with `/p2p/ID`. They are stored with the identity, so that a host restored from a
   * copy can find the mesh.
   */
  readonly addresses: readonly string[]
  saveAddresses(addresses: readonly string[]): Promise<void>
  /** Returns the drivers that this host lacks now. */
  missingDrivers(): MissingDrivers
  /** Whether criu can save and continue the programs of machines. */
  readonly savesMemory: boolean
  readonly memoryMiB: number
}

/** Derives the owner chain from the stored membership. An expired membership is accepted. */
export async function loadHost(dir: string, identity: Identity): Promise<Host> {
  const { chain } = identity
  let missing = findMissingDrivers()
  const host = {
    identity,
    chain,
    ownerChain: ownerChainOf(identity, chain),
    missingDrivers: () => (missing = stillMissing(missing)),
    savesMemory: (await criuProblem()) === null,
    memoryMiB: Math.floor(totalmem() / 2 ** 20),
    addresses: identity.addresses,
    async saveAddresses(addresses: readonly string[]): Promise<void> {
      await saveAddresses(dir, addresses)
      host.addresses = addresses
    },
    async setMembership(next: Chain): Promise<void> {
      await saveMembership(dir, next.bytes)
      host.chain = next
      host.ownerChain = ownerChainOf(identity, next)
    }
  }
  return host
}

function ownerChainOf(identity: Identity, chain: Chain): Chain {
  const notAfter = Math.min(chain.endsAt, Date.now() + membershipLifetimeMs) as Chain['endsAt']
  return issueOwnerChain(chain, identity.host, identity.owner.publicKey, notAfter, crypto)
}

/** Membership of this host according to its own records; `displaced`: another host won its slot of the invite. */
export type LocalMembership = 'member' | 'displaced' | 'revoked'

export function localMembership({ identity, chain }: Host, records: Records): LocalMembership {
  if (records.set.isRevoked(chain)) return 'revoked'
  return records.view.displaced.has(identity.id) ? 'displaced' : 'member'
}

/** The part of this host's record that changes while the daemon runs. */
export interface HostState {
  readonly addresses: readonly string[]
  readonly draining: boolean
  readonly left: boolean
  /** See core/records/quiet.ts. */
  readonly isQuiet?: boolean
}

/** Returns the body of this host's record. */
export function hostBody({ identity, ...host }: Host, records: Records, state: HostState): HostBody {
  return {
    host: identity.id,
    name: identity.name,
    addresses: state.addresses.slice(0, 16),
    capacity: { memoryMiB: host.memoryMiB, cpus: cpus().length },
    coordinate: [],
    software: softwareVersion,
    protocols: [
      ...announcements([
        ...(host.savesMemory ? [] : (['movedMemory'] as const)),
        ...(state.isQuiet === true ? [] : (['quiet'] as const))
      ]),
      announceArchitecture(hostArchitecture),
      ...driverProtocols(host.missingDrivers())
    ],
    draining: state.draining,
    left: state.left,
    clockAheadMs: publishedClock(records.clockAheadMs ?? 0),
    owner: {
      key: identity.owner.publicKey,
      proof: identity.owner.sign(ownerProofBytes(identity.mesh, identity.host.publicKey))
    }
  }
}

/** Rounds to minutes, so that small changes do not cause a new record. */
function publishedClock(aheadMs: number): number {
  const limited = Math.max(-maxClockAheadMs, Math.min(aheadMs, maxClockAheadMs))
  return Math.round(limited / 60_000) * 60_000
}

/** Publishes this host's record if it changed or expires soon; returns whether it was published. */
export async function publishHostRecord(host: Host, records: Records, state: HostState): Promise<boolean> {
  const { identity, chain } = host
  // Members reject records of a revoked host.
  if (localMembership(host, records) === 'revoked') return false
  const { now } = records
  const currentRecord = records.set.get('host', identity.host.publicKey, '')
  const addresses = publishedAddresses(state.addresses, identity.listen, currentRecord?.body.addresses ?? [])
  const body = hostBody(host, records, { ...state, addresses })
  if (isUpToDate(currentRecord, 'host', body, chain, now)) return false
  await records.publish(
    {
      kind: 'host',
      version: records.nextVersion('host', identity.host.publicKey, ''),
      issuedAt: now,
      expiresAt: Math.min(now + maxLifetimeMs.host, chain.endsAt) as typeof now,
      body,
      chain
    },
    identity.host
  )
  return true
}

/**
 * Returns the addresses to publish. Without a network only loopback addresses remain, which are useless to others, so
 * the former addresses stay until there is a network again.
 */
function publishedAddresses(
  current: readonly string[],
  listen: readonly string[],
  formerAddresses: readonly string[]
): readonly string[] {
  const isAlone = current.length > 0 && current.every(isLoopback) && !listen.every(isLoopback)
  return isAlone && !formerAddresses.every(isLoopback) ? formerAddresses : current
}

/** Returns the runnable processes for each processor over the last minute (getloadavg(3)). */
export function currentLoad(): number {
  return Math.round(((loadavg()[0] as number) / cpus().length) * 100) / 100
}

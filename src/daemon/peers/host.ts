/** This host's keys, chains and properties, and the record in which it publishes them. */
import { cpus, loadavg, totalmem } from 'node:os'
import type { Chain } from '#core/admission/chain.ts'
import { ownerProofBytes } from '#core/admission/link.ts'
import type { Limits } from '#core/layout/limits.ts'
import { type HostBody, type LocalOwnerKey, maxClockAheadMs } from '#core/records/format/bodies.ts'
import { announceArchitecture } from '#core/layout/placement/image-needs.ts'
import type { Acceleration } from '#core/spec/drivers.ts'
import { findAcceleration } from '#process/qemu.ts'
import { hostArchitecture } from '#images/architecture.ts'
import { hostRecordEnd, isUpToDate } from '#core/records/republish.ts'
import { announcements } from '#core/spec/capabilities.ts'
import { isLoopback } from '#mesh/addresses.ts'
import { isIpv6Off } from '#syscalls/sockets/interfaces.ts'
import { hasSubordinateIds } from '#process/ids/subordinate-ids.ts'
import { signerOf } from '../local/crypto.ts'
import { type Identity, saveAddresses, saveMembership, saveName, saveOwnerKey } from '../local/identity.ts'
import { hasLastBackup, type LastBackup, loadLastBackup } from '../local/last-backup.ts'
import type { Records } from '../records/records.ts'
import { criuProblem } from '../slices/frozen-machine.ts'
import {
  driverProtocols,
  findMissingDrivers,
  type MissingDrivers,
  missingForOthers,
  runsWithoutJail,
  stillMissing,
  withSettings
} from './drivers.ts'
import { findOwnerKey, issueOwnerKeys, type OwnerKey, type OwnerKeys } from './owner-keys.ts'
import manifest from '../../../package.json' with { type: 'json' }

export const softwareVersion: string = manifest.version

export const hostMemoryMiB: number = Math.floor(totalmem() / 2 ** 20)

export interface Host {
  readonly identity: Identity
  /** The chain from the root to this host. */
  readonly chain: Chain
  /** The chain from the root to this host's own owner key. */
  readonly ownerChain: Chain
  readonly ownerKeys: OwnerKeys
  /** Stores and uses a further owner key, unless this host has it. The caller publishes the host record. */
  addOwnerKey(seed: Uint8Array): Promise<void>
  /** Stores and uses another name. The caller publishes the host record. */
  rename(name: string): Promise<void>
  /** Replaces the membership after storing it. */
  setMembership(chain: Chain): Promise<void>
  /**
   * Addresses of known members, each with `/p2p/ID`. They are stored with the identity, so that a host restored from a
   * copy can find the mesh.
   */
  readonly addresses: readonly string[]
  saveAddresses(addresses: readonly string[]): Promise<void>
  /** Returns the note of the last `violin backup`; null: there was none. */
  lastBackup(): Promise<LastBackup | null>
  hasBackup(): boolean
  /** Returns the drivers that this host lacks now. */
  missingDrivers(): MissingDrivers
  /** Returns the drivers that it lacks or keeps for its own VIOLINs. Its record announces these as missing. */
  missingForOthers(): MissingDrivers
  sharesUsr(): boolean
  /** Returns whether this host runs machines of other owners, or relays for other hosts. */
  servesOthers(): boolean
  /** Returns whether slices that start now get no jail. */
  runsWithoutJail(): boolean
  /** Whether criu can save and continue the programs of machines. */
  readonly savesMemory: boolean
  /** Returns how its QEMU runs machines now. */
  acceleration(): Acceleration
  readonly memoryMiB: number
}

type HostLimits = Pick<Limits, 'allow' | 'netns' | 'shareUsr' | 'withoutJail'>

/** Derives the owner chain from the stored membership. An expired membership is accepted. */
export async function loadHost(
  dir: string,
  identity: Identity,
  settings: { readonly limits: HostLimits; readonly relay: boolean }
): Promise<Host> {
  const limits = (): HostLimits => settings.limits
  const { chain } = identity
  let missing = findMissingDrivers()
  let further = identity.furtherOwners
  const host = {
    identity,
    chain,
    ownerKeys: issueOwnerKeys(identity, further, chain),
    get ownerChain(): Chain {
      return host.ownerKeys[0].chain
    },
    async addOwnerKey(seed: Uint8Array): Promise<void> {
      const signer = signerOf(seed)
      if (findOwnerKey(host.ownerKeys, signer.publicKey) !== null) return
      await saveOwnerKey(dir, seed)
      further = [...further, signer]
      host.ownerKeys = issueOwnerKeys(identity, further, host.chain)
    },
    lastBackup: () => loadLastBackup(dir),
    hasBackup: () => hasLastBackup(dir),
    missingDrivers: () => withSettings((missing = stillMissing(missing)), limits()),
    missingForOthers: (): MissingDrivers => missingForOthers(host.missingDrivers(), limits()),
    runsWithoutJail: () => runsWithoutJail(limits()),
    sharesUsr: () => limits().shareUsr,
    servesOthers: () => limits().allow?.length !== 0 || settings.relay,
    acceleration: findAcceleration,
    savesMemory: (await criuProblem()) === null,
    memoryMiB: hostMemoryMiB,
    addresses: identity.addresses,
    async saveAddresses(addresses: readonly string[]): Promise<void> {
      await saveAddresses(dir, addresses)
      host.addresses = addresses
    },
    async rename(name: string): Promise<void> {
      await saveName(dir, name)
      host.identity = { ...host.identity, name }
    },
    async setMembership(next: Chain): Promise<void> {
      await saveMembership(dir, next.bytes)
      host.chain = next
      host.ownerKeys = issueOwnerKeys(identity, further, next)
    }
  }
  return host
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
  /** See core/records/quiet.ts. Default: as in the current record. */
  readonly isQuiet?: boolean
}

/** Returns the body of this host's record. */
export function hostBody({ identity, ...host }: Host, records: Records, state: HostState): HostBody {
  const [own, ...further] = host.ownerKeys
  const missing = host.missingForOthers()
  const announce = ({ signer }: OwnerKey): LocalOwnerKey => ({
    key: signer.publicKey,
    proof: signer.sign(ownerProofBytes(identity.mesh, identity.host.publicKey))
  })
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
        ...(host.acceleration() === 'kvm' ? [] : (['kvm'] as const)),
        ...(!missing.has('netns') && hasSubordinateIds() ? [] : (['subordinateIds'] as const)),
        ...(host.sharesUsr() ? [] : (['sharedUsr'] as const)),
        ...(host.servesOthers() ? (['lastChoice'] as const) : []),
        ...(host.runsWithoutJail() ? [] : (['withoutJail'] as const)),
        ...(host.hasBackup() ? [] : (['backedUp'] as const)),
        ...(isIpv6Off() ? [] : (['ipv6Off'] as const)),
        ...((state.isQuiet ?? records.isQuiet) ? [] : (['quiet'] as const))
      ]),
      announceArchitecture(hostArchitecture),
      ...driverProtocols(missing)
    ],
    draining: state.draining,
    left: state.left,
    clockAheadMs: publishedClock(records.clockAheadMs ?? 0),
    owner: announce(own),
    ...(further.length === 0 ? {} : { furtherOwners: further.map(announce) })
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
      expiresAt: hostRecordEnd(chain, now),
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

/** Encodes the field `sharing` of a VIOLIN's record. docs/design/records.md explains its use. */
import { hostIdOf, keyBytes } from '../../admission/host-id.ts'
import { readKey } from '../../admission/link.ts'
import {
  MalformedDataError,
  readBytes,
  readInteger,
  readList,
  readMap,
  readOneOf,
  readOptional,
  readText
} from '../../base/cbor.ts'
import type { HostId, PublicKey } from '../../base/ids.ts'
import { hostsFromWire, hostsToWire } from './host-list.ts'

/** Each role includes the rights of those before it. */
export const shareRoles = ['viewer', 'operator', 'owner'] as const
export type ShareRole = (typeof shareRoles)[number]

/** A signed statement of an owner about the role of a host. */
export interface Grant {
  /** An owner key of the founding block, or the host key of another owner. */
  readonly by: PublicKey
  readonly to: HostId
  /** Null: the role is withdrawn. */
  readonly role: ShareRole | null
  /** Higher than that of every grant that the issuer knew. */
  readonly serial: number
  readonly signature: Uint8Array
}

export type GrantTerms = Omit<Grant, 'signature'>

/** One change of a VIOLIN: its host, and that host's count of changes. */
export interface Stamp {
  readonly host: HostId
  readonly count: number
}

/** A change of one part that a concurrent change replaced. `count`: the host's last change at that time. */
export interface LostChange extends Stamp {
  readonly part: string
}

/** The changes that a spec includes. */
export interface History {
  /** A version vector: the number of included changes by host. */
  readonly seen: ReadonlyMap<HostId, number>
  /** The last change of each part since the VIOLIN was shared, the oldest first. */
  readonly stamps: ReadonlyMap<string, Stamp>
  readonly lost: readonly LostChange[]
}

export interface Sharing extends History {
  /** The host that first shared the VIOLIN, with a signature of its host key. */
  readonly creator: { readonly host: HostId; readonly signature: Uint8Array }
  readonly grants: readonly Grant[]
}

/** Hosts that have a role, or had one. */
export const maxSharedHosts = 64
export const maxLostChanges = 32
/** Grants, and hosts of a version vector. The surplus is for owners who reach {@link maxSharedHosts} concurrently. */
export const maxGrants = 128
export const maxSerial: number = 2 ** 48
const maxStamps = 131_072
const maxPartLength = 160

export function sharingToWire({ creator, grants, seen, stamps, lost }: Sharing): unknown {
  const hosts = [...seen.keys()]
  const row = (part: string, { host, count }: Stamp): unknown => [part, hosts.indexOf(host), count]
  return {
    creator: [...hostsToWire([creator.host]), creator.signature],
    grants: grants.map(grantToWire),
    hosts: hostsToWire(hosts),
    seen: [...seen.values()],
    stamps: Array.from(stamps, ([part, stamp]) => row(part, stamp)),
    lost: lost.map((change) => row(change.part, change))
  }
}

/** Returns the signed fields of a grant as plain data for CBOR. */
export function grantFields({ by, to, role, serial }: GrantTerms): readonly unknown[] {
  return [keyBytes(by), ...hostsToWire([to]), role, serial]
}

/** Reverses {@link sharingToWire}, without verifying signatures. Throws {@link MalformedDataError}. */
export function sharingFromWire(value: unknown): Sharing {
  const wire = readMap(value, 'sharing', ['creator', 'grants', 'hosts', 'seen', 'stamps', 'lost'])
  const [creator, signature] = readList(wire.creator, 'creator', 2, 2)
  const hosts = hostsFromWire(wire.hosts, 'hosts', maxGrants)
  const counts = readList(wire.seen, 'seen', hosts.length, hosts.length).map((count) =>
    readInteger(count, 'count of changes', 1, 2 ** 31)
  )
  const readRow = (item: unknown): LostChange => {
    const [text, place, count] = readList(item, 'change', 3, 3)
    const part = readText(text, 'part', maxPartLength)
    // It is shown on terminals.
    if (!/^[ -~]+$/.test(part)) throw new MalformedDataError('a part has an invalid name')
    const index = readInteger(place, 'place of a host', 0, hosts.length - 1)
    const host = hosts[index] as HostId
    return { part, host, count: readInteger(count, 'count of changes', 1, counts[index] as number) }
  }
  const stamps = readList(wire.stamps, 'stamps', 0, maxStamps).map(readRow)
  return {
    creator: { host: hostIdOf(readKey(creator, 'creator')), signature: readSignature(signature) },
    grants: readList(wire.grants, 'grants', 1, maxGrants).map(grantFromWire),
    seen: new Map(hosts.map((host, index) => [host, counts[index] as number])),
    stamps: new Map(stamps.map(({ part, ...stamp }) => [part, stamp])),
    lost: readList(wire.lost, 'lost', 0, maxLostChanges).map(readRow)
  }
}

function grantToWire(grant: Grant): unknown {
  return [...grantFields(grant), grant.signature]
}

function grantFromWire(value: unknown): Grant {
  const fields = readList(value, 'grant', 5, 5)
  return { ...grantTermsFromWire(fields), signature: readSignature(fields[4]) }
}

/** Reverses {@link grantFields}. Throws {@link MalformedDataError}. */
export function grantTermsFromWire([by, to, role, serial]: readonly unknown[]): GrantTerms {
  return {
    by: readKey(by, 'issuer of a grant'),
    to: hostIdOf(readKey(to, 'host of a grant')),
    role: readOptional(role, (word) => readOneOf(word, 'role', shareRoles)) ?? null,
    serial: readInteger(serial, 'serial', 1, maxSerial)
  }
}

function readSignature(value: unknown): Uint8Array {
  return readBytes(value, 'signature', 64, 64)
}

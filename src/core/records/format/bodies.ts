/**
 * The contents of records, by kind. Each has one encoding (plain data for CBOR) and one strict reader that checks every
 * text and limits every list.
 */
import { type CertLink, linksFromWire, linksToWire, readKey } from '../../admission/link.ts'
import { hostIdOf, keyBytes, publicKeyOf } from '../../admission/host-id.ts'
import { ascii, hex, unhex } from '../../base/derive.ts'
import type { Crypto, HostId, PublicKey, ViolinId, WallTime } from '../../base/ids.ts'
import type { Announcements } from '../../spec/capabilities.ts'
import type { Spec } from '../../spec/spec.ts'
import {
  MalformedDataError,
  type UnknownFields,
  concatBytes,
  encodeCbor,
  readBytes,
  readExtensibleMap,
  readBoolean,
  readInteger,
  readList,
  readMap,
  readText,
  readName,
  readOneOf
} from '../../base/cbor.ts'
import { type HandoverBody, handoverFromWire, handoverToWire } from './handover-body.ts'
import { type EntryBody, entryBodyFromWire, entryBodyToWire } from './entry-body.ts'
import { type RoleHandoverBody, roleHandoverFromWire, roleHandoverToWire } from './role-handover-body.ts'
import { hostsFromWire, hostsToWire } from './host-list.ts'
import { type Sharing, sharingFromWire, sharingToWire } from './sharing-body.ts'
import { specFromWire, specToWire } from './spec-body.ts'
import { type Packing, packSpec, unpackSpec } from './packed-spec.ts'
import { specLimits } from '../../spec/limits.ts'

/**
 * A host's published description of itself. It has no values that change every second; peers request those from the
 * host.
 */
export interface HostBody {
  readonly host: HostId
  readonly name: string
  /** Multiaddrs at which it can be dialled, best first. */
  readonly addresses: readonly string[]
  /** Resources that its operator gives to VIOLINs. */
  readonly capacity: { readonly memoryMiB: number; readonly cpus: number }
  /** Rounded network coordinate, whole milliseconds for each dimension; empty: none. */
  readonly coordinate: readonly number[]
  /** Version of its software, such as `0.1.0`. */
  readonly software: string
  /** Protocol → versions that it supports, such as `trunk` → 1. */
  readonly protocols: Announcements
  /** It accepts no new entities and hands over those that it has. */
  readonly draining: boolean
  /** It left the mesh. */
  readonly left: boolean
  /** How far its clock is ahead of its neighbours' median, ms, up to {@link maxClockAheadMs}; 0: unknown. */
  readonly clockAheadMs: number
  /** The owner key on this host; null: not published. */
  readonly owner: LocalOwnerKey | null
  /** Owner keys that it took over from other hosts. Absent if there are none, because release 0.1.0 rejects the field. */
  readonly furtherOwners?: readonly LocalOwnerKey[]
  readonly unknown?: UnknownFields
}

/** Largest difference between clocks that a record can state: 24.8 days. */
export const maxClockAheadMs = 0x7fff_ffff

/** An owner key, with the proof that a host has it. */
export interface LocalOwnerKey {
  readonly key: PublicKey
  /** Signature of ownerProofBytes (admission/link.ts). */
  readonly proof: Uint8Array
}

/** Returns all owner keys that a host announces, its own first. */
export function announcedOwners({ owner, furtherOwners = [] }: HostBody): readonly LocalOwnerKey[] {
  return owner === null ? furtherOwners : [owner, ...furtherOwners]
}

/** The founding block of a VIOLIN; its hash is the VIOLIN's id. */
export interface FoundingBlock {
  /** 16 bytes. */
  readonly nonce: Uint8Array
  /** One to four owner keys, the senior first. */
  readonly owners: readonly PublicKey[]
}

/** A deleted VIOLIN: its name, and the hosts in its last version. */
export interface Tombstone {
  readonly name: string
  readonly hosts: readonly HostId[]
}

/** A host that signed an earlier version, and the date of its last one (lineage.ts). */
export interface LineageEntry {
  readonly host: HostId
  readonly at: WallTime
}

/** The whole desired topology, or its deletion. */
export type ViolinBody = {
  readonly founding: FoundingBlock
  /** The versions on which this one is based, the latest first; absent in the first version. */
  readonly upon?: readonly LineageEntry[]
  /** Whether the record lists only the differences between entities, to have space for more (packed-spec.ts). */
  readonly packed?: Packing
  /** Absent: it was never shared. */
  readonly sharing?: Sharing
  readonly unknown?: UnknownFields
} & ({ readonly spec: Spec; readonly ended: null } | { readonly spec: null; readonly ended: Tombstone })

export type RunState = 'pending' | 'booting' | 'running' | 'stopped' | 'failed' | 'refused'

/** The entities and vSwitches of one VIOLIN that a host runs. */
export interface RunsBody {
  readonly violin: ViolinId
  readonly entities: readonly {
    readonly name: string
    /** Claim of the entity (run/claims.ts): the highest claim of a living host wins. */
    readonly claim: number
    readonly state: RunState
    /** Why it does not run, one line; empty: nothing to report. */
    readonly reason: string
  }[]
  /** vLANs whose active vSwitch is on this host. */
  readonly switches: readonly string[]
}

/** A permanent revocation of a key. */
export interface RevocationBody {
  readonly key: PublicKey
  /** Also revokes every host admitted through it. */
  readonly andBelow: boolean
  /**
   * Links of a chain that ends with the key, and in which the author is above it. Empty: the author has no such chain.
   */
  readonly target: readonly CertLink[]
}

export interface Bodies {
  readonly host: HostBody
  readonly revocation: RevocationBody
  readonly violin: ViolinBody
  readonly runs: RunsBody
  readonly handover: HandoverBody
  readonly entry: EntryBody
  readonly 'role-handover': RoleHandoverBody
}

export type RecordKind = keyof Bodies

/** In wire order: the index is the number. */
export const recordKinds: readonly RecordKind[] = [
  'host',
  'revocation',
  'violin',
  'runs',
  'handover',
  'entry',
  'role-handover'
]

/** Limits of record contents. */
export const bodyLimits = {
  addresses: 16,
  /** Length of a multiaddr, characters. */
  address: 256,
  protocols: 32,
  versions: 8,
  coordinate: 8,
  owners: 4,
  /** Owner keys of a host besides its own. */
  furtherOwners: 15,
  /** Hosts on which a VIOLIN's versions were signed, such as the laptops of its owner. */
  upon: 8,
  nonce: 16,
  /** Length of a reason, characters; the author shortens longer ones. */
  reason: 200,
  software: 64,
  claim: 0x7fff_ffff
} as const

const runStates: readonly RunState[] = ['pending', 'booting', 'running', 'stopped', 'failed', 'refused']

/** Returns the id of the VIOLIN with this founding block. */
export function violinIdOf(founding: FoundingBlock, crypto: Pick<Crypto, 'sha256'>): ViolinId {
  return hex(
    crypto.sha256(concatBytes(ascii('violin founding 1\0'), encodeCbor(foundingToWire(founding))))
  ) as ViolinId
}

/** Encodes a body as plain data for CBOR. Throws RangeError for invalid ids. */
export function bodyToWire<K extends RecordKind>(kind: K, body: Bodies[K]): unknown {
  return (toWire[kind] as (body: Bodies[K]) => unknown)(body)
}

/** Decodes a body and checks its shape and limits. Throws {@link MalformedDataError}. */
export function bodyFromWire<K extends RecordKind>(kind: K, value: unknown): Bodies[K] {
  return (fromWire[kind] as (value: unknown) => Bodies[K])(value)
}

const toWire: { readonly [K in RecordKind]: (body: Bodies[K]) => unknown } = {
  host: (body) => ({
    ...body.unknown,
    host: hostToWire(body.host),
    name: body.name,
    addresses: body.addresses,
    capacity: { memoryMiB: body.capacity.memoryMiB, cpus: body.capacity.cpus },
    coordinate: body.coordinate,
    software: body.software,
    protocols: body.protocols.map(({ name, versions }) => ({ name, versions })),
    draining: body.draining,
    left: body.left,
    clockAheadMs: body.clockAheadMs,
    owner: body.owner === null ? null : ownerToWire(body.owner),
    ...(body.furtherOwners === undefined ? {} : { furtherOwners: body.furtherOwners.map(ownerToWire) })
  }),
  revocation: (body) => ({
    key: keyBytes(body.key),
    andBelow: body.andBelow,
    target: linksToWire(body.target)
  }),
  violin: (body) => ({
    ...body.unknown,
    ...(body.packed === undefined ? {} : { packed: body.packed }),
    ...(body.sharing === undefined ? {} : { sharing: sharingToWire(body.sharing) }),
    founding: foundingToWire(body.founding),
    spec:
      body.spec === null
        ? null
        : body.packed === undefined
          ? specToWire(body.spec)
          : packSpec(specToWire(body.spec), body.packed),
    ended: body.ended === null ? null : { name: body.ended.name, hosts: hostsToWire(body.ended.hosts) },
    ...(body.upon === undefined || body.upon.length === 0
      ? {}
      : { upon: body.upon.map(({ host, at }) => [hostToWire(host), at]) })
  }),
  entry: entryBodyToWire,
  runs: (body) => ({
    violin: violinToWire(body.violin),
    entities: body.entities.map(({ name, claim, state, reason }) => ({ name, claim, state, reason })),
    switches: body.switches
  }),
  handover: handoverToWire,
  'role-handover': roleHandoverToWire
}

const fromWire: { readonly [K in RecordKind]: (value: unknown) => Bodies[K] } = {
  host: hostFromWire,
  revocation: revocationFromWire,
  violin: violinFromWire,
  entry: entryBodyFromWire,
  runs: runsFromWire,
  handover: handoverFromWire,
  'role-handover': roleHandoverFromWire
}

function hostFromWire(value: unknown): HostBody {
  const { fields: wire, unknown = {} } = readExtensibleMap(value, 'host', [
    'host',
    'name',
    'addresses',
    'capacity',
    'coordinate',
    'software',
    'protocols',
    'draining',
    'left',
    'clockAheadMs',
    'owner'
  ])
  const { furtherOwners, ...others } = unknown
  const capacity = readMap(wire.capacity, 'capacity', ['memoryMiB', 'cpus'])
  return {
    host: hostIdOf(readKey(wire.host, 'host')),
    name: readName(wire.name, 'name of the host'),
    addresses: readList(wire.addresses, 'addresses', 0, bodyLimits.addresses).map((item) =>
      readPrintable(item, 'address', bodyLimits.address)
    ),
    capacity: {
      memoryMiB: readInteger(capacity.memoryMiB, 'memory', 0, 0x7fff_ffff),
      cpus: readInteger(capacity.cpus, 'cpus', 0, 65_535)
    },
    coordinate: readList(wire.coordinate, 'coordinate', 0, bodyLimits.coordinate).map((item) =>
      readInteger(item, 'coordinate', -60_000, 60_000)
    ),
    software: readPrintable(wire.software, 'software', bodyLimits.software),
    protocols: readList(wire.protocols, 'protocols', 0, bodyLimits.protocols).map(protocolFromWire),
    draining: readBoolean(wire.draining, 'draining'),
    left: readBoolean(wire.left, 'left'),
    clockAheadMs: readInteger(wire.clockAheadMs, 'clock', -maxClockAheadMs, maxClockAheadMs),
    owner: wire.owner === null ? null : ownerFromWire(wire.owner),
    ...(Object.hasOwn(unknown, 'furtherOwners')
      ? { furtherOwners: furtherOwnersFromWire(furtherOwners) }
      : {}),
    ...(Object.keys(others).length > 0 ? { unknown: others } : {})
  }
}

function furtherOwnersFromWire(value: unknown): readonly LocalOwnerKey[] {
  return readList(value, 'further owners', 1, bodyLimits.furtherOwners).map(ownerFromWire)
}

function ownerToWire({ key, proof }: LocalOwnerKey): unknown {
  return [keyBytes(key), proof]
}

function ownerFromWire(value: unknown): LocalOwnerKey {
  const wire = readList(value, 'owner', 2, 2)
  return { key: readKey(wire[0], 'owner key'), proof: readBytes(wire[1], 'proof of the owner', 64, 64) }
}

function protocolFromWire(value: unknown): HostBody['protocols'][number] {
  const wire = readMap(value, 'protocol', ['name', 'versions'])
  return {
    name: readName(wire.name, 'name of a protocol'),
    versions: readList(wire.versions, 'versions', 0, bodyLimits.versions).map((item) =>
      readInteger(item, 'version', 0, 65_535)
    )
  }
}

function revocationFromWire(value: unknown): RevocationBody {
  const wire = readMap(value, 'revocation', ['key', 'andBelow', 'target'])
  return {
    key: readKey(wire.key, 'key'),
    andBelow: readBoolean(wire.andBelow, 'andBelow'),
    target: isEmptyList(wire.target) ? [] : linksFromWire(wire.target)
  }
}

function isEmptyList(value: unknown): boolean {
  return Array.isArray(value) && value.length === 0
}

function violinFromWire(value: unknown): ViolinBody {
  const { fields: wire, unknown = {} } = readExtensibleMap(value, 'violin', ['founding', 'spec', 'ended'])
  const founding = foundingFromWire(wire.founding)
  // The first version of a VIOLIN is based on no other one, so it has no `upon` field.
  const { upon: lineage, packed, sharing, ...others } = unknown
  const packing = packed === true || packed === 'large' ? packed : null
  if (Object.hasOwn(unknown, 'packed') && (packing === null || wire.spec === null))
    throw new MalformedDataError('packed is not valid')
  const optionalFields = {
    ...(packing === null ? {} : { packed: packing as Packing }),
    ...(Object.hasOwn(unknown, 'upon') ? { upon: uponFromWire(lineage) } : {}),
    ...(Object.hasOwn(unknown, 'sharing') ? { sharing: sharingFromWire(sharing) } : {}),
    ...(Object.keys(others).length > 0 ? { unknown: others } : {})
  }
  if (wire.ended === null) {
    const spec = specFromWire(packing === null ? wire.spec : unpackSpec(wire.spec, packing))
    return { founding, spec, ended: null, ...optionalFields }
  }
  if (wire.spec !== null) throw new MalformedDataError('a deleted VIOLIN cannot have a spec')
  const ended = readMap(wire.ended, 'ended', ['name', 'hosts'])
  return {
    founding,
    spec: null,
    ended: {
      name: readName(ended.name, 'name of the violin'),
      hosts: hostsFromWire(ended.hosts, 'hosts', specLimits.hosts)
    },
    ...optionalFields
  }
}

function uponFromWire(value: unknown): readonly LineageEntry[] {
  const all = readList(value, 'upon', 1, bodyLimits.upon).map((item) => {
    const [host, at] = readList(item, 'upon', 2, 2)
    return {
      host: hostIdOf(readKey(host, 'host')),
      at: readInteger(at, 'date', 0, Number.MAX_SAFE_INTEGER) as WallTime
    }
  })
  if (new Set(all.map(({ host }) => host)).size !== all.length) throw new MalformedDataError('duplicate host')
  return all
}

function runsFromWire(value: unknown): RunsBody {
  const wire = readMap(value, 'runs', ['violin', 'entities', 'switches'])
  const body = {
    violin: readViolin(wire.violin),
    entities: readList(wire.entities, 'entities', 0, specLimits.entities).map((item) => {
      const entity = readMap(item, 'entity', ['name', 'claim', 'state', 'reason'])
      return {
        name: readName(entity.name, 'name of an entity'),
        claim: readInteger(entity.claim, 'claim', 0, bodyLimits.claim),
        state: readOneOf(entity.state, 'state', runStates),
        reason: readPrintable(entity.reason, 'reason', bodyLimits.reason)
      }
    }),
    switches: readList(wire.switches, 'switches', 0, specLimits.lans).map((item) =>
      readName(item, 'name of a lan')
    )
  }
  const names = body.entities.map((entity) => entity.name)
  if (new Set(names).size !== names.length) throw new MalformedDataError('duplicate entity')
  if (new Set(body.switches).size !== body.switches.length) throw new MalformedDataError('duplicate vLAN')
  return body
}

/** Encodes a founding block as plain data for CBOR. */
export function foundingToWire(founding: FoundingBlock): unknown {
  return { nonce: founding.nonce, owners: founding.owners.map(keyBytes) }
}

/** Reverses {@link foundingToWire}. Throws {@link MalformedDataError}. */
export function foundingFromWire(value: unknown): FoundingBlock {
  const wire = readMap(value, 'founding', ['nonce', 'owners'])
  const owners = readList(wire.owners, 'owners', 1, bodyLimits.owners).map((item) => readKey(item, 'owner'))
  if (new Set(owners).size !== owners.length) throw new MalformedDataError('duplicate owner')
  return { nonce: readBytes(wire.nonce, 'nonce', bodyLimits.nonce, bodyLimits.nonce), owners }
}

function hostToWire(host: HostId): Uint8Array {
  const key = publicKeyOf(host)
  if (key === null) throw new RangeError(`${host} is not a host id`)
  return keyBytes(key)
}

/** Encodes a VIOLIN's id as 32 bytes. Throws RangeError for an invalid one. */
export function violinToWire(violin: ViolinId): Uint8Array {
  const bytes = unhex(violin)
  if (bytes?.length !== 32) throw new RangeError(`${violin} is not a VIOLIN id`)
  return bytes
}

/** Reverses {@link violinToWire}. Throws {@link MalformedDataError}. */
export function readViolin(value: unknown): ViolinId {
  return hex(readBytes(value, 'violin', 32, 32)) as ViolinId
}

/** Reads one line without control characters, because it is shown on terminals. */
function readPrintable(value: unknown, field: string, max: number): string {
  const text = readText(value, field, max)
  for (const character of text) {
    const code = character.codePointAt(0) as number
    if (code < 0x20 || (code >= 0x7f && code < 0xa0))
      throw new MalformedDataError(`${field} contains a control character`)
  }
  return text
}

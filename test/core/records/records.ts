/** Provides records of every kind for a small test mesh. */
import { randomFillSync } from 'node:crypto'
import type { Chain } from '#core/admission/chain.ts'
import { keyBytes } from '#core/admission/host-id.ts'
import { linksToWire } from '#core/admission/link.ts'
import { encodeCbor } from '#core/base/cbor.ts'
import { ascii } from '#core/base/derive.ts'
import type { ImageHash } from '#core/spec/image.ts'
import type { HostId, PublicKey, Signer, ViolinId, WallTime } from '#core/base/ids.ts'
import type { FoundingBlock, HostBody, RunsBody } from '#core/records/format/bodies.ts'
import { violinIdOf } from '#core/records/format/bodies.ts'
import type { EntryBody } from '#core/records/format/entry-body.ts'
import {
  type EntryRecord,
  type HostRecord,
  type RevocationRecord,
  type RunsRecord,
  type UnknownRecord,
  type ViolinRecord,
  isInvalidRecord,
  recordFormat,
  signRecord,
  verifyRecord
} from '#core/records/record.ts'
import { RecordSet } from '#core/records/set.ts'
import { type MeshView, viewRecords } from '#core/records/view.ts'
import type { Spec } from '#core/spec/spec.ts'
import { type TestHost, crypto, dayMs, root, start } from '../admission/keys.ts'

export function emptySet(): RecordSet {
  return new RecordSet({ root: root.publicKey, crypto })
}

/** Returns a set of these records, merged in order. */
export function setOf(records: Iterable<{ readonly bytes: Uint8Array }>, now: WallTime = start): RecordSet {
  const set = emptySet()
  for (const record of records) set.merge(record.bytes, now)
  return set
}

export interface Times {
  readonly version?: number
  readonly issuedAt?: WallTime
  readonly expiresAt?: WallTime
}

function timed(times: Times, lifeMs: number): { version: number; issuedAt: WallTime; expiresAt: WallTime } {
  const issuedAt = times.issuedAt ?? start
  return {
    version: times.version ?? 1,
    issuedAt,
    expiresAt: times.expiresAt ?? ((issuedAt + lifeMs) as WallTime)
  }
}

export function hostBody(host: TestHost, change: Partial<HostBody> = {}): HostBody {
  return {
    host: host.chain.host as HostId,
    name: 'alpha',
    addresses: ['/ip4/192.0.2.1/tcp/4780'],
    capacity: { memoryMiB: 4096, cpus: 2 },
    coordinate: [3, -4, 1],
    software: '0.1.0',
    protocols: [{ name: 'trunk', versions: [1] }],
    draining: false,
    left: false,
    clockAheadMs: -12,
    owner: null,
    ...change
  }
}

export function hostRecord(host: TestHost, change: Partial<HostBody> = {}, times: Times = {}): HostRecord {
  const draft = {
    kind: 'host',
    body: hostBody(host, change),
    chain: host.chain,
    ...timed(times, 30 * dayMs)
  } as const
  return signRecord(draft, root.publicKey, host.signer, crypto) as HostRecord
}

/**
 * Revokes the last key of a chain, or a key without its chain; signed by a host, or by the root key if `by` is
 * null.
 */
export function revocation(
  target: Chain | PublicKey,
  by: TestHost | null,
  andBelow = false,
  times: Times = {}
): RevocationRecord {
  const body =
    typeof target === 'string'
      ? { key: target, andBelow, target: [] }
      : { key: target.subject, andBelow, target: target.links }
  const draft = { kind: 'revocation', body, chain: by?.chain ?? null, ...timed(times, 400 * dayMs) } as const
  const signer: Signer = by?.signer ?? root
  return signRecord(draft, root.publicKey, signer, crypto) as RevocationRecord
}

export function foundingOf(...owners: readonly PublicKey[]): FoundingBlock {
  return { nonce: new Uint8Array(16).fill(7), owners }
}

export function freshFounding(...owners: readonly PublicKey[]): FoundingBlock {
  return { nonce: new Uint8Array(randomFillSync(Buffer.alloc(16))), owners }
}

export function violinId(founding: FoundingBlock): ViolinId {
  return violinIdOf(founding, crypto)
}

export function specOn(hosts: readonly HostId[], name = 'figure2'): Spec {
  return {
    name,
    lans: [{ name: 'lan1', subnet: '192.168.1.0/24', hosts }],
    entities: [
      {
        name: 'vhost1',
        kind: 'host',
        driver: 'uml',
        image: { name: 'router', hash: 'ab'.repeat(32) as ImageHash },
        memoryMiB: 64,
        nics: [
          { name: 'eth0', lan: 'lan1', ips: ['192.168.1.2/24'] },
          { name: 'eth1', lan: 'lan1', ips: [], link: { delayUs: 20_000, rateBps: 10_000_000, down: true } }
        ],
        routes: [{ to: 'default', via: '192.168.1.1' }],
        env: { A: 'b' },
        files: [{ path: '/etc/motd', mode: 0o644, data: Uint8Array.of(104, 105) }],
        run: 'echo hi\n',
        hosts,
        pinned: false,
        restart: 'on-failure',
        generation: 0
      }
    ]
  }
}

export function violinRecord(
  by: TestHost,
  founding: FoundingBlock,
  spec: Spec | null,
  times: Times = {}
): ViolinRecord {
  const body =
    spec === null
      ? { founding, spec: null, ended: { name: 'figure2', hosts: [by.chain.host as HostId] } }
      : { founding, spec, ended: null }
  const draft = { kind: 'violin', body, chain: by.ownerChain, ...timed(times, 300 * dayMs) } as const
  return signRecord(draft, root.publicKey, by.owner, crypto) as ViolinRecord
}

export function runsRecord(
  by: TestHost,
  violin: ViolinId,
  change: Partial<RunsBody> = {},
  times: Times = {}
): RunsRecord {
  const body = {
    violin,
    entities: [{ name: 'vhost1', claim: 3, state: 'running', reason: '' }],
    switches: ['lan1'],
    ...change
  } as const
  const draft = { kind: 'runs', body, chain: by.chain, ...timed(times, dayMs) } as const
  return signRecord(draft, root.publicKey, by.signer, crypto) as RunsRecord
}

export function entryRecord(by: TestHost, body: EntryBody): EntryRecord {
  const draft = { kind: 'entry', body, chain: by.chain, ...timed({}, 300 * dayMs) } as const
  return signRecord(draft, root.publicKey, by.signer, crypto) as EntryRecord
}

/** Returns the records of a set in a comparable form. */
export function contents(set: RecordSet): readonly string[] {
  return [...set.all()].map((record) => `${record.kind} ${record.hash}`).toSorted()
}

/** Returns the view of a set in a comparable form, with all members. */
export function comparableView(set: RecordSet, now: WallTime = start): MeshView {
  const { members, ...rest } = viewRecords(set, now)
  return { ...rest, members: new Map(members) }
}

export interface UnknownDraft extends Times {
  readonly kindNumber?: number
  /** Default: a record that all of the mesh holds. */
  readonly violin?: ViolinId
  readonly body?: unknown
}

/** Signs a record of a kind that this release does not know, as newer releases will. */
export function unknownRecordBytes(by: TestHost, draft: UnknownDraft = {}): Uint8Array {
  const { kindNumber = 9, violin = '', body = { colour: 'blue' } } = draft
  const { version, issuedAt, expiresAt } = timed(draft, 30 * dayMs)
  const links = linksToWire(by.chain.links)
  const author = keyBytes(by.signer.publicKey)
  const fields = [recordFormat, kindNumber, author, ascii(violin), version, issuedAt, expiresAt, links, body]
  const signed = [ascii(`violin record ${kindNumber} 1\0`), keyBytes(root.publicKey), encodeCbor(fields)]
  return encodeCbor([...fields, by.signer.sign(Buffer.concat(signed))])
}

export function unknownRecord(by: TestHost, draft: UnknownDraft = {}): UnknownRecord {
  const record = verifyRecord(unknownRecordBytes(by, draft), root.publicKey, crypto)
  if (isInvalidRecord(record)) throw new Error(record.reason)
  return record as UnknownRecord
}

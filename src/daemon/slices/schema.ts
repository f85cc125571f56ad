/**
 * Schemas for messages from slices. The daemon checks them strictly, because a slice runs next to untrusted guests and
 * the daemon has the host's keys. Statuses from other hosts have the same format.
 */
import * as z from 'zod'
import { hex256, type HostId } from '#core/base/ids.ts'
import { printable } from '#core/base/printable.ts'
import { type FileHistory, maxHistoryRuns, runIdPattern } from '#core/run/file-history.ts'
import { maxThreads } from '#core/spec/words.ts'
import { sliceCapabilities } from '#core/spec/capabilities.ts'
import {
  type DropStatus,
  type EntityStatus,
  maxWarnings,
  type SliceCounters,
  type SliceEvent,
  type SliceMethods,
  type SliceStatus,
  type SwitchStatus,
  type KeyShare,
  type TrunkStatus
} from '#slice/contract.ts'
import { kemText } from '#slice/trunk-kem.ts'

/** Maximum number of rows in a list. No VIOLIN has as many entities or vLANs. */
const maxRows = 1_024

/** Text from any source, made printable and shortened. */
export const text: z.ZodType<string> = z
  .string()
  .max(4_000)
  .transform((one) => printable(one, 2_000))
const word = z.string().max(128)
const count = z.number().min(0)
const hostId = word as unknown as z.ZodType<HostId>

const runId = z.string().regex(runIdPattern)
/** The latest time that a Date can have. */
const maxTime = 8.64e15
export const fileHistory: z.ZodType<FileHistory> = z
  .array(z.object({ run: runId, until: z.int().min(0).max(maxTime) }))
  .max(maxHistoryRuns)

export const entityStatus: z.ZodType<EntityStatus> = z.object({
  name: word,
  state: z.enum(['pending', 'booting', 'running', 'stopped', 'failed']),
  reason: text,
  claim: count,
  superseded: z.object({ claim: count, by: hostId }).nullable(),
  again: z.boolean(),
  firstProcess: z.int().positive().exactOptional(),
  run: z
    .object({ id: runId, origin: fileHistory.nullable(), keptSince: count.exactOptional() })
    .exactOptional(),
  bootMs: z.number().nullable(),
  warnings: z
    .array(text)
    .transform((all) => all.slice(0, maxWarnings))
    .exactOptional(),
  nics: z
    .array(
      z.object({
        name: word,
        lan: word,
        mac: word,
        up: z.boolean(),
        given: z.array(z.cidrv4()).max(8).exactOptional()
      })
    )
    .max(64)
})

export const switchStatus: z.ZodType<SwitchStatus> = z.object({
  lan: word,
  active: hostId.nullable(),
  standby: hostId.nullable(),
  term: count
})

/** One half of a trunk's key agreement, from a slice of this host or from another host. */
export const keyShare: z.ZodType<KeyShare> = z.strictObject({
  publicKey: z.string().regex(hex256),
  index: z.int().min(1).max(0xffff_ffff),
  candidates: z.array(z.strictObject({ ip: z.ipv4(), port: z.int().min(1).max(65_535) })).max(16),
  kem: z.string().regex(kemText).exactOptional()
})

const trunkStatus: z.ZodType<TrunkStatus> = z.object({
  peer: hostId,
  up: z.boolean(),
  rttMs: z.number().nullable(),
  jitterMs: count.nullable().exactOptional(),
  loss: count.nullable().exactOptional(),
  rate: count.nullable().exactOptional(),
  address: word.nullable(),
  relay: hostId.exactOptional(),
  path: z.enum(['direct', 'relayed', 'tunnelled']).exactOptional(),
  datagramBytes: count.exactOptional(),
  rxFrames: count,
  txFrames: count,
  rxBytes: count,
  txBytes: count,
  rejected: count
})

export const trunkStatuses: z.ZodType<readonly TrunkStatus[]> = z.array(trunkStatus).max(maxRows)

/** Dropped frames by reason. No release has as many reasons as the limit permits. */
export const dropStatuses: z.ZodType<readonly DropStatus[]> = z
  .array(z.object({ reason: word, frames: count }))
  .max(64)

/** Maximum number of vNICs in a report. A forwarder has fewer ports. */
const maxNics = 1_024

export const sliceCounters: z.ZodType<SliceCounters> = z.object({
  nics: z
    .array(
      z.object({
        entity: word,
        nic: word,
        lan: word,
        rxFrames: count,
        txFrames: count,
        rxBytes: count,
        txBytes: count,
        drops: dropStatuses
      })
    )
    .max(maxNics),
  lans: z.array(z.object({ lan: word, drops: dropStatuses })).max(maxRows),
  trunks: z.array(trunkStatus).max(maxRows),
  threadsCpuMs: z.array(z.number().nonnegative()).max(maxThreads).exactOptional()
})

const sliceStatus: z.ZodType<SliceStatus> = z.object({
  contract: count,
  ...Object.fromEntries(
    Object.values(sliceCapabilities).map(({ flag }) => [flag, z.literal(true).exactOptional()])
  ),
  pid: count,
  version: count,
  port: count,
  memoryBytes: count,
  entities: z.array(entityStatus).max(maxRows),
  switches: z.array(switchStatus).max(maxRows),
  trunks: trunkStatuses,
  drops: dropStatuses.exactOptional()
})

export const sliceEvent: z.ZodType<SliceEvent> = z.discriminatedUnion('kind', [
  z.object({ kind: z.literal('entity'), entity: entityStatus }),
  z.object({ kind: z.literal('switch'), status: switchStatus }),
  z.object({ kind: z.literal('trunk'), peer: hostId, up: z.boolean(), direct: z.boolean().exactOptional() }),
  z.object({ kind: z.literal('trunk-wanted'), peer: hostId }),
  z.object({
    kind: z.literal('tap-wanted'),
    entity: word,
    nic: word,
    mac: word,
    mtu: count,
    offload: z.boolean().exactOptional()
  })
])

/** Schemas of the answers that the daemon reads. Other methods have empty answers. */
export const sliceAnswers: { readonly [M in keyof SliceMethods]?: z.ZodType<SliceMethods[M][1]> } = {
  hello: sliceStatus,
  status: sliceStatus,
  counters: sliceCounters,
  trunkOffer: keyShare,
  handoff: z.object({ active: hostId, term: count })
}

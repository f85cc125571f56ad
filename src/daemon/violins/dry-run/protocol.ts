/**
 * The dry run asks a host what a planned change of a VIOLIN would do there, and changes nothing. A question has only the
 * parts that the change needs. The answer has the same parts, except those that the host has not finished in time.
 */
import * as z from 'zod'
import { isHostId } from '#core/admission/host-id.ts'
import { hex256, type HostId, type ViolinId } from '#core/base/ids.ts'
import type { Space } from '#core/files/needed-space.ts'
import type { KernelGaps } from '#core/run/kernel-needs.ts'
import type { RefusedValues } from '#core/run/kernel-settings/refusals.ts'
import { type MemoryLimitGap, memoryLimitGaps } from '#core/run/unlimited-memory.ts'
import { drivers } from '#core/spec/drivers.ts'
import { specLimits } from '#core/spec/limits.ts'
import { type Jetway, jetwayModes, type SpecEntity } from '#core/spec/spec.ts'
import { text } from '#slice/status.ts'
import type { Evictions, FileEntry } from '../../files/trash-forecast.ts'
import { encodeJson, type JsonProtocol, jsonProtocol, maxJsonBytes } from '../../local/wire.ts'

export interface PlannedEntity extends Pick<SpecEntity, 'name' | 'driver' | 'memoryMiB'> {
  readonly image: string
  readonly jetway: Pick<Jetway, 'mode' | 'bridge' | 'enabled' | 'toInternet'> | null
}

export interface Question {
  /** Null: the VIOLIN is new. */
  readonly violin: ViolinId | null
  /** The entities that the host would run. They replace the VIOLIN's present ones. */
  readonly entities?: readonly PlannedEntity[]
  /** The files that the host would move to its trash. Only an owner gets the true answer. */
  readonly trash?: readonly FileEntry[]
  /** A host that would become a further owner. Only an owner gets the true answer. */
  readonly owner?: HostId
  /** Only an owner gets an answer. */
  readonly space?: true
  readonly kernelGaps?: true
  readonly kernelSettings?: true
  readonly memoryLimits?: true
}

export interface Answer {
  readonly entities?: {
    readonly refused: readonly { readonly name: string; readonly reason: string }[]
    /** The entities of other VIOLINs that the host would stop to make room, each with what it loses. */
    readonly displaced: readonly { readonly name: string; readonly loss: string }[]
  }
  readonly trash?: Evictions
  /** Why the host would stop its part of the VIOLIN; null: it would not. */
  readonly owner?: { readonly refusal: string | null }
  readonly space?: Space
  readonly kernelGaps?: KernelGaps
  /** The settings that the kernel refuses to `netns` machines. */
  readonly kernelSettings?: RefusedValues
  /** Why the kernel would not limit the memory of `netns` machines; null: it would. */
  readonly memoryLimits?: { readonly gap: MemoryLimitGap | null }
}

export type Part = keyof Answer
/** The parts of the question to each host. */
export type Questions = ReadonlyMap<HostId, Pick<Question, Part>>
/** A host that has not answered has no entry. */
export type Answers = ReadonlyMap<HostId, Answer>

/** The time that a host has for each part. That of `kernelSettings` is short, because every new `netns` machine waits for it. */
export const partTimeoutsMs: Readonly<Record<Part, number>> = {
  entities: 0,
  trash: 5_000,
  owner: 3_500,
  space: 5_000,
  kernelGaps: 10_000,
  kernelSettings: 2_000,
  memoryLimits: 2_000
}

export function fitsQuestion(files: readonly FileEntry[]): boolean {
  return encodeJson(files).length <= maxJsonBytes
}

const entity = z.strictObject({
  name: text,
  driver: z.enum(drivers),
  image: text,
  memoryMiB: z.int().min(0),
  jetway: z
    .strictObject({
      mode: z.enum(jetwayModes),
      bridge: text,
      enabled: z.boolean(),
      toInternet: z.literal(true).exactOptional()
    })
    .nullable()
})
const entryName = z.string().regex(/^[^./\0][^/\0]{0,254}$/)
const file = z.strictObject({ kind: z.enum(['kept', 'shared', 'checkpoint']), entry: entryName })
const features = z.array(z.string().max(32)).max(256)

const question: z.ZodType<Question> = z.strictObject({
  violin: z.custom<ViolinId>((id) => typeof id === 'string' && hex256.test(id)).nullable(),
  entities: z.array(entity).max(specLimits.entities).exactOptional(),
  trash: z.array(file).refine(fitsQuestion).exactOptional(),
  owner: z.custom<HostId>((id) => typeof id === 'string' && isHostId(id)).exactOptional(),
  space: z.literal(true).exactOptional(),
  kernelGaps: z.literal(true).exactOptional(),
  kernelSettings: z.literal(true).exactOptional(),
  memoryLimits: z.literal(true).exactOptional()
})

const answer: z.ZodType<Answer> = z.strictObject({
  entities: z
    .strictObject({
      refused: z.array(z.strictObject({ name: text, reason: text })).max(specLimits.entities),
      displaced: z.array(z.strictObject({ name: text, loss: text })).max(specLimits.entities)
    })
    .exactOptional(),
  trash: z.strictObject({ entries: z.array(entryName), isOverBudget: z.boolean() }).exactOptional(),
  owner: z.strictObject({ refusal: text.nullable() }).exactOptional(),
  space: z
    .strictObject({ freeMiB: z.number(), acceptsKept: z.boolean(), limitMiB: z.number() })
    .exactOptional(),
  kernelGaps: z.strictObject({ netns: features, uml: features, hasBuiltKernel: z.boolean() }).exactOptional(),
  memoryLimits: z.strictObject({ gap: z.enum(memoryLimitGaps).nullable() }).exactOptional(),
  // A value becomes part of a command that the user may copy.
  kernelSettings: z.record(z.string().max(128), z.string().regex(/^[\w -]{0,256}$/)).exactOptional()
})

export const dryRunProtocol: JsonProtocol<Question, Answer> = jsonProtocol(
  'dry-run',
  question,
  answer,
  specLimits.entities * 256 + maxJsonBytes
)

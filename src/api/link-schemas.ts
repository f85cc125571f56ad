/** Schemas of the settings of a link in requests. */
import * as z from 'zod'
import type { Shape } from '#core/base/fields.ts'
import {
  cutOf,
  type LinkChange,
  linkParameters,
  type LinkSettings,
  mergeLinkSettings
} from '#core/spec/link.ts'
import {
  type ConditionChange,
  conditionNumbers,
  type ConditionNumbers,
  disciplines,
  distributions
} from '#core/spec/link/conditions.ts'
import { isTraceData, maxTraceBytes, traceNamePattern } from '#core/spec/link/trace.ts'

type NumberSchema = z.ZodExactOptional<z.ZodInt>

const numberWithin = ({ least, max }: { readonly least: number; readonly max: number }): NumberSchema =>
  z
    .int()
    .min(0)
    .max(max)
    .refine((value) => value === 0 || value >= least, `must be 0 or at least ${least}`)
    .exactOptional()

const share = z.int().min(1).max(linkParameters.loss.max)

const conditions = {
  ...(Object.fromEntries(
    Object.entries(conditionNumbers).map(([field, limits]) => [field, numberWithin(limits)])
  ) as Record<keyof ConditionNumbers, NumberSchema>),
  distribution: z.enum(distributions).exactOptional(),
  bursts: z.strictObject({ startPpm: share, endPpm: share, lossPpm: share }).nullable().exactOptional(),
  trace: z
    .strictObject({
      name: z.string().regex(traceNamePattern),
      data: z.string().max(maxTraceBytes).refine(isTraceData, 'is not an encoded trace')
    })
    .nullable()
    .exactOptional(),
  discipline: z.enum(disciplines).exactOptional(),
  ecn: z.boolean().exactOptional()
} satisfies Shape<ConditionChange>

const direction = z.strictObject(conditions).exactOptional()
const change = {
  ...conditions,
  send: direction,
  receive: direction,
  seed: numberWithin(linkParameters.seed)
} satisfies Shape<LinkChange>

export const linkChange: z.ZodType<LinkChange> = z.strictObject(change)

/** Removes the values that mean "off", so that a topology equals the record that is made of it. */
export const linkSettings: z.ZodType<LinkSettings> = z
  .strictObject({
    ...change,
    down: z.literal(true).exactOptional(),
    carrier: z.literal(false).exactOptional()
  })
  .overwrite((link) => ({ ...mergeLinkSettings({}, link), ...cutOf(link) })) as z.ZodType<LinkSettings>

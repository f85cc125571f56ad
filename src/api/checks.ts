/** The schema of checks in requests. */
import * as z from 'zod'
import type { Shape } from '#core/base/fields.ts'
import {
  type Check,
  type Condition,
  type HasNeighbour,
  type HasRoute,
  maxCheckCommand,
  maxCheckHint,
  maxCheckName,
  maxCheckPoints,
  maxChecks,
  maxDeadlineMs,
  type Reachable,
  type Resolves,
  routeProtocols,
  type Runs,
  type Unreachable
} from '#core/spec/check.ts'

const text = z.string().min(1).max(256)
const flag = z.boolean().exactOptional()

const common = {
  name: text.max(maxCheckName),
  from: text,
  points: z.number().min(0).max(maxCheckPoints).exactOptional(),
  hint: z.string().max(maxCheckHint).exactOptional(),
  deadlineMs: z.number().min(0).max(maxDeadlineMs).exactOptional()
} satisfies Shape<Omit<Check, keyof Condition>>

const probed = { ...common, to: text, ipv6: flag, tcp: z.int().min(1).max(65_535).exactOptional() }

const check = z.discriminatedUnion('kind', [
  z.strictObject({
    ...probed,
    kind: z.literal('reachable'),
    path: z.array(text).max(255).exactOptional()
  } satisfies Shape<Reachable>),
  z.strictObject({ ...probed, kind: z.literal('unreachable'), unsent: flag } satisfies Shape<Unreachable>),
  z.strictObject({
    ...common,
    kind: z.literal('route'),
    prefix: text,
    via: text.exactOptional(),
    protocol: z.enum(routeProtocols).exactOptional()
  } satisfies Shape<HasRoute>),
  z.strictObject({
    ...common,
    kind: z.enum(['bgp', 'ospf']),
    neighbour: text,
    ipv6: flag
  } satisfies Shape<HasNeighbour>),
  z.strictObject({
    ...common,
    kind: z.literal('dns'),
    query: text,
    server: text.exactOptional(),
    answer: text.exactOptional(),
    ipv6: flag
  } satisfies Shape<Resolves>),
  z.strictObject({
    ...common,
    kind: z.literal('run'),
    command: z.string().min(1).max(maxCheckCommand),
    status: z.union([z.int().min(0).max(255), z.literal('any')]).exactOptional(),
    contains: text.exactOptional(),
    matches: text.exactOptional(),
    json: z.unknown().exactOptional()
  } satisfies Shape<Runs>)
])

export const checks: z.ZodType<readonly Check[]> = z.array(check).max(maxChecks)
checks.register(z.globalRegistry, { id: 'Checks' })

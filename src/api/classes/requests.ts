/** The schemas of the requests in service.ts. */
import * as z from 'zod'
import type { Shape } from '#core/base/fields.ts'
import { type NewResult, resultKinds } from '#core/class/results.ts'
import type { CheckReport, CheckResult } from '#core/spec/check.ts'
import { storedClass, validName } from '#store/classes/class-file.ts'
import type { ClassService } from './service.ts'

/** Paths in `classes/` of a recovery file. None can lead out of the folder. */
export const classFilePath: RegExp = /^\w[\w.-]{0,99}(?:\/\w[\w.-]{0,99}){0,3}$/

const data = z.base64().transform((text) => new Uint8Array(Buffer.from(text, 'base64')))
const points = { points: z.number(), maxPoints: z.number() }

const checkResult = z.strictObject({
  name: z.string(),
  status: z.enum(['passed', 'failed', 'skipped']),
  ...points,
  hint: z.string().nullable(),
  detail: z.string(),
  attempts: z.number(),
  durationMs: z.number()
} satisfies Shape<CheckResult>)

const result = z.strictObject({
  kind: z.enum(resultKinds),
  atMs: z.int().min(0),
  version: z.int().min(0),
  report: z.strictObject({
    violin: z.string(),
    passed: z.boolean(),
    ...points,
    results: z.array(checkResult)
  } satisfies Shape<CheckReport>),
  note: z.string(),
  checks: z.string().exactOptional(),
  requestId: z.string().exactOptional()
} satisfies Shape<NewResult>)

export const classRequests: {
  readonly [M in keyof ClassService]: z.ZodType<Parameters<ClassService[M]>[0]>
} = {
  putClass: z.strictObject({
    content: storedClass,
    version: z.strictObject({ number: z.int().min(1), data }).exactOptional(),
    machines: z.strictObject({ student: validName, data }).exactOptional()
  }),
  addClassResult: z.strictObject({
    name: validName,
    student: validName,
    result,
    work: z.array(z.strictObject({ path: z.string(), data }))
  }),
  removeStudents: z.strictObject({ name: validName, students: z.array(validName) })
}

/** Describes why a request does not match its schema. */
import { type ZodError, ZodObject } from 'zod'
import type { ErrorData } from '#core/base/errors.ts'
import { unknownKey } from '#core/base/suggest.ts'
import type { Method } from './methods.ts'
import { requests } from './requests.ts'

/** A command of another release sends requests that the daemon does not know. */
export const releaseRemedy = 'use the same release of violin as the daemon'

export function invalidRequest(method: Method, { issues }: ZodError): ErrorData {
  const schema = requests[method]
  // This comes first, because a misspelt field is also missing.
  const unknown = issues.find(({ code, path }) => code === 'unrecognized_keys' && path.length === 0)
  if (unknown?.code === 'unrecognized_keys' && schema instanceof ZodObject) {
    const fields = Object.keys(schema.shape)
    const { message, remedy } = unknownKey(`${method} has no field`, unknown.keys[0] ?? '', fields)
    return { code: 'usage', message, remedy: `${remedy} (after an upgrade, ${releaseRemedy})` }
  }
  const [issue] = issues
  const field = `${method}: ${issue?.path.join('.') ?? ''}`
  if (issue?.code !== 'too_big')
    return { code: 'usage', message: `${field} ${issue?.message ?? 'is not valid'}`, remedy: releaseRemedy }
  const unit = issue.origin === 'array' ? ' entries' : issue.origin === 'string' ? ' characters' : ''
  const message = `${field} exceeds the limit of ${issue.maximum}${unit}`
  return { code: 'usage', message, remedy: 'reduce it (docs/reference/limits.md)' }
}

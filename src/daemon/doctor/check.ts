/** The result of one check of `violin doctor`. */
import type { Check } from '#api/results.ts'
import { errorData } from '#core/base/errors.ts'

export { passed } from '#core/status/problems/check.ts'

export function limited(name: string, detail: string, remedy = ''): Check {
  return { name, ok: true, limited: true, detail, remedy }
}

export function failed(name: string, detail: string, remedy: string): Check {
  return { name, ok: false, detail, remedy }
}

/** Returns the failed check for anything thrown. */
export function failedBy(name: string, error: unknown): Check {
  const { message, remedy } = errorData(error)
  return failed(name, message, remedy)
}

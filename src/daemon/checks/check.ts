/** The result of one check of `violin doctor`. */
import { errorData } from '#core/base/errors.ts'

export interface Check {
  readonly name: string
  /** False: the host does not work as it should, and `doctor` exits with 1. */
  readonly ok: boolean
  /** The host works, but without this feature, or the feature was not tried. */
  readonly limited?: true
  readonly detail: string
  /** Empty if there is nothing to do. */
  readonly remedy: string
}

export function passed(name: string, detail: string): Check {
  return { name, ok: true, detail, remedy: '' }
}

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

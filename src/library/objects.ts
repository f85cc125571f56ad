/** Reads objects of programs with the parsers of files. */
import { ViolinError } from '#core/base/errors.ts'
import { printable } from '#core/base/printable.ts'
import { pathAt } from '#topology/output/path-at.ts'

/** Values of the variables in `vars:`. */
export type Variables = Readonly<Record<string, string | number | boolean>>

export function variablesOf(variables: Variables = {}): ReadonlyMap<string, string> {
  return new Map(Object.entries(variables).map(([key, value]) => [key, String(value)]))
}

/**
 * Calls `read` with an object as the text of the file `name`. The caller never sees that text, so the place of a mistake
 * becomes a property, such as `topology.hosts.a.lan`.
 */
export async function readObject<T>(
  value: object,
  name: string,
  read: (text: string) => Promise<T> | T
): Promise<T> {
  // JSON is valid YAML.
  const text = JSON.stringify(value)
  try {
    return await read(text)
  } catch (error: unknown) {
    if (!(error instanceof ViolinError)) throw error
    const message = error.message.replace(new RegExp(`^${name}:1:(\\d+)`), (_, column: string) =>
      printable([name, ...pathAt(text, Number(column) - 1)].join('.'))
    )
    throw new ViolinError(error.code, message, error.remedy)
  }
}

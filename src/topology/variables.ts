/** Replaces `${name}` in the values of a topology file by the variables that its `vars:` declares. */
import * as z from 'zod'
import { ViolinError } from '#core/base/errors.ts'
import type { Source } from './yaml/source.ts'

/** Maximum length of a value: each place that names the variable gets a copy. */
const maxValueLength = 256

/** Schema of `vars:`, the default of each variable. */
export const variables: z.ZodType<Readonly<Record<string, string | number | boolean>>> = z.record(
  z.string(),
  z.union([z.string().max(maxValueLength), z.number(), z.boolean()])
)

/** Returns the variables that a file declares, with their defaults. */
export function declaredVariables(source: Source): Map<string, string> {
  const content = z.looseObject({ vars: variables }).safeParse(source.value())
  // The schema of the whole file rejects invalid variables with their place.
  return new Map(Object.entries(content.data?.vars ?? {}).map(([name, value]) => [name, String(value)]))
}

/**
 * Replaces `${name}` in all values of a file except those below the top-level key `except`. Returns the names that
 * occur.
 */
export function replaceReferences(
  source: Source,
  except: string,
  values: ReadonlyMap<string, string>
): Set<string> {
  const used = new Set<string>()
  source.replaceValues(except, (text) =>
    text.replaceAll(/\$\{([^{}]+)\}/g, (reference, name: string) => {
      used.add(name)
      return values.get(name) ?? reference
    })
  )
  return used
}

/**
 * Replaces the declared variables; `values` has values that replace defaults. Other `${…}` stay, because scripts and
 * environments use them too. Throws ViolinError `usage` for a given variable that is not declared.
 */
export function replaceVariables(source: Source, file: string, values: ReadonlyMap<string, string>): void {
  const defaults = declaredVariables(source)
  for (const [name, value] of values) checkGiven(file, [...defaults.keys()], name, value)
  if (defaults.size > 0) replaceReferences(source, 'vars', new Map([...defaults, ...values]))
}

/** Returns the value that turns a `name:` with one variable, such as `ex-${student}`, into `name`; empty: there is none. */
export function variablesOfName(source: Source, name: string): ReadonlyMap<string, string> {
  const { name: written } = Object(source.value()) as { readonly name?: unknown }
  const [, before = '', variable = '', after = ''] =
    /^([^$]*)\$\{([^{}]+)\}([^$]*)$/.exec(String(written)) ?? []
  const value = name.slice(before.length, name.length - after.length)
  const matches = declaredVariables(source).has(variable) && `${before}${value}${after}` === name
  return new Map(matches ? [[variable, value]] : [])
}

function checkGiven(file: string, knownNames: readonly string[], name: string, value: string): void {
  if (!knownNames.includes(name))
    throw new ViolinError(
      'usage',
      `${file} has no variable ${JSON.stringify(name)}`,
      knownNames.length === 0 ? 'declare it under `vars:`' : `choose one of ${knownNames.join(', ')}`
    )
  if (value.length > maxValueLength)
    throw new ViolinError(
      'usage',
      `the value of ${name} has ${value.length} characters; the limit is ${maxValueLength}`,
      'shorten it, or put it into a file of the topology'
    )
}

/** Makes the compiler report fields of a type that are missing from its schema or from a copy. */

/**
 * One schema for each field of T, optional ones included: `{…} satisfies Shape<T>`. A strict schema rejects other
 * fields.
 */
export type Shape<T> = { readonly [K in keyof T]-?: { readonly _zod: { readonly output: T[K] } } }

/** Every field of T; optional ones can be undefined. */
type AllFields<T> = { readonly [K in keyof T]-?: object extends Pick<T, K> ? T[K] | undefined : T[K] }

/** Builds a T from all of its fields and omits undefined ones. `given` has the fields that `fields` lacks. */
export function fromFields<T extends object, Given extends Partial<T> = object>(
  fields: AllFields<Omit<T, keyof Given>>,
  given?: Given
): T {
  return Object.fromEntries(
    Object.entries({ ...fields, ...given }).filter(([, value]) => value !== undefined)
  ) as T
}

export type DeepReadonly<T> = T extends string | Uint8Array
  ? T
  : unknown extends T
    ? T
    : { readonly [K in keyof T]: DeepReadonly<T[K]> }

/** The read-only type of the values that a schema returns. */
export type Parsed<Schema extends { readonly _zod: { readonly output: unknown } }> = DeepReadonly<
  Schema['_zod']['output']
>

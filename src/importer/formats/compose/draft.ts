/** A draft is a part of a topology file whose values know their places in the Compose file, for error messages. */
import type { Path } from '#topology/yaml/source.ts'

export type Draft<T> = Copied | Derived<Parts<T> | undefined> | Parts<T>

export type Parts<T> = T extends readonly (infer Item)[]
  ? readonly Draft<Item>[]
  : T extends object
    ? { readonly [Key in keyof T]: Draft<T[Key]> | undefined }
    : T

/** A value that the conversion computes from the place `path`. */
export class Derived<T> {
  readonly path: Path
  readonly value: T

  constructor(path: Path, value: T) {
    this.path = path
    this.value = value
  }
}

/** A value below `x-violin:`. It reaches the topology as written, and the parser of topologies checks it there. */
export class Copied {
  readonly path: Path
  readonly value: unknown

  constructor(path: Path, value: unknown) {
    this.path = path
    this.value = value
  }

  get text(): string | undefined {
    return typeof this.value === 'string' ? this.value : undefined
  }

  /** The entries of a map; other values have none. */
  get entries(): Readonly<Record<string, Copied>> {
    const entries = isCollection(this.value) && !Array.isArray(this.value) ? Object.entries(this.value) : []
    return Object.fromEntries(entries.map(([key, value]) => [key, new Copied([...this.path, key], value)]))
  }

  /** The items of a list. A single value counts as a list of one. */
  get items(): readonly Copied[] {
    if (!Array.isArray(this.value)) return this.value === null ? [] : [this]
    return this.value.map((item, index) => new Copied([...this.path, index], item))
  }
}

/** Returns a draft as plain data. */
export function contentOf(draft: unknown): unknown {
  if (draft instanceof Copied) return draft.value
  if (draft instanceof Derived) return contentOf(draft.value)
  if (Array.isArray(draft)) return draft.map(contentOf)
  if (!isCollection(draft)) return draft
  return Object.fromEntries(Object.entries(draft).map(([key, part]) => [key, contentOf(part)]))
}

/** Returns the place in the Compose file of the innermost value on `path` that has one; null: none has. */
export function originOf(draft: unknown, path: Path): Path | null {
  if (draft instanceof Copied) return [...draft.path, ...path]
  if (draft instanceof Derived) return originOf(draft.value, path) ?? draft.path
  const [step, ...rest] = path
  return step !== undefined && isCollection(draft) ? originOf(Reflect.get(draft, step), rest) : null
}

/** Omits the keywords without a value, and those with an empty list or map unless they are `meaningful`. */
export function withoutUnset<T extends object>(words: T, meaningful: readonly (keyof T)[] = []): T {
  const entries = Object.entries(words).filter(([key, draft]) => {
    const value = contentOf(draft)
    const isEmpty = typeof value === 'object' && Object.keys(value ?? {}).length === 0
    return value !== undefined && (!isEmpty || meaningful.includes(key as keyof T))
  })
  return Object.fromEntries(entries) as T
}

function isCollection(value: unknown): value is object {
  return typeof value === 'object' && value !== null
}

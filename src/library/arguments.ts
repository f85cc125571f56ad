/** Rejects the arguments that a call would ignore. JavaScript has no compiler that finds them. */
import { ViolinError } from '#core/base/errors.ts'
import { counted } from '#core/base/list-first.ts'
import { unknownKey } from '#core/base/suggest.ts'

/** The result of `typeof` for an option; `any`: the call checks its value. */
type OptionType = 'boolean' | 'number' | 'string' | 'function' | 'object' | 'any'

/** The type of every option. */
export type OptionTypes<Options> = { readonly [Name in keyof Options]-?: OptionType }

/** For each parameter its name, or the types of its options. */
type Signature = readonly (string | Readonly<Record<string, OptionType>>)[]

type SignatureOf<Args extends readonly unknown[]> = {
  readonly [Index in keyof Args]-?: string | OptionTypes<NonNullable<Args[Index]>>
}

type Call = (...args: never[]) => unknown
type MethodOf<T> = { [Name in keyof T & string]: T[Name] extends Call ? Name : never }[keyof T & string]

/** The compiler rejects a table that lacks a method, a parameter or an option of `T`. */
export type Signatures<T> = {
  readonly [Name in MethodOf<T>]: T[Name] extends Call ? SignatureOf<Parameters<T[Name]>> : never
}

/**
 * Makes the methods of an object or a prototype check their arguments first. They reject with ViolinError `usage`;
 * those in `synchronous` return no promise, and throw it.
 */
export function checkMethods<T extends object>(
  target: T,
  signatures: Signatures<NoInfer<T>>,
  synchronous: readonly string[] = []
): T {
  for (const [name, signature] of Object.entries<Signature>(signatures)) {
    const method = Reflect.get(target, name) as Call
    function call(this: unknown, ...args: unknown[]): unknown {
      checkArguments(name, args, signature)
      return Reflect.apply(method, this, args)
    }
    async function callAsync(this: unknown, ...args: unknown[]): Promise<unknown> {
      return call.apply(this, args)
    }
    Reflect.set(target, name, synchronous.includes(name) ? call : callAsync)
  }
  return target
}

/** Throws ViolinError `usage` for an extra argument, an unknown option, and an option of another type. */
export function checkArguments(name: string, args: readonly unknown[], signature: Signature): void {
  const count = args.findLastIndex((value) => value !== undefined) + 1
  const usage = `${name}(${signature.map((one) => (typeof one === 'string' ? one : '{ … }')).join(', ')})`
  if (count > signature.length)
    throw new ViolinError(
      'usage',
      `${name}() got ${counted(count, 'argument')}, but takes ${signature.length}`,
      `write ${usage}`
    )
  for (const [index, types] of signature.entries()) {
    const options = args[index]
    if (typeof types === 'string' || options === undefined) continue
    if (typeof options !== 'object' || options === null || Array.isArray(options))
      throw new ViolinError(
        'usage',
        `argument ${index + 1} of ${name}() is not an object with options`,
        `write ${usage}`
      )
    checkOptions(`${name}()`, options, types)
  }
}

/** Throws ViolinError `usage` for an unknown option, and an option of another type. */
export function checkOptions(
  owner: string,
  options: object,
  types: Readonly<Record<string, OptionType>>
): void {
  for (const [name, value] of Object.entries(options)) {
    if (!Object.hasOwn(types, name)) throw unknownKey(`${owner} has no option`, name, Object.keys(types))
    const type = types[name]
    const given = value === null ? 'null' : typeof value
    if (type !== 'any' && value !== undefined && given !== type)
      throw new ViolinError(
        'usage',
        `the option \`${name}\` of ${owner} has the type ${given}`,
        `pass a value of the type ${type}`
      )
  }
}

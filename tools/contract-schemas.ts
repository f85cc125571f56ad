/** Derives JSON Schemas of the API's answers from the types of src/api/contract.ts, with the compiler. */
import { join, resolve } from 'node:path'
import {
  API,
  type Checker,
  SignatureKind,
  SymbolFlags,
  type Type,
  TypeFlags,
  type TypeReference
} from 'typescript/sync'

type Schema = Readonly<Record<string, unknown>>

export interface Documented {
  readonly comment: string
  /** Schema of the answer, or of each row. */
  readonly answer: Schema
}

export interface Contract {
  readonly documented: ReadonlyMap<string, Documented>
  /** The named types to which answers refer. */
  readonly definitions: Readonly<Record<string, Schema>>
}

const folder = resolve(import.meta.dirname, '../src/api')
/** Types that requests also have, with exact limits. */
const ofRequests: ReadonlySet<string> = new Set(['Topology'])

/** Returns the comment and the answer of each method. Throws for a type that JSON cannot represent. */
export function readContract(): Contract {
  const compiler = new API({ cwd: folder })
  try {
    const [project] = compiler.createSnapshot({ openProjects: [join(folder, 'tsconfig.json')] }).getProjects()
    const { checker, program } = required(project, 'the project')
    const file = required(program.getSourceFile(join(folder, 'contract.ts')), 'contract.ts')
    const exported = checker.getMemberInModuleExports(
      required(checker.getSymbolAtLocation(file), 'a module'),
      'Service'
    )
    const service = checker.getDeclaredTypeOfSymbol(required(exported, 'Service'))
    const writer = new SchemaWriter(checker)
    const documented = new Map<string, Documented>()
    for (const method of checker.getPropertiesOfType(service).filter(({ name }) => name !== 'session')) {
      const [call] = checker.getSignaturesOfType(
        required(checker.getTypeOfSymbol(method), method.name),
        SignatureKind.Call
      )
      // Promise<Answer> or AsyncIterable<Row>.
      const returned = checker.getReturnTypeOfSignature(required(call, method.name)) as TypeReference
      const answer = writer.schemaOf(required(checker.getTypeArguments(returned)[0], method.name))
      documented.set(method.name, { comment: oneLine(method.getDocumentationComment(checker)), answer })
    }
    return { documented, definitions: writer.definitions }
  } finally {
    compiler.close()
  }
}

class SchemaWriter {
  readonly #checker: Checker
  readonly #named = new Map<string, { readonly type: Type; schema: Schema }>()

  constructor(checker: Checker) {
    this.#checker = checker
  }

  get definitions(): Record<string, Schema> {
    const names = [...this.#named.keys()].toSorted()
    return Object.fromEntries(names.map((name) => [name, this.#named.get(name)?.schema ?? {}]))
  }

  schemaOf(type: Type): Schema {
    if (type.getSymbol()?.name === 'Uint8Array') return { type: 'string', contentEncoding: 'base64' }
    const symbol = type.getAliasSymbol() ?? (type.isClassOrInterface() ? type.getSymbol() : undefined)
    const isNamed = symbol !== undefined && type.getAliasTypeArguments().length === 0 && !isBranded(type)
    if (!isNamed) return this.#spellOut(type)
    const { name } = symbol
    const known = this.#named.get(name)
    if (known !== undefined && known.type !== type) throw new Error(`two types of answers are named ${name}`)
    if (known === undefined && !ofRequests.has(name)) {
      const entry = { type, schema: {} }
      this.#named.set(name, entry)
      entry.schema = described(this.#spellOut(type), symbol.getDocumentationComment(this.#checker))
    }
    return { $ref: `#/components/schemas/${name}` }
  }

  #spellOut(type: Type): Schema {
    const checker = this.#checker
    if (type.isLiteralType()) return { const: type.value }
    if (type.flags & TypeFlags.Unknown) return {}
    if (type.flags & TypeFlags.Null) return { type: 'null' }
    if (type.flags & TypeFlags.Boolean) return { type: 'boolean' }
    if (type.flags & TypeFlags.Number) return { type: 'number' }
    if (type.flags & TypeFlags.String || isBranded(type)) return { type: 'string' }
    if (type.isUnionType()) return this.#union(type.getTypes())
    if (type.isTypeReference() && checker.isArrayLikeType(type)) {
      const items = checker.getTypeArguments(type).map((item) => this.schemaOf(item))
      if (checker.isArrayType(type)) return { type: 'array', items: items[0] }
      return { type: 'array', prefixItems: items, minItems: items.length, maxItems: items.length }
    }
    if (type.isObjectType() || type.isIntersectionType()) return this.#object(type)
    throw new Error(`an answer has the type ${checker.typeToString(type)}, which has no schema`)
  }

  /** Absent fields are not `required`, so `undefined` is omitted. */
  #union(members: readonly Type[]): Schema {
    const present = members.filter(({ flags }) => !(flags & TypeFlags.Undefined))
    const values = present.flatMap((one) => (one.isLiteralType() ? [one.value] : []))
    const isBoolean = values.length === 2 && values.includes(true) && values.includes(false)
    const literals = isBoolean
      ? { type: 'boolean' }
      : values.length === 1
        ? { const: values[0] }
        : { enum: values }
    const others = present.filter((one) => !one.isLiteralType())
    const nullLast = others.toSorted((a, b) => (a.flags & TypeFlags.Null) - (b.flags & TypeFlags.Null))
    const anyOf = [...(values.length > 0 ? [literals] : []), ...nullLast.map((one) => this.schemaOf(one))]
    return anyOf.length === 1 ? (anyOf[0] as Schema) : { anyOf }
  }

  #object(type: Type): Schema {
    const checker = this.#checker
    if (checker.getSignaturesOfType(type, SignatureKind.Call).length > 0)
      throw new Error(`an answer has the function ${checker.typeToString(type)}`)
    const fields = checker.getPropertiesOfType(type)
    const properties = fields.map((field) => {
      const schema = this.schemaOf(required(checker.getTypeOfSymbol(field), field.name))
      return [field.name, described(schema, field.getDocumentationComment(checker))] as const
    })
    const always = fields.filter(({ flags }) => !(flags & SymbolFlags.Optional)).map(({ name }) => name)
    const values = checker.getIndexInfosOfType(type)[0]?.valueType
    return {
      type: 'object',
      ...(always.length > 0 ? { required: always } : {}),
      ...(fields.length > 0 ? { properties: Object.fromEntries(properties) } : {}),
      ...(values === undefined || values.flags & TypeFlags.Never
        ? {}
        : { additionalProperties: this.schemaOf(values) })
    }
  }
}

/** Returns whether a type is a string with a mark for the compiler, such as an id. */
function isBranded(type: Type): boolean {
  return type.isIntersectionType() && type.getTypes().some(({ flags }) => flags & TypeFlags.String)
}

function described(schema: Schema, comment: string): Schema {
  return comment === '' ? schema : { description: oneLine(comment), ...schema }
}

function oneLine(comment: string): string {
  return comment
    .replaceAll(/\s*\n\s*/g, ' ')
    .replaceAll(/\{@link (\w+) ?\}/g, '`$1`')
    .trim()
}

function required<T>(value: T | undefined, what: string): T {
  if (value === undefined) throw new Error(`the compiler did not find ${what} in src/api`)
  return value
}

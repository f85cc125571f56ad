/** Compares answers of the API with their schemas in docs/reference/openapi.yaml. */
import { readFileSync } from 'node:fs'
import { Ajv2020 } from 'ajv/dist/2020.js'
import { parse } from 'yaml'
import type { Service } from '#api/contract.ts'
import { encodeBody, type Method, methodPath, methods } from '#api/methods.ts'

const text = readFileSync(new URL('../../docs/reference/openapi.yaml', import.meta.url), 'utf8')
// The published schemas allow the fields of later releases. An answer of this one must have no others.
const document = parse(text, (_, value: unknown) =>
  Reflect.get(Object(value), 'type') === 'object' && 'properties' in Object(value)
    ? { additionalProperties: false, ...(value as object) }
    : value
) as object
const ajv = new Ajv2020({ strict: false, validateFormats: false }).addSchema(document, 'api')

/** Describes how an answer, or a row of a stream, differs from its schema; null: it matches. */
export function findMismatch(method: Method, answer: unknown): string | null {
  const [type, key] = methods[method] === 'stream' ? ['x-ndjson', 'row'] : ['json', 'ok']
  const place = `~1${methodPath(method).slice(1)}/post/responses/200/content/application~1${type}/schema`
  const json = encodeBody({ [key]: answer })
  return ajv.validate(`api#/paths/${place}`, JSON.parse(json))
    ? null
    : `${method}: ${ajv.errorsText()}: ${json}`
}

/** Returns a service that passes each answer and each row to `onAnswer`. */
export function observed(service: Service, onAnswer: (method: Method, answer: unknown) => void): Service {
  const entries = (Object.keys(methods) as Method[]).map((method) => {
    const call = (request: never): unknown => {
      const answer = service[method](request)
      const pass = <T>(value: T): T => (onAnswer(method, value), value)
      if (answer instanceof Promise) return (answer as Promise<unknown>).then(pass)
      const rows: AsyncIterator<unknown> = answer[Symbol.asyncIterator]()
      const next = (): Promise<unknown> =>
        rows.next().then((row) => (row.done === true ? row : { value: pass(row.value) }))
      return { [Symbol.asyncIterator]: () => ({ next, return: () => rows.return?.() }) }
    }
    return [method, call] as const
  })
  return { ...service, ...Object.fromEntries(entries) }
}

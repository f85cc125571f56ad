/** Describes the HTTP API of a daemon for tools that read OpenAPI, from the schemas of requests and the types of answers. */
import { stringify } from 'yaml'
import * as z from 'zod'
import { type Method, methods, methodPath } from '#api/methods.ts'
import { requests } from '#api/requests.ts'
import { errorCodes } from '#core/base/errors.ts'
import packageFile from '../package.json' with { type: 'json' }
import { type Documented, readContract } from './contract-schemas.ts'

const description = `Requests to the daemon of a host, which listens on the socket \`api.sock\` in the folder of the host:

    curl --unix-socket /var/lib/violin/api.sock http://localhost/list --json '{}'

Every method is a POST request with a JSON body. Bytes are in base64. Later releases can add fields to
answers. A stream has one JSON document on each line: rows, then \`ok\` or \`error\`. The path \`/session\`
upgrades a connection to a console or a capture, with the frames of \`src/core/base/session.ts\`.`

/** Returns the OpenAPI document as YAML. */
export function openApi(): string {
  const { documented, definitions } = readContract()
  const schemas: Record<string, object> = { Error: errorSchema }
  const paths = (Object.keys(methods) as Method[]).map((method) => [
    methodPath(method),
    { post: operationOf(method, documented.get(method), schemas) }
  ])
  for (const [name, schema] of Object.entries(definitions)) {
    if (name in schemas) throw new Error(`a request and an answer have a schema named ${name}`)
    schemas[name] = schema
  }
  const document = {
    openapi: '3.1.0',
    info: {
      title: 'VIOLIN',
      version: packageFile.version,
      description,
      license: { name: 'MIT', identifier: 'MIT' }
    },
    servers: [{ url: 'http://localhost', description: 'The socket api.sock' }],
    security: [],
    paths: Object.fromEntries(paths) as object,
    components: { schemas, responses: { Failed: failed } }
  }
  const text = stringify(document, { lineWidth: 110, blockQuote: 'literal', aliasDuplicateObjects: false })
  return text.replaceAll('#/$defs/', '#/components/schemas/')
}

const errorSchema = {
  type: 'object',
  required: ['error'],
  properties: {
    error: {
      type: 'object',
      required: ['code', 'message', 'remedy'],
      properties: {
        code: { enum: Object.keys(errorCodes) },
        message: { type: 'string', description: 'What failed, where, and why' },
        remedy: { type: 'string', description: 'What to do about it' }
      }
    }
  }
}
const failed = {
  description: 'The request is not valid (400), or the daemon refused it (409)',
  content: { 'application/json': { schema: { $ref: '#/components/schemas/Error' } } }
}

/** Describes a method. Adds the schemas that it shares with others to `shared`. */
function operationOf(
  method: Method,
  documented: Documented | undefined,
  shared: Record<string, object>
): object {
  const stream = methods[method] === 'stream'
  if (documented === undefined) throw new Error(`src/api/contract.ts has no method ${method}`)
  const { $schema: _, $defs = {}, ...schema } = z.toJSONSchema(requests[method], { io: 'input' })
  for (const [name, { id: __, ...definition }] of Object.entries($defs)) shared[name] = definition
  const { comment, answer } = documented
  const line = {
    anyOf: [
      { type: 'object', required: ['row'], properties: { row: answer } },
      { type: 'object', required: ['ok'], properties: { ok: { type: 'object' } } },
      { $ref: '#/components/schemas/Error' }
    ]
  }
  const content = stream
    ? { 'application/x-ndjson': { schema: line } }
    : { 'application/json': { schema: { type: 'object', required: ['ok'], properties: { ok: answer } } } }
  return {
    operationId: method,
    summary: /^.*?[.:](?= |$)/.exec(comment)?.[0].slice(0, -1),
    description: comment,
    requestBody: { required: true, content: { 'application/json': { schema } } },
    responses: {
      200: { description: stream ? 'One document on each line' : 'The answer', content },
      '4XX': { $ref: '#/components/responses/Failed' }
    }
  }
}

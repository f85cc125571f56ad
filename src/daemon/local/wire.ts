/** Sends small requests between daemons as JSON, and checks them by a schema. */
import type * as z from 'zod'
import { ViolinError } from '#core/base/errors.ts'
import type { HostId } from '#core/base/ids.ts'
import { parseJson } from '#core/base/json.ts'
import type { Mesh } from '#mesh/contract.ts'
import type { Protocol } from '#mesh/protocols.ts'

/** Longest request or answer, bytes. */
export const maxJsonBytes: number = 256 * 1024

/** Schemas of a module's requests to other hosts and of their answers, by protocol. Null: the answer is not JSON. */
export type JsonMessages = Readonly<
  Record<string, { readonly question: z.ZodType; readonly answer: z.ZodType | null }>
>

const encoder = new TextEncoder()
const decoder = new TextDecoder('utf-8', { fatal: true })

export function encodeJson(value: unknown): Uint8Array {
  return encoder.encode(JSON.stringify(value))
}

/** Parses stored or received JSON; null: it is invalid. */
export function parseJsonBytes(bytes: Uint8Array): unknown {
  try {
    return parseJson(decoder.decode(bytes))
  } catch {
    return null
  }
}

/**
 * Parses and checks a message, without the fields that only a newer release knows; throws ViolinError `refused` with the
 * name of the sender.
 */
export function decodeJson<T>(bytes: Uint8Array, schema: z.ZodType<T>, from: HostId): T {
  const message = parseJsonBytes(bytes)
  const strict = schema.safeParse(message)
  const parsed = strict.success || !removeUnknown(message, strict.error) ? strict : schema.safeParse(message)
  if (parsed.success) return parsed.data
  throw new ViolinError(
    'refused',
    `${from} sent an invalid message`,
    'run the same release of violin on both hosts'
  )
}

/** Deletes unknown fields from a message; returns whether the message had no other errors. */
function removeUnknown(message: unknown, { issues }: z.ZodError): boolean {
  return issues.every((issue) => {
    if (issue.code !== 'unrecognized_keys') return false
    const parent = issue.path.reduce((value, key) => Reflect.get(value as object, key) as unknown, message)
    return issue.keys.every((key) => Reflect.deleteProperty(parent as object, key))
  })
}

/** Sends a request to a connected member. Throws ViolinError. */
export async function requestJson<T>(
  mesh: Mesh,
  peer: HostId,
  protocol: Protocol,
  question: unknown,
  schema: z.ZodType<T>,
  signal: AbortSignal
): Promise<T> {
  return decodeJson(await mesh.request(peer, protocol, encodeJson(question), signal), schema, peer)
}

/** Answers requests of members. */
export function serveJson<Q>(
  mesh: Mesh,
  protocol: Protocol,
  schema: z.ZodType<Q>,
  respond: (question: Q, from: HostId, signal: AbortSignal) => Promise<unknown>
): void {
  mesh.serve(protocol, { maxRequestBytes: maxJsonBytes }, async (body, from, signal) =>
    encodeJson(await respond(decodeJson(body, schema, from), from, signal))
  )
}

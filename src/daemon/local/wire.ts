/** Sends small requests between daemons as JSON, and checks them by a schema. */
import type * as z from 'zod'
import { ViolinError } from '#core/base/errors.ts'
import type { DeepReadonly } from '#core/base/fields.ts'
import type { HostId } from '#core/base/ids.ts'
import type { Mesh } from '#mesh/contract.ts'
import type { Protocol } from '#mesh/protocols.ts'
import { encodeJson, parseJsonBytes } from '#store/codecs.ts'

/** Longest request, bytes. */
export const maxJsonBytes: number = 256 * 1024

/** A request between daemons and its answer. */
export interface JsonProtocol<Question, Answer> {
  readonly question: z.ZodType<Question>
  readonly answer: z.ZodType<Answer>
  /** Sends a request to a connected member. Throws ViolinError. */
  ask(mesh: Mesh, peer: HostId, question: Question, signal: AbortSignal): Promise<Answer>
  serve(mesh: Mesh, respond: (question: Question, from: HostId, signal: AbortSignal) => Promise<Answer>): void
}

/** All that are declared, so that the fuzzer misses none. */
export const jsonProtocols: Map<Protocol, JsonProtocol<unknown, unknown>> = new Map()

export { encodeJson, parseJsonBytes }

/**
 * Parses and checks a message, without the fields that only a newer release knows; throws ViolinError `refused` with the
 * name of the sender.
 */
export function decodeJson<T>(bytes: Uint8Array, schema: z.ZodType<T>, sender: () => string): T {
  const message = parseJsonBytes(bytes)
  const strict = schema.safeParse(message)
  const parsed = strict.success || !removeUnknown(message, strict.error) ? strict : schema.safeParse(message)
  if (parsed.success) return parsed.data
  throw new ViolinError(
    'refused',
    `${sender()} sent an invalid message`,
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

export function jsonProtocol<Q, A>(
  name: Protocol,
  question: z.ZodType<Q>,
  answer: z.ZodType<A>,
  maxRequestBytes: number = maxJsonBytes
): JsonProtocol<DeepReadonly<Q>, DeepReadonly<A>> {
  const protocol: JsonProtocol<unknown, unknown> = {
    question,
    answer,
    ask: async (mesh, peer, sent, signal) =>
      decodeJson(await mesh.request(peer, name, encodeJson(sent), signal), answer, () => mesh.nameOf(peer)),
    serve: (mesh, respond) =>
      mesh.serve(name, { maxRequestBytes }, async (body, from, signal) =>
        encodeJson(
          await respond(
            decodeJson(body, question, () => mesh.nameOf(from)),
            from,
            signal
          )
        )
      )
  }
  jsonProtocols.set(name, protocol)
  return protocol as JsonProtocol<DeepReadonly<Q>, DeepReadonly<A>>
}

/**
 * Adds host names to `unknown-violin` errors. If this host does not know a VIOLIN but finds it through its owner's
 * pointers, the error names the hosts on which the command can run.
 */
import { ViolinError } from '#core/base/errors.ts'
import type { Service } from '#api/contract.ts'
import type { Show } from '#api/results.ts'
import { methods } from '#api/methods.ts'

/** Wraps a service; `findInMesh` finds a VIOLIN anywhere in the mesh, or returns null. */
export function withRedirectErrors(
  service: Service,
  findInMesh: (name: string) => Promise<Show | null>
): Service {
  const entries = Object.entries(service).map(([method, call]: [string, Call]) => {
    // `show` searches the mesh itself, unless it is limited to this host.
    if (method === 'show')
      return [
        method,
        (request: { here?: boolean }) =>
          request.here === true ? callWithRedirect(call, request, findInMesh) : call(request)
      ] as const
    const isStream = method !== 'session' && methods[method as keyof typeof methods] === 'stream'
    const wrapped: Call = isStream
      ? (request) =>
          streamWithRedirect(call as (request: unknown) => AsyncIterable<unknown>, request, findInMesh)
      : (request, signal) => callWithRedirect((one) => call(one, signal), request, findInMesh)
    return [method, wrapped] as const
  })
  return Object.fromEntries(entries) as unknown as Service
}

type Call = (request: unknown, signal?: AbortSignal) => unknown
type Look = (name: string) => Promise<Show | null>

async function callWithRedirect(call: Call, request: unknown, findInMesh: Look): Promise<unknown> {
  try {
    return await call(request)
  } catch (error: unknown) {
    throw await addHosts(error, request, findInMesh)
  }
}

/** This is not a generator, because a generator that waits inside `next` cannot be ended from outside. */
function streamWithRedirect(
  call: (request: unknown) => AsyncIterable<unknown>,
  request: unknown,
  findInMesh: Look
): AsyncIterableIterator<unknown> {
  const rethrow = async (error: unknown): Promise<never> => {
    throw await addHosts(error, request, findInMesh)
  }
  let rows: AsyncIterator<unknown> | null = null
  // Call the method at the first read, so that its errors always appear there.
  const start = (): AsyncIterator<unknown> => (rows ??= call(request)[Symbol.asyncIterator]())
  return {
    [Symbol.asyncIterator]() {
      return this
    },
    next: () =>
      Promise.resolve()
        .then(() => start().next())
        .catch(rethrow),
    return: async () => {
      const value: unknown = undefined
      return (await rows?.return?.()) ?? { done: true, value }
    }
  }
}

async function addHosts(error: unknown, request: unknown, findInMesh: Look): Promise<unknown> {
  if (!(error instanceof ViolinError) || error.code !== 'unknown-violin') return error
  const name = violinNameIn(request)
  const violin = name === null ? null : await findInMesh(name).catch(() => null)
  if (violin === null) return error
  return new ViolinError(
    'unknown-violin',
    `${name} does not run on this host`,
    `run the command on ${(violin.hosts ?? []).join(', ')} (its owner: ${violin.owner})`
  )
}

/** Returns the name of the VIOLIN in a request. */
function violinNameIn(request: unknown): string | null {
  const fields = request as { readonly name?: unknown; readonly violin?: unknown; readonly owner?: unknown }
  const named = [fields.violin, fields.name, fields.owner].find((value) => typeof value === 'string')
  return (named as string | undefined) ?? null
}

/** Requests of a page to its server, with the key of this window. */
import type { EditAnswers, EditRequest, SocketRequest } from '#api/pages/dashboard.ts'
import type { Service } from '#api/contract.ts'
import type { Progress } from '#api/results.ts'

type Request<M extends keyof Service> = Parameters<Service[M]>[0]
type Unary =
  | 'about'
  | 'problems'
  | 'hosts'
  | 'list'
  | 'stats'
  | 'link'
  | 'heal'
  | 'power'
  | 'migrate'
  | MeshMethod
type MeshMethod = 'connections' | 'invite' | 'invites' | 'revoke' | 'networks' | 'network'
type Streamed = 'watch' | 'events' | 'move'
type Row<M extends Streamed> = ReturnType<Service[M]> extends AsyncIterable<infer R> ? R : never

interface Envelope {
  readonly ok?: unknown
  readonly row?: unknown
  readonly error?: { readonly message: string; readonly remedy?: string }
}

const storedKey = 'violin-key'

/** The window has no valid key. */
export class NoAccessError extends Error {
  override message = 'this window has no access; open an address that violin ui printed'
}

export class NoAnswerError extends Error {
  override readonly message = 'violin ui does not answer; start it again, and open its new address'
}

/** Removes the secret from the address, so that it is neither displayed nor copied. Empty: the address has none. */
function takeSecret(): string {
  const secret = location.hash.slice(1)
  if (secret !== '') history.replaceState(null, '', '/')
  return secret
}

/** Uses the token of a class's link as the key of this window. */
export function openLink(): void {
  const token = takeSecret()
  if (token !== '') sessionStorage.setItem(storedKey, token)
}

/** Exchanges the code in the address for a key, which lasts as long as the window. */
export async function openWindow(): Promise<void> {
  const code = takeSecret()
  if (code === '') return
  const response = await fetch('/key', { method: 'POST', body: code })
  const { key } = (await response.json()) as { readonly key?: string }
  if (key !== undefined) sessionStorage.setItem(storedKey, key)
}

export async function ask<M extends Unary | 'trace'>(
  method: M,
  request: Request<M>,
  signal?: AbortSignal
): Promise<Awaited<ReturnType<Service[M]>>> {
  return (await answerOf(`api/${method}`, request, signal)) as Awaited<ReturnType<Service[M]>>
}

export function follow<M extends Streamed>(
  method: M,
  request: Request<M>,
  signal?: AbortSignal
): AsyncGenerator<Row<M>, void, void> {
  return rowsOf(`api/${method}`, request, signal)
}

export async function askEditor<A extends keyof EditAnswers>(
  action: A,
  request: EditRequest
): Promise<EditAnswers[A]> {
  return (await answerOf(`topology/${action}`, request)) as EditAnswers[A]
}

export function applyTopology(request: EditRequest): AsyncIterable<Progress> {
  return rowsOf('topology/apply', request)
}

export async function answerOf(path: string, request: unknown, signal?: AbortSignal): Promise<unknown> {
  const response = await post(path, request, signal)
  return unwrap((await response.json()) as Envelope).ok
}

async function* rowsOf<R>(
  path: string,
  request: unknown,
  signal?: AbortSignal
): AsyncGenerator<R, void, void> {
  const response = await post(path, request, signal)
  const decoder = new TextDecoder()
  const reader = (response.body as ReadableStream<Uint8Array>).getReader()
  let rest = ''
  for (;;) {
    const { done, value } = await reader.read().catch(() => ({ done: true, value: undefined }))
    if (done) throw new Error('the connection to the daemon has ended')
    const lines = (rest + decoder.decode(value, { stream: true })).split('\n')
    rest = lines.pop() ?? ''
    for (const line of lines) {
      const { row } = unwrap(JSON.parse(line) as Envelope)
      if (row === undefined) return
      yield row as R
    }
  }
}

type WithoutKey<T> = T extends unknown ? Omit<T, 'key'> : never

export function openSocket(request: WithoutKey<SocketRequest>): WebSocket {
  const socket = new WebSocket(`${location.origin.replace('http', 'ws')}/`)
  socket.binaryType = 'arraybuffer'
  const key = sessionStorage.getItem(storedKey) ?? ''
  socket.addEventListener('open', () => socket.send(JSON.stringify({ ...request, key })), { once: true })
  return socket
}

async function post(path: string, request: unknown, signal?: AbortSignal): Promise<Response> {
  const response = await fetch(`/${path}`, {
    method: 'POST',
    headers: { authorization: `Bearer ${sessionStorage.getItem(storedKey) ?? ''}` },
    body: JSON.stringify(request),
    ...(signal === undefined ? {} : { signal })
  }).catch((error: unknown) => {
    if (signal?.aborted === true) throw error
    throw new NoAnswerError()
  })
  if (response.status === 401) throw new NoAccessError()
  return response
}

function unwrap(envelope: Envelope): Envelope {
  const { error } = envelope
  if (error === undefined) return envelope
  throw new Error(error.remedy === undefined ? error.message : `${error.message}; ${error.remedy}`)
}

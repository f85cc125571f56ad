/** Client of the daemon's local API: implements {@link Service} over its socket. */
import { request as httpRequest, type IncomingMessage } from 'node:http'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import type { Duplex } from 'node:stream'
import { text } from 'node:stream/consumers'
import { ViolinError, errorFrom, type ErrorData } from '#core/base/errors.ts'
import {
  encodeSessionFrame,
  maxSessionPayload,
  sessionFrameType,
  type ClientSessionRequest
} from '#core/base/session.ts'
import { isOlderRelease } from '#core/spec/releases.ts'
import type { Topology } from '#core/spec/spec.ts'
import type { Service } from './contract.ts'
import type { About, Progress } from './results.ts'
import { cancellable } from './cancellable.ts'
import {
  type Method,
  encodeBody,
  bodyLimitOf,
  methods,
  methodPath,
  sessionUpgrade,
  tooLarge
} from './methods.ts'
import { type ResponseTimeouts, defaultTimeouts, watchResponse } from './response-timeouts.ts'

interface Envelope {
  readonly ok?: unknown
  readonly row?: unknown
  readonly error?: ErrorData
}

/**
 * Opens a new connection for each call, because a reused connection may lead to a daemon that has stopped. Without the
 * empty name for TLS, Node compiles its large pattern of IPv6 addresses in each command.
 */
const ownConnection = { agent: false, servername: '' } as const

/** What errors tell the user to do about a daemon. */
export interface DaemonRemedies {
  /** The remedy if none runs. */
  readonly start: string
  /** The command that restarts it. */
  readonly restart: string
}

/** Remedies for a daemon that the user starts, not a service manager. */
export const ownDaemonRemedies: DaemonRemedies = {
  start: 'start it with `violin daemon --detach`',
  restart: 'violin daemon --stop && violin daemon --detach'
}

/** The socket of a daemon, and how long to wait for it. */
interface Daemon {
  readonly path: string
  readonly patience: ResponseTimeouts
  readonly remedies: () => DaemonRemedies
  /** Called once for each request that the daemon leaves unanswered. */
  readonly onSilent: (text: string) => void
  /** Whether the daemon has named a release that works with this one. */
  isRecent: boolean
}

/** Changes the topology of a `plan` or an `apply` before it is sent. */
export type AdaptTopology = (topology: Topology) => Promise<Topology>

/**
 * Returns a client of the daemon that serves `path`. Its methods throw `not-running` if no daemon runs or answers, and
 * `refused` if its release is too old.
 * `onSilent` is called when an answer is late, before the method throws.
 */
export function connectApi(
  path: string,
  onSilent: (text: string) => void = () => undefined,
  patience: ResponseTimeouts = defaultTimeouts,
  remedies: () => DaemonRemedies = () => ownDaemonRemedies,
  adapt: AdaptTopology = (topology) => Promise.resolve(topology)
): Service {
  const daemon = { path, onSilent, patience, remedies, isRecent: false }
  const call = (method: Method) =>
    methods[method] === 'stream'
      ? (request: unknown) => stream(daemon, method, request)
      : (request: unknown, signal?: AbortSignal) => unary(daemon, method, request, signal)
  const entries = (Object.keys(methods) as Method[]).map((method) => [method, call(method)] as const)
  const plain = Object.fromEntries(entries) as unknown as Omit<Service, 'session'>
  const upload = async (topology: Topology): Promise<Topology> => {
    const { chooseFolderForms } = await import('./folder-forms.ts')
    const { uploadFiles } = await import('./file-upload.ts')
    return uploadFiles(plain, await chooseFolderForms(plain, await adapt(topology)))
  }
  return {
    ...plain,
    about: async (request) => checkRelease(daemon, await plain.about(request)),
    plan: async (request) => plain.plan({ ...request, topology: await upload(request.topology) }),
    apply: (request) =>
      cancellable(async function* ({ signal }) {
        const topology = await upload(request.topology)
        yield* rowsOf(daemon, 'apply', { ...request, topology }, signal) as AsyncIterable<Progress>
      }),
    session: (request) => assertRecent(daemon).then(() => openSession(daemon, request))
  }
}

/** Returns the daemon's answer. Throws ViolinError `refused` if its release is too old. */
function checkRelease(daemon: Daemon, about: About): About {
  daemon.isRecent = !isOlderRelease(about.version)
  if (daemon.isRecent) return about
  throw new ViolinError(
    'refused',
    `the daemon runs release ${about.version}, which is too old for this command`,
    `restart it with \`${daemon.remedies().restart}\`; if VIOLINs run here, follow docs/guides/upgrade.md first`
  )
}

/** Runs before the first request, because an older daemon would carry out the part of it that it understands. */
async function assertRecent(daemon: Daemon, signal?: AbortSignal): Promise<void> {
  if (!daemon.isRecent) checkRelease(daemon, (await unary(daemon, 'about', {}, signal)) as About)
}

async function unary(
  daemon: Daemon,
  method: Method,
  request: unknown,
  signal?: AbortSignal
): Promise<unknown> {
  const response = await post(daemon, method, request, signal)
  const answer = await text(response).catch((error: unknown) => {
    throw connectionLost(daemon, error)
  })
  const { ok } = unwrap(parse(answer))
  // Only a topology contains bytes, which its schema decodes.
  return method === 'topology' ? (await import('./requests.ts')).topology.parse(ok) : ok
}

function stream(daemon: Daemon, method: Method, request: unknown): AsyncIterableIterator<unknown> {
  return cancellable(({ signal }) => rowsOf(daemon, method, request, signal))
}

async function* rowsOf(
  daemon: Daemon,
  method: Method,
  request: unknown,
  signal: AbortSignal
): AsyncGenerator<unknown, void, void> {
  const response = await post(daemon, method, request)
  try {
    for await (const line of createInterface({ input: response, crlfDelay: Infinity, signal })) {
      const envelope = unwrap(parse(line))
      if (envelope.row === undefined) return
      yield envelope.row
    }
    if (!signal.aborted) throw connectionLost(daemon, null)
  } catch (error: unknown) {
    if (signal.aborted) return
    throw error instanceof ViolinError ? error : connectionLost(daemon, error)
  } finally {
    response.destroy()
  }
}

function connectionLost({ remedies }: Daemon, cause: unknown): ViolinError {
  return new ViolinError(
    'not-running',
    'the daemon stopped before it answered',
    `check its log, then restart it with \`${remedies().restart}\``,
    { cause }
  )
}

async function post(
  daemon: Daemon,
  method: Method,
  request: unknown,
  signal?: AbortSignal
): Promise<IncomingMessage> {
  if (method !== 'about') await assertRecent(daemon, signal)
  return new Promise((resolve, reject) => {
    const { path } = daemon
    const body = encodeBody(request)
    if (Buffer.byteLength(body) > bodyLimitOf(method)) throw errorFrom(tooLarge())
    const headers = { 'content-type': 'application/json', 'content-length': Buffer.byteLength(body) }
    const outgoing = httpRequest(
      { ...ownConnection, socketPath: path, path: methodPath(method), method: 'POST', headers, signal },
      resolve
    )
    outgoing.once('error', (error) => reject(signal?.aborted === true ? error : unreachable(daemon, error)))
    watchResponse(path, outgoing, daemon.patience, daemon.onSilent, () => daemon.remedies().restart)
    outgoing.end(body)
  })
}

function openSession(daemon: Daemon, request: ClientSessionRequest): Promise<Duplex> {
  const opening = new TextEncoder().encode(JSON.stringify(request))
  if (opening.length > maxSessionPayload) {
    const what = `the command has ${opening.length} bytes; the limit is ${maxSessionPayload}`
    return Promise.reject(
      new ViolinError('too-large', what, 'put it into a script and copy that with `violin cp`')
    )
  }
  return new Promise((resolve, reject) => {
    const headers = { connection: 'Upgrade', upgrade: sessionUpgrade }
    const { path } = daemon
    const outgoing = httpRequest({ ...ownConnection, socketPath: path, path: '/session', headers })
    outgoing.once('error', (error) => reject(unreachable(daemon, error)))
    outgoing.once('response', () =>
      reject(
        new ViolinError(
          'refused',
          'the daemon did not open a session',
          'use the same release of violin as the daemon'
        )
      )
    )
    outgoing.once('upgrade', (_response: IncomingMessage, socket: Duplex, head: Buffer) => {
      if (head.length > 0) socket.unshift(head)
      socket.write(encodeSessionFrame(sessionFrameType.open, opening))
      resolve(socket)
    })
    watchResponse(path, outgoing, daemon.patience, daemon.onSilent, () => daemon.remedies().restart)
    outgoing.end()
  })
}

/** Returns whether the error of a connection means that no daemon runs. */
export function isAbsence(error: unknown): boolean {
  return error instanceof Error && ['ENOENT', 'ECONNREFUSED'].includes(Reflect.get(error, 'code') as string)
}

function unreachable({ path, remedies }: Daemon, error: NodeJS.ErrnoException): ViolinError {
  if (error instanceof ViolinError) return error
  if (error.code === 'EACCES') {
    return new ViolinError(
      'needs-root',
      `${path} belongs to another user`,
      'run as that user, or use --dir',
      { cause: error }
    )
  }
  if (isAbsence(error)) {
    return new ViolinError('not-running', `no daemon is running (${path})`, remedies().start, {
      cause: error
    })
  }
  return new ViolinError(
    'not-running',
    `the daemon does not answer: ${error.message}`,
    `check its log, then restart it with \`${remedies().restart}\``,
    { cause: error }
  )
}

function parse(line: string): Envelope {
  try {
    return JSON.parse(line) as Envelope
  } catch (error: unknown) {
    throw new ViolinError('internal', 'the daemon sent an invalid answer', 'check its log', {
      cause: error
    })
  }
}

function unwrap(envelope: Envelope): Envelope {
  if (envelope.error !== undefined) throw errorFrom(envelope.error)
  return envelope
}

/** Returns whether the daemon of a folder answers, whatever its release. */
export function isServing(dir: string): Promise<boolean> {
  return connectApi(join(dir, 'api.sock'))
    .about({})
    .then(
      () => true,
      (error: unknown) => error instanceof ViolinError && error.code === 'refused'
    )
}

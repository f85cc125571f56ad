/** Serves a class on loopback, over a daemon in memory whose consoles echo. */
import { hash } from 'node:crypto'
import { once } from 'node:events'
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises'
import type { IncomingMessage } from 'node:http'
import { request as httpsRequest } from 'node:https'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type Duplex, duplexPair } from 'node:stream'
import { text } from 'node:stream/consumers'
import { WebSocket } from 'ws'
import type { Show } from '#api/results.ts'
import { classFolder, writeClass } from '#store/classes/class-file.ts'
import { selfSignedCertificate } from '#web/class/certificate.ts'
import { LinkFiles } from '#class/link-files.ts'
import { type ClassServerOptions, serveClass } from '#web/class/start.ts'
import { encodeSessionFrame, SessionDecoder, sessionFrameType } from '#core/base/session.ts'
import type { Class, Student } from '#core/class/class.ts'
import type { CheckResult } from '#core/spec/check.ts'
import type { Trace } from '#core/trace/result.ts'
import { interfaceBlock } from '#frame/pcapng.ts'
import { answeredTrace } from '../../core/trace/traces.ts'
import { blockOf, frameWith } from '../../packet/frames.ts'
import { scriptedDaemon, showOf } from '../../slow/dashboard/network.ts'
import { type Exercise, memoryCoursework, memoryManagement } from './coursework.ts'

export function classOf(names: readonly string[]): Class {
  const students = names.map((name): Student => {
    const id = name
      .toLowerCase()
      .replaceAll(/[^a-z\d]+/g, '-')
      .replaceAll(/^-|-$/g, '')
    return { id, name, key: `${id}@example.edu`, host: null, copy: `ospf-${id}`, violin: `id-ospf-${id}` }
  })
  return {
    format: 1,
    name: 'ospf',
    exercise: { file: '/secret/ospf.yaml', variables: {} },
    delimiter: ',',
    students
  }
}

/** Fields that replace those of the named machines. */
type EntityChanges = Readonly<Record<string, Partial<Show['entities'][number]>>>

/** Every text of a copy that is about the mesh contains `secret`. */
function copyOf({ copy }: Student, changes: EntityChanges): Show {
  const host = 'secret-host'
  const lans = ['left', 'west', 'east', 'north', 'right']
  const show = showOf(
    copy,
    [host],
    lans.map((name, place) => ({ name, subnet: `10.0.${place}.0/24`, active: host, standby: host })),
    [
      { name: 'pc1', host, on: { left: '10.0.0.2' }, reason: 'secret reason' },
      { name: 'r1', host, on: { left: '10.0.0.1', west: '10.0.1.1', north: '10.0.3.1' } },
      { name: 'r2', host, on: { west: '10.0.1.2', east: '10.0.2.1' } },
      { name: 'r3', host, on: { east: '10.0.2.2', north: '10.0.3.2', right: '10.0.4.1' } },
      { name: 'web', host, on: { right: '10.0.4.2' } },
      { name: 'secret-laptop', host, on: { right: '10.0.4.3' } },
      { name: 'secret-guest', host, on: { right: '10.0.4.4' } }
    ]
  )
  const foreign: Record<string, object> = { 'secret-laptop': { driver: 'tap' }, 'secret-guest': { by: host } }
  const entities = show.entities.map((one) => ({
    ...one,
    image: 'secret',
    warnings: ['secret'],
    ...foreign[one.name],
    ...changes[one.name]
  }))
  const mesh = {
    owner: 'secret',
    ownerKey: 'secret',
    stale: [host],
    warnings: ['secret'],
    addedLater: 'secret'
  }
  return { ...show, ...mesh, entities, offers: [{ lan: 'right', to: host }] }
}

/** Its hosts and its last machine are not the student's. */
export const secretTrace = JSON.parse(
  JSON.stringify(answeredTrace)
    .replaceAll(/"p\d"/g, '"secret-relay"')
    .replaceAll('"entity":"b"', '"entity":"secret-laptop"')
) as Trace

const checks = [
  ['r1 has r2 as a neighbour', 1, 'r1 has no OSPF neighbour', 'Enable OSPF on eth1.'],
  ['r1 has a route to web', 2, 'r1 has no route to 10.0.4.0/24', 'Announce 10.0.4.0/24 on r3.'],
  ['pc1 reaches web over r2', 5, 'the path is r1, r3', 'Raise the cost of the link from r1 to r3.'],
  ['web cannot reach pc1', 2, 'counts only after the other checks pass', 'Filter on r3.']
] as const

/** Returns the results of a copy that passes its first checks. */
export function resultsOf(passed: number): CheckResult[] {
  return checks.map(([name, maxPoints, detail, hint], place) => ({
    name,
    maxPoints,
    attempts: 1,
    durationMs: 1,
    ...(place < passed
      ? { status: 'passed', points: maxPoints, hint: null, detail: 'it answered' }
      : { status: place === 3 && passed < 3 ? 'skipped' : 'failed', points: 0, hint, detail })
  }))
}

export interface Answer {
  readonly status: number
  readonly text: string
}

export interface Room extends Exercise {
  readonly dir: string
  readonly content: Class
  readonly links: LinkFiles
  /** Every call of the daemon and every run of checks, as `METHOD VIOLIN`. */
  readonly calls: string[]
  /** The daemon's ends of all consoles and captures. */
  readonly sessions: readonly Duplex[]
  nowMs: number
  origin: string
  trace: () => Promise<Trace>
  /** Returns the token of a student's link; null: the teacher's. */
  tokenOf(id: string | null): Promise<string>
  /** Stores a teacher's link as release 0.6.0 did, and returns its token. */
  formerTeacherToken(): Promise<string>
  /** Calls `whileDown` before the server returns on its port. */
  restart(whileDown?: () => Promise<void>): Promise<void>
  send(
    path: string,
    token: string,
    body?: unknown,
    options?: { method?: string; origin?: string }
  ): Promise<Answer>
  /** Sends the first message of a socket. */
  open(request: object): Promise<TestSocket>
}

export async function openRoom(
  stack: AsyncDisposableStack,
  names: readonly string[],
  changes: EntityChanges = {}
): Promise<Room> {
  const dir = await mkdtemp(join(tmpdir(), 'violin-classroom-'))
  stack.defer(() => rm(dir, { recursive: true, force: true }))
  const enrolled = classOf(names)
  const content = { ...enrolled, students: enrolled.students.map((one) => ({ ...one, version: 1 })) }
  await writeClass(dir, content)
  const certificate = await selfSignedCertificate(dir, '127.0.0.1', Date.now())
  const calls: string[] = []
  const sessions: Duplex[] = []
  const options: ClassServerOptions = {
    dir,
    name: content.name,
    certificate,
    listen: { host: '127.0.0.1', port: 0 },
    service: recordedDaemon(
      content.students.map((one) => copyOf(one, changes)),
      calls,
      sessions,
      () => room.trace()
    ),
    coursework: memoryCoursework(() => room, calls),
    management: memoryManagement(calls),
    now: () => room.nowMs
  }
  let server = await serveClass(options)
  stack.defer(() => server[Symbol.asyncDispose]())
  const room: Room = {
    dir,
    content,
    calls,
    sessions,
    nowMs: Date.now(),
    origin: `https://127.0.0.1:${server.port}`,
    links: new LinkFiles(classFolder(dir, content.name)),
    check: async () => resultsOf(2),
    task: '',
    trace: async () => secretTrace,
    tokenOf: async (id) => {
      return (await room.links.issue([id], room.nowMs)).links[0]?.token ?? ''
    },
    formerTeacherToken: () => storeFormerLink(classFolder(dir, content.name), room.nowMs),
    restart: async (whileDown) => {
      await server[Symbol.asyncDispose]()
      await whileDown?.()
      server = await serveClass({ ...options, listen: { ...options.listen, port: server.port } })
    },
    send: (path, token, body = {}, more = {}) =>
      send(room.origin, certificate.cert, { path, token, body, ...more }),
    open: (request) => openSocket(room.origin, certificate.cert, request)
  }
  return room
}

async function storeFormerLink(folder: string, nowMs: number): Promise<string> {
  const link = { token: 'former-teacher', holder: null, expiresMs: nowMs + 3_600_000 }
  await mkdir(join(folder, 'links'), { recursive: true })
  await writeFile(join(folder, 'links', `${hash('sha256', link.token)}.json`), JSON.stringify(link))
  return link.token
}

/** Records the calls of all methods, also of those that the server should not know. */
function recordedDaemon(
  copies: Show[],
  calls: string[],
  sessions: Duplex[],
  trace: Room['trace']
): ClassServerOptions['service'] {
  const daemon = scriptedDaemon(copies)
  daemon.trace = trace
  daemon.captureHosts = async function* () {
    yield { hosts: [{ id: 'secret-id', name: 'secret-host' }] }
  }
  daemon.session = async (request) => {
    const [near, far] = duplexPair()
    const write = (type: number, data: string | Uint8Array): boolean =>
      far.write(encodeSessionFrame(type, Buffer.from(data)))
    const target = 'capture' in request ? request.capture : request
    const entity = 'entity' in target ? target.entity : ''
    const failure = { code: 'nobody-reachable', message: 'secret-host does not answer', remedy: 'secret' }
    if (entity === 'r3') write(sessionFrameType.failed, JSON.stringify(failure))
    else if ('capture' in request)
      for (const block of [
        interfaceBlock(`${entity}:eth0`, { high: 2, low: 1 }),
        blockOf(frameWith('ARP'), 1)
      ])
        write(sessionFrameType.stdout, block)
    else write(sessionFrameType.stdout, `${entity}:~# `)
    const decoder = new SessionDecoder()
    far.on('data', (chunk: Buffer) => {
      for (const { type, payload } of decoder.push(chunk))
        if (type === sessionFrameType.stdin) write(sessionFrameType.stdout, payload)
        else if (type === sessionFrameType.stdinEnd) write(sessionFrameType.exit, new Uint8Array(4))
    })
    near.once('close', () => far.destroy())
    sessions.push(far.on('error', () => undefined))
    return near
  }
  return new Proxy(daemon, {
    get: (target, method: string) => (request: { name?: string; violin?: string }) => {
      calls.push(`${method} ${request.name ?? request.violin}`)
      return (Reflect.get(target, method) as (request: unknown) => unknown)(request)
    }
  })
}

interface Sent {
  readonly path: string
  readonly token: string
  readonly body: unknown
  readonly method?: string
  readonly origin?: string
}

export async function send(
  server: string,
  ca: string,
  { path, token, body, method = 'POST', origin = server }: Sent
): Promise<Answer> {
  const request = httpsRequest(server, {
    path,
    method,
    ca,
    agent: false,
    headers: { origin, authorization: `Bearer ${token}` }
  })
  request.end(method === 'POST' ? JSON.stringify(body) : undefined)
  const [response] = (await once(request, 'response')) as [IncomingMessage]
  return { status: response.statusCode ?? 0, text: await text(response) }
}

export interface TestSocket {
  readonly socket: WebSocket
  /** Resolves with all that arrived, when the socket has closed. */
  readonly closed: Promise<string>
  /** Resolves with all that arrived, when it matches or the socket has closed. */
  readonly until: (pattern: RegExp) => Promise<string>
  readonly type: (text: string) => void
}

export async function openSocket(origin: string, ca: string, request: object): Promise<TestSocket> {
  const socket = new WebSocket(origin, { origin, ca })
  let output = ''
  socket.on('message', (data: Buffer) => (output += data.toString()))
  const closed = new Promise<string>((resolve) => socket.once('close', () => resolve(output)))
  await once(socket, 'open')
  socket.on('error', () => undefined).send(JSON.stringify(request))
  return {
    socket,
    closed,
    until: async (pattern) => {
      while (!pattern.test(output) && socket.readyState !== socket.CLOSED)
        await Promise.race([new Promise((resolve) => socket.once('message', resolve)), closed])
      return output
    },
    type: (typed) => socket.send(encodeSessionFrame(sessionFrameType.stdin, Buffer.from(typed)))
  }
}

export function captureOf(key: string, violin: string, part: string = 'pc1:eth0'): object {
  return { kind: 'capture', key, violin, part }
}

export function consoleOf(key: string, violin: string, entity: string = 'pc1'): object {
  return { kind: 'console', key, violin, entity, rows: 24, columns: 80 }
}

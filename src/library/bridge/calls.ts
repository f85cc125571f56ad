/**
 * The calls of the bridge. One that starts a program, a capture or a stream leaves a handle under its own id, which later
 * calls name. The caller pulls all output, so a slow reader pauses a program instead of filling the memory.
 */
import type { Readable, Writable } from 'node:stream'
import { invalidRequest } from '#api/invalid-request.ts'
import { type Method, methods } from '#api/methods.ts'
import { requests } from '#api/requests.ts'
import { errorFrom, ViolinError } from '#core/base/errors.ts'
import { parseDuration } from '#client/base/duration.ts'
import { resolveViolin } from '#client/input/names.ts'
import { type ApplyOptions, createsViolin, type TopologySource } from '../apply.ts'
import type { CheckOptions, ChecksSource } from '../checks.ts'
import type { Client } from '../client.ts'
import type { Command } from '../exec.ts'
import type { LinkWords } from '../link.ts'
import { readChunk, readLine, UnreadOutput } from '../output.ts'
import type { EntityProcess } from '../process.ts'
import { Resources } from '../resources.ts'
import { temporaryHost, type TemporaryHostOptions } from '../temporary-host.ts'
import type { Violin } from '../violin.ts'

/** The parts that a program, a capture or a stream has. */
interface Handle extends AsyncDisposable, Partial<Pick<EntityProcess, 'waitForLine' | 'kill'>> {
  readonly stdin?: Writable
  readonly stdout?: Readable
  readonly stderr?: Readable
  wait?(): Promise<unknown>
  next?(): Promise<IteratorResult<unknown>>
}

/** The arguments of all calls. The library and the daemon check their values. */
interface Args {
  readonly source: TopologySource
  readonly options: ApplyOptions & CheckOptions & TemporaryHostOptions
  readonly path: string
  readonly method: string
  readonly request: unknown
  readonly violin: string
  readonly args: readonly unknown[]
  readonly target: string
  readonly settings: LinkWords & { readonly timeout?: string }
  readonly checks?: ChecksSource
  readonly command: Command
  readonly handle: number
  readonly stream: 'stdout' | 'stderr'
  readonly data: string
  readonly text: string
  readonly signal: NodeJS.Signals
}

/** Methods of a VIOLIN whose arguments and results are JSON. */
const plainMethods: ReadonlySet<string> = new Set([
  'show',
  'stats',
  'port',
  'wait',
  'events',
  'failures',
  'logs',
  'trace',
  'start',
  'stop',
  'delete',
  'copyTo',
  'copyFrom',
  'partition',
  'delay',
  'heal',
  'resetLink',
  'linkDown',
  'linkUp',
  'pause',
  'kill',
  'crash',
  'resume',
  'disk',
  'clock',
  'faults',
  'checkpoint',
  'checkpoints',
  'deleteCheckpoint',
  'rollback'
] satisfies (keyof Violin)[])

const remedy = 'use the same release of violin and of its Python package'

export class Calls {
  /** The call `temporaryHost` replaces it. */
  #client: Client
  /** Kept, so that a deletion ends the programs and captures of its VIOLIN. */
  readonly #violins = new Map<string, Violin>()
  readonly #handles = new Map<number, Handle>()
  readonly #pending = new Map<
    number,
    { readonly cancel: AbortController; readonly result: Promise<unknown> }
  >()
  readonly #experiments = new Set<Promise<unknown>>()

  constructor(client: Client) {
    this.#client = client
  }

  /** Returns the result of a call. Throws ViolinError. */
  async call(id: number, name: string, args: object): Promise<unknown> {
    const cancel = new AbortController()
    const keep = (handle: Handle): void => void this.#handles.set(id, handle)
    const result = this.#ofClient(name, args as Args, cancel.signal, keep)
    this.#pending.set(id, { cancel, result })
    return result.finally(() => this.#pending.delete(id))
  }

  async close(): Promise<void> {
    for (const { cancel } of this.#pending.values()) cancel.abort()
    // An experiment deletes its VIOLIN.
    await Promise.allSettled([
      ...this.#experiments,
      ...[...this.#handles.keys()].map((id) => this.#release(id))
    ])
  }

  async #ofClient(
    name: string,
    args: Args,
    signal: AbortSignal,
    keep: (handle: Handle) => void
  ): Promise<unknown> {
    const client = this.#client
    switch (name) {
      case 'apply': {
        const warnings: string[] = []
        let isCreated = false
        const { name } = await client.apply(args.source, {
          ...args.options,
          onProgress: (row) => {
            if (row.kind === 'warning') warnings.push(row.text)
            isCreated ||= createsViolin(row)
          }
        })
        return { name, id: (await client.api.show({ name, here: true })).id, isCreated, warnings }
      }
      case 'temporaryHost':
        this.#client = await temporaryHost(args.options)
        keep(this.#client)
        return this.#client.dir
      case 'plan':
        return client.plan(args.source, args.options)
      case 'problems':
        return client.problems()
      case 'run': {
        const running = client.run(args.path, { ...args.options, signal })
        this.#experiments.add(running)
        return running.finally(() => this.#experiments.delete(running))
      }
      case 'api':
        return this.#ofApi(args, keep)
      case 'close':
        return this.#release(args.handle)
      default:
        return 'handle' in (args as object)
          ? this.#ofHandle(name, args, signal)
          : this.#ofViolin(name, args, signal, keep)
    }
  }

  /** Returns `{ value }`, or `{}` for a stream. */
  async #ofApi({ method, request }: Args, keep: (handle: Handle) => void): Promise<object> {
    if (!Object.hasOwn(methods, method))
      throw new ViolinError(
        'usage',
        `the API has no method ${JSON.stringify(method)}`,
        'see docs/reference/openapi.yaml'
      )
    const { data, error } = requests[method as Method].safeParse(request)
    if (error !== undefined) throw errorFrom(invalidRequest(method as Method, error))
    const answer = this.#client.api[method as Method](data as never)
    if (answer instanceof Promise) return { value: await answer }
    keep(new Resources().subscribe<unknown, unknown>(answer[Symbol.asyncIterator](), (row) => [row]))
    return {}
  }

  async #ofViolin(
    name: string,
    args: Args,
    signal: AbortSignal,
    keep: (handle: Handle) => void
  ): Promise<unknown> {
    if (typeof args.violin !== 'string') throw unknownCall(name)
    const resolved = await resolveViolin(this.#client.api, args.violin)
    const violin = this.#violins.getOrInsertComputed(resolved, () => this.#client.violin(resolved))
    switch (name) {
      case 'exec':
        return keep(startExec(violin, args))
      case 'spawn': {
        const child = await violin.spawn(args.target, args.command)
        keep(child)
        return child.pid
      }
      case 'capture':
        return keep(await violin.capture(args.target, args.path))
      case 'watch':
        return keep(await violin.watch())
      case 'check':
        return violin.check(args.checks, { ...args.options, signal })
      case 'setLink': {
        const { timeout, ...settings } = args.settings
        return violin.setLink(
          args.target,
          settings,
          timeout === undefined ? {} : { timeoutMs: parseDuration(timeout) }
        )
      }
      default:
        if (!plainMethods.has(name)) throw unknownCall(name)
        return Reflect.apply(Reflect.get(violin, name) as () => unknown, violin, args.args)
    }
  }

  async #ofHandle(name: string, args: Args, signal: AbortSignal): Promise<unknown> {
    const handle = this.#handles.get(args.handle)
    if (handle === undefined)
      throw new ViolinError('usage', 'the program, capture or stream was closed', 'start another')
    const { stdin, [args.stream]: output } = handle
    if (name === 'read' && output !== undefined) return readChunk(output, signal)
    if (name === 'readLine' && output !== undefined) return readLine(output, signal)
    if (name === 'write' && stdin !== undefined) return writeInput(stdin, Buffer.from(args.data, 'base64'))
    if (name === 'end' && stdin !== undefined) return void stdin.end()
    if (name === 'waitForLine' && handle.waitForLine)
      return handle.waitForLine(args.text, { ...args.options, signal })
    if (name === 'kill' && handle.kill) return handle.kill(args.signal)
    if (name === 'wait' && handle.wait) return handle.wait()
    if (name === 'next' && handle.next) return handle.next()
    if (name === 'stop') return handle[Symbol.asyncDispose]()
    throw unknownCall(name)
  }

  async #release(id: number): Promise<void> {
    // The caller may have been interrupted before the call returned.
    const pending = this.#pending.get(id)
    pending?.cancel.abort()
    await pending?.result.catch(() => undefined)
    const handle = this.#handles.get(id)
    this.#handles.delete(id)
    await handle?.[Symbol.asyncDispose]()
  }
}

/** Runs a program whose output the caller reads in parts, so it has no limit. */
function startExec(violin: Violin, { target, command, data, options }: Args): Handle {
  const stdout = new UnreadOutput()
  const stderr = new UnreadOutput()
  const stop = new AbortController()
  const streams = { input: Buffer.from(data, 'base64'), stdout: stdout.input, stderr: stderr.input }
  const completed = violin.exec(target, command, {
    ...options,
    ...streams,
    check: false,
    signal: stop.signal
  })
  const end = (): void => void [stdout, stderr].map((output) => output.push(null))
  completed.then(end, end)
  return {
    stdout,
    stderr,
    wait: async () => (await completed).status,
    [Symbol.asyncDispose]: async () => stop.abort()
  }
}

/** Returns when the program has accepted the bytes, or has ended. */
function writeInput(stdin: Writable, data: Buffer): Promise<void> {
  return new Promise((resolve) => {
    const done = (): void => {
      stdin.off('close', done)
      resolve()
    }
    stdin.once('close', done).write(data, done)
  })
}

function unknownCall(name: string): ViolinError {
  return new ViolinError('usage', `violin has no call ${JSON.stringify(name)}`, remedy)
}

/**
 * Captures a vNIC or a vLAN on all hosts that run its entities. Each host sends its own pcapng blocks; they are merged
 * into one section by renumbering the interfaces.
 */
import { Readable, Writable } from 'node:stream'
import { finished } from 'node:stream/promises'
import type { Service } from '#api/contract.ts'
import type { Show, CaptureHostsRow } from '#api/results.ts'
import { SerialQueue } from '#core/async/serial-queue.ts'
import { errorData, ViolinError } from '#core/base/errors.ts'
import { nearestNames } from '#core/base/suggest.ts'
import type { CaptureRequest } from '#core/base/session.ts'
import {
  type Block,
  parseBlocks,
  blockType,
  parseStatistics,
  blockInterface,
  setBlockInterface,
  sectionBlock
} from '#frame/pcapng.ts'
import { escapedOutput } from '#terminal/print.ts'
import { runSession } from './session.ts'
import { version } from '../base/version.ts'

/** Maximum number of interfaces from one host: a hijacked host could send an unlimited number. */
const maxInterfaces = 65_536

export interface CaptureOptions {
  /** Writes bytes to the file; called again only after the previous call has finished. */
  readonly write: (bytes: Uint8Array) => Promise<void>
  /** Called when the capture has started on all hosts. */
  readonly onStarted: () => void
  /** Called when a host fails while others continue, and when a host is added. */
  readonly warn: (text: string) => void
  /** Stops the capture gracefully: pending frames and statistics still arrive. */
  readonly finish: AbortSignal
  /** Stops the capture immediately. */
  readonly abort?: AbortSignal
}

export interface CaptureCounts {
  readonly frames: number
  /** Frames that were captured but dropped before they arrived here. */
  readonly dropped: number
  /** Hosts whose capture failed, with the reason. Later frames of their entities are missing. */
  readonly failedHosts: readonly string[]
}

/** Parses `ENTITY:NIC` or `LAN` of a VIOLIN. Throws ViolinError `unknown-entity`. */
export function parseCaptureTarget(show: Show, part: string): CaptureRequest['capture'] {
  const [name = '', nic, more] = part.split(':')
  const entity = show.entities.find((one) => one.name === name)
  if (nic === undefined && show.lans.some((lan) => lan.name === name)) return { lan: name }
  if (entity === undefined)
    throw new ViolinError(
      'unknown-entity',
      `${show.name} has no ${nic === undefined ? 'vLAN' : 'machine'} ${name}`,
      `choose one of ${nearestNames(name, [...show.entities, ...(nic === undefined ? show.lans : [])])}`
    )
  const [only, ...others] = entity.nics
  if (nic === undefined && only !== undefined && others.length === 0) return { entity: name, nic: only.name }
  if (nic === undefined || more !== undefined || !entity.nics.some((one) => one.name === nic))
    throw new ViolinError(
      'unknown-entity',
      `${show.name} has no vNIC ${part}`,
      `name one: ${entity.nics.map((one) => `${show.name}/${name}:${one.name}`).join(', ')}`
    )
  return { entity: name, nic }
}

/**
 * Captures on every host that runs the entities, also after they move, until `finish` or until the VIOLIN is deleted.
 * Throws ViolinError if no host could capture, and errors of `write`.
 */
export async function runCapture(
  service: Service,
  { id, name }: Pick<Show, 'id' | 'name'>,
  target: CaptureRequest['capture'],
  options: CaptureOptions
): Promise<CaptureCounts> {
  const merger = new BlockMerger(options.write)
  merger.start()
  const hostRows = service.captureHosts({ violin: id, what: target })[Symbol.asyncIterator]()
  const captures = new HostCaptures(service, id, target, merger, options, () => void hostRows.return?.())
  const finishOrAbort = AbortSignal.any([
    options.finish,
    ...(options.abort === undefined ? [] : [options.abort])
  ])
  const stopFollowing = (): void => void hostRows.return?.()
  finishOrAbort.addEventListener('abort', stopFollowing, { once: true })
  try {
    for (let row = await hostRows.next(); row.done !== true; row = await hostRows.next()) {
      if (row.value.hosts.length === 0 && captures.isEmpty)
        throw new ViolinError(
          'not-running-here',
          `no machine of ${name} to capture is running`,
          `see \`violin show ${name}\``
        )
      if (!finishOrAbort.aborted) captures.startOn(row.value.hosts)
    }
    // The VIOLIN was deleted, or the caller stopped the capture.
  } finally {
    finishOrAbort.removeEventListener('abort', stopFollowing)
    await hostRows.return?.()
    await captures.waitForAll()
  }
  await merger.written
  if (captures.succeeded === 0 && captures.failures.length > 0) throw captures.failures[0]
  return { ...merger.counts, failedHosts: captures.failedHosts }
}

/** Runs the captures, one per host. A host can be captured again after its entities return to it. */
class HostCaptures {
  readonly #service: Service
  readonly #violin: string
  readonly #target: CaptureRequest['capture']
  readonly #merger: BlockMerger
  readonly #options: CaptureOptions
  readonly #onAllFailed: () => void
  readonly #running = new Map<string, Promise<void>>()
  /** Hosts of the first row whose capture has neither started nor failed; null: no row yet. */
  #starting: number | null = null
  #hasStarted = false
  /** Hosts that refused or sent invalid frames, and are not asked again. */
  readonly #excluded = new Set<string>()
  /** Number of captures that ended without an error. */
  succeeded = 0
  readonly failures: unknown[] = []
  /** Hosts that failed, with the reason. */
  readonly failedHosts: string[] = []

  /** `onAllFailed` is called when no host is left. */
  constructor(
    service: Service,
    violin: string,
    target: CaptureRequest['capture'],
    merger: BlockMerger,
    options: CaptureOptions,
    onAllFailed: () => void
  ) {
    this.#service = service
    this.#violin = violin
    this.#target = target
    this.#merger = merger
    this.#options = options
    this.#onAllFailed = onAllFailed
  }

  get isEmpty(): boolean {
    return this.#starting === null
  }

  /** Starts captures on new hosts. */
  startOn(hosts: CaptureHostsRow['hosts']): void {
    const newHosts = hosts.filter(({ id }) => !this.#running.has(id) && !this.#excluded.has(id))
    const isFirst = this.isEmpty
    if (isFirst) this.#starting = newHosts.length
    for (const { id, name } of newHosts) {
      const ended = this.#capture(id, name, isFirst).finally(() => {
        this.#running.delete(id)
        if (this.#running.size === 0 && this.#excluded.size > 0) this.#onAllFailed()
      })
      this.#running.set(id, ended)
    }
  }

  async waitForAll(): Promise<void> {
    await Promise.all(this.#running.values())
  }

  async #capture(host: string, name: string, isFirst: boolean): Promise<void> {
    const { warn } = this.#options
    let isSettled = false
    const reportStart = (hasStarted: boolean): void => {
      if (isSettled) return
      isSettled = true
      if (isFirst) this.#finishStart()
      else if (hasStarted) warn(`${name}: capture started`)
    }
    const request = { violin: this.#violin, host, capture: this.#target }
    try {
      await captureOnHost(this.#service, request, this.#merger.addHost(), this.#options, () =>
        reportStart(true)
      )
      this.succeeded++
    } catch (error: unknown) {
      const { code, message } = errorData(error)
      this.failures.push(error)
      // A lost host may come back, or its entities may fail over.
      if (code !== 'nobody-reachable' && code !== 'not-running-here') this.#excluded.add(host)
      // A host that is added later may still be booting the entity.
      const isQuiet = !isFirst && code === 'not-running-here'
      if (!isQuiet) this.failedHosts.push(`${name}: ${message}`)
      if (!isQuiet && (this.#hasStarted || (this.#starting ?? 0) > 1 || this.#running.size > 1))
        warn(`${name}: ${message}`)
      reportStart(false)
    }
  }

  /** Called when the capture on one of the first hosts has started or failed. */
  #finishStart(): void {
    this.#starting = (this.#starting ?? 0) - 1
    if (this.#starting > 0) return
    if (this.#merger.hosts === 0) return this.#onAllFailed()
    this.#hasStarted = true
    this.#options.onStarted()
  }
}

/** Captures on one host until the session ends. */
async function captureOnHost(
  service: Service,
  request: CaptureRequest,
  writeBlocks: (bytes: Uint8Array) => Promise<void>,
  options: CaptureOptions,
  onStarted: () => void
): Promise<void> {
  const aborted = new AbortController()
  let failure: unknown = null
  const deliver = async (bytes: Uint8Array): Promise<void> => {
    try {
      await writeBlocks(bytes)
      onStarted()
    } catch (error: unknown) {
      failure ??= error
      aborted.abort()
    }
  }
  const output = new Writable({
    // Each chunk is one session frame with complete blocks.
    write: (bytes: Buffer, _, done) => {
      void deliver(bytes).finally(() => done())
    }
  })
  const input = new Readable({ read: () => undefined })
  const endInput = (): void => {
    input.push(null)
  }
  if (options.finish.aborted) endInput()
  options.finish.addEventListener('abort', endInput, { once: true })
  const signal = AbortSignal.any([aborted.signal, ...(options.abort === undefined ? [] : [options.abort])])
  try {
    await runSession(service, request, { input, output, errors: escapedOutput(process.stderr), signal })
    // The session can end while its last blocks still wait for a slow reader.
    output.end()
    await finished(output, { signal })
  } catch (error: unknown) {
    throw failure ?? error
  } finally {
    options.finish.removeEventListener('abort', endInput)
  }
  if (failure !== null) throw failure
}

/** Merges the blocks of several hosts into one section. */
class BlockMerger {
  readonly #write: (bytes: Uint8Array) => Promise<void>
  #interfaces = 0
  readonly #writes = new SerialQueue()
  /** No block follows a failed write, which may have been partial. */
  readonly #failure = new AbortController()
  #frames = 0
  #dropped = 0
  /** Number of hosts that sent blocks. */
  hosts = 0
  /** Resolves when all blocks are written. */
  written: Promise<void> = Promise.resolve()

  constructor(write: (bytes: Uint8Array) => Promise<void>) {
    this.#write = write
  }

  get counts(): Omit<CaptureCounts, 'failedHosts'> {
    return { frames: this.#frames, dropped: this.#dropped }
  }

  start(): void {
    this.#append(sectionBlock(`violin ${version}`)).catch(() => undefined)
  }

  /** Returns the consumer for the blocks of one more host; it rejects invalid blocks. */
  addHost(): (bytes: Uint8Array) => Promise<void> {
    const numbers: number[] = []
    return async (bytes) => {
      if (numbers.length === 0) this.hosts++
      const blocks = blocksIn(bytes)
      // All blocks are checked before the first gets a number, because each assigned number must be in the file.
      let interfaces = numbers.length
      for (const block of blocks) {
        if (block.type === blockType.interface) interfaces++
        else if (blockInterface(block) >= interfaces) throw invalidCapture('a frame of an unknown interface')
      }
      if (interfaces > maxInterfaces) throw invalidCapture('too many interfaces')
      for (const block of blocks) this.#renumber(block, numbers)
      await this.#append(bytes)
    }
  }

  #renumber(block: Block, numbers: number[]): void {
    if (block.type === blockType.interface) {
      numbers.push(this.#interfaces++)
      return
    }
    setBlockInterface(block, numbers[blockInterface(block)] as number)
    if (block.type === blockType.frame) this.#frames++
    else {
      const { dropped } = parseStatistics(block)
      this.#frames += dropped
      this.#dropped += dropped
    }
  }

  #append(bytes: Uint8Array): Promise<void> {
    return (this.written = this.#writes.run(async () => {
      if (!this.#failure.signal.aborted)
        await this.#write(bytes).catch((error: unknown) => this.#failure.abort(error))
      this.#failure.signal.throwIfAborted()
    }))
  }
}

function blocksIn(bytes: Uint8Array): Block[] {
  try {
    return parseBlocks(bytes)
  } catch (error: unknown) {
    throw invalidCapture((error as Error).message, error)
  }
}

function invalidCapture(why: string, cause?: unknown): ViolinError {
  return new ViolinError(
    'refused',
    `a host sent an invalid capture: ${why}`,
    'run the same release of violin on all hosts',
    { cause }
  )
}

/** Formats the counts for people. */
export function formatCounts({ frames, dropped }: Pick<CaptureCounts, 'frames' | 'dropped'>): string {
  return `${frames} ${frames === 1 ? 'frame' : 'frames'}, ${dropped} dropped`
}

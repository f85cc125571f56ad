/** Captures frames in the background, into a file or a function. */
import { open } from 'node:fs/promises'
import { dirname, resolve } from 'node:path'
import type { Service } from '#api/contract.ts'
import { syncPath } from '#process/durable.ts'
import { cannotWrite } from '#client/base/user-file.ts'
import { type CaptureCounts, parseCaptureTarget, runCapture } from '#client/streams/capture.ts'

/** A running capture. Disposal stops it. */
export interface Capture extends AsyncDisposable {
  /** Waits until the capture is stopped or its VIOLIN is deleted. */
  wait(): Promise<CaptureCounts>
  /** Stops the capture. Returns when pending frames have arrived, and the file is on the disk. */
  stop(): Promise<CaptureCounts>
}

export interface CaptureOptions {
  /** Called when a host fails while others continue, and when a host is added. */
  readonly onWarning?: (text: string) => void
  /** Stops the capture as `stop` does. */
  readonly finish?: AbortSignal
  /** Stops it without waiting for pending frames. */
  readonly signal?: AbortSignal
}

/** The path of a pcapng file, or a function that gets its bytes in order. */
export type CaptureOutput = string | ((bytes: Uint8Array) => Promise<void> | void)

type Write = (bytes: Uint8Array) => Promise<void>

/** Starts a capture of `MACHINE:NIC` or `LAN`, and returns when it runs on all hosts. Throws ViolinError. */
export async function startCapture(
  service: Service,
  violin: string,
  part: string,
  output: CaptureOutput,
  { onWarning = () => undefined, finish, signal }: CaptureOptions
): Promise<Capture> {
  const show = await service.show({ name: violin, here: true })
  const target = parseCaptureTarget(show, part)
  const started = Promise.withResolvers<void>()
  const stopping = new AbortController()
  const capture = (write: Write): Promise<CaptureCounts> =>
    runCapture(service, show, target, {
      write,
      onStarted: started.resolve,
      warn: onWarning,
      finish: AbortSignal.any([stopping.signal, ...(finish === undefined ? [] : [finish])]),
      ...(signal === undefined ? {} : { abort: signal })
    })
  const ended =
    typeof output === 'string' ? intoFile(output, capture) : capture(async (bytes) => output(bytes))
  await Promise.race([started.promise, ended])
  const stop = (): Promise<CaptureCounts> => {
    stopping.abort()
    return ended
  }
  return {
    wait: () => ended,
    stop,
    [Symbol.asyncDispose]: async () => {
      await stop()
    }
  }
}

async function intoFile<T>(path: string, work: (write: Write) => Promise<T>): Promise<T> {
  const fail = (error: unknown): never => {
    throw cannotWrite(path, error)
  }
  // The current folder can change during the capture.
  const absolute = resolve(path)
  await using file = await open(absolute, 'a').catch(fail)
  const isFile = (await file.stat()).isFile()
  // The header comes before any host has accepted the capture. A refused one must leave a former file whole.
  let header: Uint8Array | null = null
  let hasBegun = false
  const append = async (bytes: Uint8Array): Promise<void> => {
    if (!hasBegun && isFile) await file.truncate()
    const pending = hasBegun || header === null ? [] : [header]
    hasBegun = true
    for (const one of [...pending, bytes]) await file.appendFile(one)
  }
  const result = await work(async (bytes) => {
    if (header === null) header = bytes
    else await append(bytes).catch(fail)
  })
  await append(new Uint8Array(0)).catch(fail)
  if (isFile) for (const one of [absolute, dirname(absolute)]) await syncPath(one)
  return result
}

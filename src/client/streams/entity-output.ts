/** Runs a command inside an entity and returns its output. */
import { Readable, Writable } from 'node:stream'
import type { Service } from '#api/contract.ts'
import { ViolinError } from '#core/base/errors.ts'
import { runSession } from './session.ts'

export interface OutputRequest {
  readonly violin: string
  readonly entity: string
  readonly argv: readonly string[]
  readonly input?: string
  /** Longer output is rejected. */
  readonly maxBytes: number
  /** Standard error; absent: ignored. */
  readonly errors?: Writable
  readonly signal?: AbortSignal
}

/** Returns the standard output of a command; null: it failed. Throws ViolinError `too-large`. */
export async function readOutput(service: Service, request: OutputRequest): Promise<Uint8Array | null> {
  const { violin, entity, argv, maxBytes, errors, signal } = request
  const chunks: Buffer[] = []
  let bytes = 0
  const output = new Writable({
    write: (chunk: Buffer, _, next) => {
      bytes += chunk.length
      if (bytes <= maxBytes) chunks.push(chunk)
      next()
    }
  })
  const input = request.input ? Readable.from([Buffer.from(request.input)]) : null
  const status = await runSession(service, { violin, entity, argv }, { input, output, errors, signal })
  if (status !== 0) return null
  if (bytes <= maxBytes) return Buffer.concat(chunks)
  throw new ViolinError(
    'too-large',
    `${argv.at(-1)} of ${entity} is larger than ${maxBytes} bytes`,
    'choose a smaller file'
  )
}

/** Carries the lines of logs between two daemons, as the output of a session: a line of JSON for each message. */
import type { Duplex } from 'node:stream'
import * as z from 'zod'
import { ViolinError } from '#core/base/errors.ts'
import { sessionFrames, sessionFrameType } from '#core/base/session.ts'
import { sendOutput } from '#process/sessions/send-output.ts'
import { LineSplitter } from '#slice/json-lines.ts'
import { maxLineBytes } from '../files/log-reader.ts'
import { type MachineLine, maxAnswerBytes, maxAnswerLines } from '../files/stored-logs.ts'
import { decodeJson } from '../local/wire.ts'

const maxPartLines = 1_000
const maxPartLength = 256 * 1024

const line = z.strictObject({
  timeUs: z.int().positive(),
  machine: z.string().max(256),
  text: z.string().max(maxLineBytes)
})
/** A batch of lines can take several messages. */
const message = z.strictObject({ lines: z.array(line).max(maxPartLines), endsBatch: z.boolean() })

/** Sends batches of lines. If `batches` throws, the stream stays open. */
export function sendLogs(stream: Duplex, batches: AsyncIterable<readonly MachineLine[]>): Promise<void> {
  async function* messages(): AsyncGenerator<Uint8Array> {
    for await (const batch of batches) {
      const parts = partsOf(batch)
      for (const lines of parts)
        yield Buffer.from(`${JSON.stringify({ lines, endsBatch: lines === parts.at(-1) })}\n`)
    }
  }
  return sendOutput(stream, messages())
}

/** Yields the batches of {@link sendLogs}. Throws ViolinError. */
export async function* receiveLogs(stream: Duplex, sender: string): AsyncGenerator<MachineLine[]> {
  const splitter = new LineSplitter()
  let batch: MachineLine[] = []
  let bytes = 0
  for await (const { type, payload } of sessionFrames(stream)) {
    if (type === sessionFrameType.exit) return
    splitter.push(Buffer.from(payload))
    for (let text = splitter.next(); text !== null; text = splitter.next()) {
      const { lines, endsBatch } = decodeJson(Buffer.from(text), message, () => sender)
      batch.push(...lines)
      for (const one of lines) bytes += one.text.length
      // Each machine's share of the limits is rounded up to whole records.
      if (batch.length > 2 * maxAnswerLines || bytes > 16 * maxAnswerBytes)
        throw new ViolinError('too-large', 'it sent too many lines', 'read the log of one machine')
      if (!endsBatch) continue
      yield batch
      batch = []
      bytes = 0
    }
  }
  throw new ViolinError('nobody-reachable', 'the connection broke', 'try again')
}

/** Splits lines into at least one part, each small enough for a message. */
export function partsOf<Line extends { readonly text: string }>(lines: readonly Line[]): Line[][] {
  const parts: Line[][] = []
  let part: Line[] = []
  let length = 0
  for (const one of lines) {
    if (part.length === maxPartLines || length > maxPartLength) {
      parts.push(part)
      part = []
      length = 0
    }
    part.push(one)
    length += one.text.length
  }
  return [...parts, part]
}

/**
 * Serves the topology editor of the dashboard: the topology of a VIOLIN as text, and `plan` and `apply` of the edited
 * text. The text can use the files that the VIOLIN already has, but no others of this machine.
 */
import { type IncomingMessage, type ServerResponse } from 'node:http'
import { Readable } from 'node:stream'
import { json } from 'node:stream/consumers'
import { pipeline } from 'node:stream/promises'
import * as z from 'zod'
import type { Service } from '#api/contract.ts'
import type { Progress } from '#api/results.ts'
import type { EditRequest, PlannedText, TextProblem } from '#api/dashboard.ts'
import { encodeRows } from '#api/rows.ts'
import { errorData, ViolinError } from '#core/base/errors.ts'
import type { Topology } from '#core/spec/spec.ts'
import { type ListFolder, readerOf } from '#topology/files.ts'
import { writeTopologyText } from '#topology/output/write.ts'
import { parseWithImages } from '../input/topology-file.ts'

/** Maximum length of a request, bytes: a text with as many entities as a VIOLIN can have. */
const maxRequestBytes: number = 1024 * 1024
/** Longest time to wait until all entities run. */
const applyTimeoutMs = 120_000

const editRequest: z.ZodType<EditRequest> = z.strictObject({
  violin: z.string().min(1).max(256),
  text: z.string()
})

/** Answers a request to `/topology/read`, `plan` or `apply`. Throws ViolinError. */
export async function serveTopology(
  service: Service,
  action: string,
  request: IncomingMessage,
  response: ServerResponse
): Promise<void> {
  const edit = await readRequest(request)
  if (action === 'apply') {
    response.setHeader('content-type', 'application/x-ndjson')
    return pipeline(Readable.from(encodeRows(applyText(service, edit))), response)
  }
  const ok = action === 'plan' ? await planText(service, edit) : await readText(service, edit.violin)
  response.setHeader('content-type', 'application/json').end(JSON.stringify({ ok }))
}

async function readRequest(request: IncomingMessage): Promise<EditRequest> {
  const isTooLong = Number(request.headers['content-length'] ?? Infinity) > maxRequestBytes
  const parsed = editRequest.safeParse(isTooLong ? null : await json(request).catch(() => null))
  if (parsed.success) return parsed.data
  throw new ViolinError(
    'usage',
    'the topology cannot be read',
    `send at most ${maxRequestBytes} bytes of text`
  )
}

async function readText(service: Service, name: string): Promise<string> {
  const topology = await service.topology({ name })
  return writeTopologyText(topology, `${topology.name}, as it is now`).yaml
}

/** Returns what applying the text would change, or the first problem of the text. */
async function planText(service: Service, edit: EditRequest): Promise<PlannedText> {
  try {
    return { plan: await service.plan({ topology: await parseText(service, edit) }) }
  } catch (error: unknown) {
    if (error instanceof ViolinError) return { problem: problemOf(error) }
    throw error
  }
}

async function* applyText(service: Service, edit: EditRequest): AsyncGenerator<Progress, void, void> {
  const topology = await parseText(service, edit)
  yield* service.apply({ topology, wait: true, timeoutMs: applyTimeoutMs })
}

async function parseText(service: Service, { violin, text }: EditRequest): Promise<Topology> {
  const topology = await service.topology({ name: violin })
  const { files } = writeTopologyText(topology, '')
  const reader = readerOf(files, 'this VIOLIN has no such file; `violin apply` adds files')
  // A shared folder may be empty.
  const folders = new Set(topology.entities.flatMap(({ shared = [] }) => shared.map(({ source }) => source)))
  const listFolder: ListFolder = (path) => reader.listFolder(path) ?? (folders.has(path) ? [] : null)
  return parseWithImages(text, { file: 'line', ...reader, listFolder }, service)
}

/** Splits the place from a message such as `line:4:7: unknown key`. */
function problemOf(error: ViolinError): TextProblem {
  const { message, remedy } = errorData(error)
  const [, line, column, problem = message] = /^line:(\d+):(\d+): (.*)$/s.exec(message) ?? []
  return { message: `${problem}; ${remedy}`, line: Number(line ?? 0), column: Number(column ?? 0) }
}

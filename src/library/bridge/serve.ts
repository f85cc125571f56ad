/**
 * Serves the library to a program in another language, so that there is one client. Each line of the input is a request
 * `{"id":1,"call":"apply","cwd":"/…","args":{…}}`, and gets one line `{"id":1,"ok":…}` or `{"id":1,"error":…}`. Requests run
 * concurrently. Bytes are in base64.
 */
import { createInterface } from 'node:readline'
import type { Readable, Writable } from 'node:stream'
import { encodeBody } from '#api/methods.ts'
import { errorData, ViolinError } from '#core/base/errors.ts'
import { parseJson } from '#core/base/json.ts'
import type { Client } from '../client.ts'
import { Calls } from './calls.ts'

interface Request {
  readonly id?: unknown
  readonly call?: unknown
  /** The caller's current folder, to which its paths are relative. */
  readonly cwd?: unknown
  readonly args?: unknown
}

/** Answers requests until the input ends. Then ends the programs, captures and experiments that they started. */
export async function serveBridge(client: Client, input: Readable, output: Writable): Promise<void> {
  const calls = new Calls(client)
  const home = process.cwd()
  const answer = async ({ id = null, call, cwd, args }: Request): Promise<void> => {
    let result: object
    try {
      if (typeof id !== 'number' || typeof call !== 'string')
        throw new ViolinError('usage', 'a line is not a request', 'use the Python package: python/README.md')
      changeFolder(typeof cwd === 'string' ? cwd : home, home)
      result = { ok: (await calls.call(id, call, Object(args) as object)) ?? null }
    } catch (error: unknown) {
      result = { error: errorData(error) }
    }
    output.write(`${encodeBody({ id, ...result })}\n`)
  }
  for await (const line of createInterface({ input, crlfDelay: Infinity }))
    if (line !== '') void answer(Object(parseJson(line)) as Request)
  await calls.close()
}

function changeFolder(folder: string, fallback: string): void {
  try {
    process.chdir(folder)
  } catch {
    // Behind `ssh`, the caller's folder may not exist.
    process.chdir(fallback)
  }
}

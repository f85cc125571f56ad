/** The streams in which hosts send the files and the memory of a machine: a request, and then session frames. */
import { chmod, open, rename, rm } from 'node:fs/promises'
import { dirname } from 'node:path'
import type { Duplex } from 'node:stream'
import * as z from 'zod'
import { ViolinError } from '#core/base/errors.ts'
import { hex256, type HostId } from '#core/base/ids.ts'
import { printable } from '#core/base/printable.ts'
import { sessionFrames, sessionFrameType } from '#core/base/session.ts'
import type { Mesh } from '#mesh/contract.ts'
import type { Protocol } from '#mesh/protocols.ts'
import { makeFolder, renameDurably, syncPath } from '#process/durable.ts'
import { failSession } from '#process/sessions/fail-session.ts'
import { isTreeArchive } from '#slice/copies/archive.ts'
import { firstLine } from '../local/first-line.ts'
import { parseJsonBytes } from '../local/wire.ts'

/** An archive of this size may use the reserve of the disk. */
export const minRoomBytes: number = 64 * 2 ** 20
const roomStepBytes = 8 * 2 ** 20
export const openTimeoutMs: number = 5_000
/** Part of the error output of a failed program that is reported. */
const maxProblemLength = 200
/** Exit status of a packing script in a machine that cannot tell which files have changed. */
const noMarkStatus = 3

export interface MachineRequest {
  readonly violin: string
  readonly entity: string
  /** As in a slice's `CopyRequest`. Only hosts that run disk images get it. */
  readonly diskRoomMiB?: number
  /** As in a slice's `CopyRequest`. Only a host that sends the store gets it. */
  readonly hasBindStore?: true
}

export const machineRequest: z.ZodType<MachineRequest> = z.object({
  violin: z.string().regex(hex256),
  entity: z.string().max(128),
  diskRoomMiB: z.int().min(0).exactOptional(),
  hasBindStore: z.literal(true).exactOptional()
})

/** Sends a request about a machine to a host. The stream returns session frames. Throws ViolinError. */
export async function openMachineStream(
  mesh: Mesh,
  host: HostId,
  name: Protocol,
  request: object
): Promise<Duplex> {
  const stream = await mesh.openStream(host, name, AbortSignal.timeout(openTimeoutMs))
  stream.write(`${JSON.stringify(request)}\n`)
  return stream
}

/** Serves the streams of {@link openMachineStream}. An error of `respond` ends the stream with the frame `failed`. */
export function serveMachineStream<Q>(
  mesh: Mesh,
  name: Protocol,
  schema: z.ZodType<Q>,
  respond: (request: Q, stream: Duplex, from: HostId) => Promise<void>
): void {
  const serve = async (stream: Duplex, from: HostId): Promise<void> => {
    try {
      const line = await firstLine(stream, AbortSignal.timeout(openTimeoutMs))
      await respond(schema.parse(parseJsonBytes(Buffer.from(line))), stream, from)
    } catch (error: unknown) {
      failSession(stream, error)
    }
  }
  mesh.serveStream(name, (stream, from) => void serve(stream, from))
}

/** The space on the disk for a received file. */
export interface Room {
  readonly maxBytes: number
  /** Deletes from the trash until so many further bytes fit. */
  readonly free?: (bytes: number) => Promise<void>
}

interface ReceiveOptions {
  /** Gets the path of the received file. */
  readonly beforeReplacing?: (received: string) => Promise<void>
  readonly room?: Room
  /** It need not survive a power cut. */
  readonly isTemporary?: boolean
}

/**
 * Stores the archive that a session sends, and replaces `path` only by a whole one. Returns false, and stores nothing, if
 * the machine is not running yet or cannot tell what changed. Throws ViolinError.
 */
export async function receiveArchive(
  openStream: () => Promise<Duplex>,
  path: string,
  { beforeReplacing, room, isTemporary = false }: ReceiveOptions = {}
): Promise<boolean> {
  await makeFolder(dirname(path), 0o700)
  const partial = `${path}.new`
  try {
    if (!(await receive(await openStream(), partial, room))) return false
    if (!isTreeArchive(partial)) {
      const remedy = 'upgrade violin on the host that stores it'
      throw new ViolinError('refused', `the copy has a former format; ${remedy}`, remedy)
    }
    // The user of the slice reads it, whatever the daemon's umask.
    await chmod(partial, 0o644)
    if (!isTemporary) await syncPath(partial)
    await beforeReplacing?.(partial)
    await (isTemporary ? rename : renameDurably)(partial, path)
    return true
  } finally {
    await rm(partial, { force: true })
  }
}

/**
 * Writes the standard output of a session to a file. Returns false if the machine is not running yet or
 * cannot tell what changed. Throws ViolinError if the program fails or sends too much.
 */
export async function receive(
  stream: Duplex,
  path: string,
  room: Room = { maxBytes: minRoomBytes }
): Promise<boolean> {
  await using file = await open(path, 'w', 0o644)
  try {
    for await (const bytes of withRoom(sessionOutput(stream, room.maxBytes), room))
      await file.writeFile(bytes)
    return true
  } catch (error: unknown) {
    if (error instanceof ViolinError && error.code === 'not-running-here') return false
    throw error
  }
}

/** Returns each chunk when the trash has made room for it. */
export async function* withRoom(
  chunks: AsyncIterable<Uint8Array>,
  { free }: Pick<Room, 'free'>
): AsyncGenerator<Uint8Array> {
  let freedBytes = 0
  for await (const bytes of chunks) {
    if (freedBytes < bytes.length) await free?.((freedBytes = roomStepBytes))
    freedBytes -= bytes.length
    yield bytes
  }
}

/**
 * Returns the standard output of a session. Throws ViolinError if the program fails or sends too much, with the code
 * `not-running-here` if the machine is not running yet or cannot tell what changed.
 */
export async function* sessionOutput(stream: Duplex, maxBytes: number): AsyncGenerator<Uint8Array> {
  let bytes = 0
  let problem = ''
  for await (const { type, payload } of sessionFrames(stream, sentError)) {
    if (type === sessionFrameType.exit) {
      const status = Buffer.from(payload).readInt32BE(0)
      if (status === 0) return
      const why = printable(problem.split('\n')[0] || `status ${status}`, maxProblemLength)
      const code = status === noMarkStatus ? 'not-running-here' : 'refused'
      throw new ViolinError(code, `they could not be packed (${why})`, 'it is retried')
    }
    if (type === sessionFrameType.stderr)
      problem = (problem + Buffer.from(payload).toString()).slice(0, maxProblemLength)
    if (type !== sessionFrameType.stdout) continue
    bytes += payload.length
    if (bytes > maxBytes)
      throw new ViolinError(
        'too-large',
        `they have more than the ${Math.floor(maxBytes / 2 ** 20)} MiB for which this host has room`,
        'delete files in the machine, or keep it where it is'
      )
    yield payload
  }
  throw new ViolinError('refused', 'the connection ended', 'it is retried')
}

/** Returns the error of the former host. */
function sentError(payload: Uint8Array): ViolinError {
  const { data } = z
    .object({ code: z.string(), message: z.string().max(2_000) })
    .safeParse(parseJsonBytes(payload))
  const code = data?.code === 'not-running-here' ? data.code : 'refused'
  return new ViolinError(code, printable(data?.message ?? 'it refused', 200), 'it is retried')
}

/**
 * Copies the changed files of machines between hosts: a host fetches those of a machine that runs on another host, which
 * packs them with a program inside the machine.
 */
import { createHash } from 'node:crypto'
import { createReadStream } from 'node:fs'
import { chmod, open, rm } from 'node:fs/promises'
import { dirname } from 'node:path'
import type { Duplex } from 'node:stream'
import { pipeline } from 'node:stream/promises'
import { createGunzip } from 'node:zlib'
import * as z from 'zod'
import { ViolinError } from '#core/base/errors.ts'
import { findByName } from '#core/base/find-by-name.ts'
import { hex256, type HostId, type ViolinId } from '#core/base/ids.ts'
import { encodeSessionFrame, SessionDecoder, sessionFrameType } from '#core/base/session.ts'
import { printable } from '#core/base/printable.ts'
import type { RunState } from '#core/records/format/bodies.ts'
import type { ViolinView } from '#core/records/view.ts'
import { extendHistory } from '#core/run/file-history.ts'
import { isMachine } from '#core/spec/drivers.ts'
import type { Spec, SpecEntity } from '#core/spec/spec.ts'
import { scriptCommand } from '../slices/guest-tools.ts'
import type { Mesh } from '#mesh/contract.ts'
import type { Protocol } from '#mesh/protocols.ts'
import { splice } from '#api/splice.ts'
import { makeFolder, renameDurably, syncPath } from '#process/durable.ts'
import { encodeHistory } from '#slice/archive-history.ts'
import type { EntityRun } from '#slice/status.ts'
import { failSession } from '#process/fail-session.ts'
import { firstLine } from '../local/first-line.ts'
import { parseJsonBytes } from '../local/wire.ts'
import type { Records } from '../records/records.ts'
import type { Slices } from '../slices/slices.ts'
import { lateScript, moveScript, noMarkStatus, packScript, skippedPaths } from './release-0.3/pack-script.ts'
import type { PackedMoves } from './release-0.3/packed-moves.ts'
import type { SentFiles } from './sent-files.ts'

/** Maximum size of the compressed files of a machine that moves, unless it has a disk image. */
export const maxMovedBytes: number = 64 * 2 ** 20
export const openTimeoutMs: number = 5_000

const protocol = 'moved-files'
/** Part of the error output of a failed program that is reported. */
const maxProblemLength = 200

export interface MachineRequest {
  readonly violin: string
  readonly entity: string
  /** As in a session's request. Only hosts that run disk images get it. */
  readonly diskRoomMiB?: number
  /** Only for a move: the digest of the topology's files on the new host. If they are the same, their edits move, too. */
  readonly startsWith?: string
  /** Asks for the changes after the archive whose history ends with this time; null: this host has sent no archive. */
  readonly packedAt?: number | null
}

export const machineRequest: z.ZodType<MachineRequest> = z.strictObject({
  violin: z.string().regex(hex256),
  entity: z.string().max(128),
  diskRoomMiB: z.int().min(0).exactOptional(),
  startsWith: z.string().regex(hex256).exactOptional(),
  packedAt: z.int().min(0).nullable().exactOptional()
})

export interface MachineFilesParts {
  readonly self: HostId
  readonly records: Records
  readonly slices: Slices
  readonly mesh: Mesh
  readonly sentFiles: SentFiles
  readonly packedMoves: PackedMoves
  /** Returns the specification with the files of its entities. */
  readonly specOf: (violin: ViolinView) => Spec | null
  /** Returns the entities with which the slice is configured. */
  readonly entitiesOf: (violin: ViolinId) => readonly SpecEntity[]
}

export class MachineFiles {
  readonly #parts: MachineFilesParts

  constructor(parts: MachineFilesParts) {
    this.#parts = parts
    serveMachineStream(parts.mesh, protocol, machineRequest, async (request, stream, from) => {
      const { history, session } = await this.#pack(request, from)
      if (history.length > 0) stream.write(history)
      splice(stream, session)
      const violin = request.violin as ViolinId
      const count = parts.sentFiles.begin(violin, request.entity)
      // The copies of `snapshot:` use this protocol, too.
      session.on('data', (chunk: Uint8Array) => this.isMoving(violin, request.entity) && count(chunk))
    })
  }

  /** Returns the other hosts that run an entity or prepare to, the highest claim first, without those of an old release. */
  otherHosts({ id }: ViolinView, entity: SpecEntity, isWanted: (host: HostId) => boolean): HostId[] {
    const { records, self } = this.#parts
    return (isMachine(entity) ? this.#activeRuns(id, entity.name) : [])
      .toSorted((a, b) => b.claim - a.claim)
      .map(({ host }) => host)
      .filter((host) => host !== self && isWanted(host) && records.hasCapability(host, 'movedFiles'))
  }

  /** Returns whether an entity moves: two connected hosts run it or prepare to. */
  isMoving(violin: ViolinId, entity: string): boolean {
    const { mesh, self } = this.#parts
    return (
      this.#activeRuns(violin, entity).filter(({ host }) => host === self || mesh.isMember(host)).length > 1
    )
  }

  /** Returns whether the record of a host says that an entity runs there. */
  ranOn(host: HostId, violin: ViolinId, entity: string): boolean {
    return this.#stateOn(host, violin, entity) === 'running'
  }

  /** Returns whether the record of a host says that an entity runs or boots there. */
  hasMachine(host: HostId, violin: ViolinId, entity: string): boolean {
    return this.ranOn(host, violin, entity) || this.#stateOn(host, violin, entity) === 'booting'
  }

  #stateOn(host: HostId, violin: ViolinId, entity: string): RunState | undefined {
    return findByName(this.#parts.records.view.runs.get(violin)?.get(host)?.body.entities ?? [], entity)
      ?.state
  }

  /** Returns the connected other host that runs an entity; null: there is none, or it has an old release. */
  connectedHost(violin: ViolinView, entity: SpecEntity): HostId | null {
    return this.otherHosts(violin, entity, (host) => this.#parts.mesh.isMember(host))[0] ?? null
  }

  /** Opens a session with the changed files of a machine that moves here. Throws ViolinError. */
  openForMove(
    from: HostId,
    violin: ViolinId,
    entity: SpecEntity,
    options: { readonly diskRoomMiB: number | undefined } | { readonly packedAt: number | null }
  ): Promise<Duplex> {
    const { mesh, records } = this.#parts
    const startsWith = records.hasCapability(from, 'movedEdits') ? digestOfFiles(entity) : undefined
    return openMachineStream(mesh, from, protocol, { violin, entity: entity.name, ...options, startsWith })
  }

  /** Opens a session with a copy of the changed files of an entity on a host, which may be this one. Throws ViolinError. */
  async open(from: HostId, violin: ViolinId, entity: string): Promise<Duplex> {
    const { mesh, self } = this.#parts
    const request = { violin, entity }
    if (from !== self) return openMachineStream(mesh, from, protocol, request)
    const { history, session } = await this.#pack(request, self)
    session.unshift(history)
    return session
  }

  /** Returns the hosts whose record lists an entity. A record can still say that a running machine boots. */
  #activeRuns(violin: ViolinId, entity: string): { readonly host: HostId; readonly claim: number }[] {
    return this.#parts.records.runsOfHolders(violin).flatMap(([host, { body }]) => {
      const run = findByName(body.entities, entity)
      return run === undefined || run.state === 'failed' || run.state === 'refused'
        ? []
        : [{ host, claim: run.claim }]
    })
  }

  /** Starts to pack the changed files of an entity for a host that may run it. `history` precedes the session's frames. */
  async #pack(
    { startsWith, packedAt, ...request }: MachineRequest,
    to: HostId
  ): Promise<{ readonly history: Uint8Array; readonly session: Duplex }> {
    const { records, slices, specOf, entitiesOf, packedMoves } = this.#parts
    const { violin, entity: name } = request
    const view = records.view.violins.get(violin as ViolinId)
    const entity = findByName((view && specOf(view))?.entities ?? [], name)
    const slice = slices.get(violin as ViolinId)
    if (entity === undefined || !entity.hosts.includes(to) || slice === null)
      throw new ViolinError('refused', `${name} does not move from here to this host`, 'see violin show')
    const running = findByName(entitiesOf(slice.violin), name)
    const skipped = skippedPaths(entity, running !== undefined && digestOfFiles(running) === startsWith)
    const start = (script: string): Promise<Duplex> =>
      slice.session({ ...request, argv: scriptCommand(entity.image, script, skipped), changedFiles: true })
    // Release 0.2.0 does not say whether it asks for a move or a copy.
    if (startsWith !== undefined || entity.snapshotSeconds === undefined) packedMoves.add(slice, name, to)
    const until = Date.now()
    const runOf = async (): Promise<EntityRun | undefined> =>
      findByName((await slice.call('status', {})).entities, name)?.run
    const run = await runOf()
    // Without its configuration, the edits would stay behind.
    if (startsWith !== undefined && run !== undefined && running === undefined)
      throw new ViolinError('refused', `its daemon has not configured ${name} yet`, 'it is retried')
    if (packedAt !== undefined)
      return { history: new Uint8Array(0), session: await start(lateScript(to, packedAt)) }
    const session = await start(startsWith === undefined ? packScript : moveScript(to, until))
    if ((await runOf().catch(() => null))?.id !== run?.id) {
      session.destroy()
      throw new ViolinError('refused', `${name} has just restarted`, 'it is retried')
    }
    if (run === undefined) return { history: new Uint8Array(0), session }
    const history = encodeHistory(extendHistory(run.origin, { run: run.id, until }))
    return { history: encodeSessionFrame(sessionFrameType.stdout, history), session }
  }
}

export function digestOfFiles({ files }: SpecEntity): string {
  const hash = createHash('sha256')
  for (const { path, mode, data, stored } of files)
    hash.update(JSON.stringify([path, mode, stored?.hash, data.length])).update(data)
  return hash.digest('hex')
}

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

interface ReceiveOptions {
  /** Gets the path of the received file. */
  readonly beforeReplacing?: (received: string) => Promise<void>
  readonly maxBytes?: number
}

/**
 * Stores the archive that a session sends, and replaces `path` only by a whole one. Returns false, and stores nothing, if
 * the machine is not running yet or cannot tell what changed. Throws ViolinError.
 */
export async function receiveArchive(
  openStream: () => Promise<Duplex>,
  path: string,
  { beforeReplacing, maxBytes }: ReceiveOptions = {}
): Promise<boolean> {
  await makeFolder(dirname(path), 0o700)
  const partial = `${path}.new`
  try {
    if (!(await receive(await openStream(), partial, maxBytes))) return false
    await assertWhole(partial)
    // The user of the slice reads it, whatever the daemon's umask.
    await chmod(partial, 0o644)
    await syncPath(partial)
    await beforeReplacing?.(partial)
    await renameDurably(partial, path)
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
  maxBytes: number = maxMovedBytes
): Promise<boolean> {
  await using file = await open(path, 'w', 0o644)
  try {
    for await (const bytes of sessionOutput(stream, maxBytes)) await file.writeFile(bytes)
    return true
  } catch (error: unknown) {
    if (error instanceof ViolinError && error.code === 'not-running-here') return false
    throw error
  }
}

/**
 * Returns the standard output of a session. Throws ViolinError if the program fails or sends too much, with the code
 * `not-running-here` if the machine is not running yet or cannot tell what changed.
 */
export async function* sessionOutput(
  stream: Duplex,
  maxBytes: number,
  job: 'packed' | 'unpacked' = 'packed'
): AsyncGenerator<Uint8Array> {
  const decoder = new SessionDecoder()
  let bytes = 0
  let problem = ''
  // Leaving the loop closes the stream.
  for await (const chunk of stream as AsyncIterable<Uint8Array>)
    for (const { type, payload } of decoder.push(chunk)) {
      if (type === sessionFrameType.failed) throw sentError(payload)
      if (type === sessionFrameType.exit) {
        const status = Buffer.from(payload).readInt32BE(0)
        if (status === 0) return
        const why = printable(problem.split('\n')[0] || `status ${status}`, maxProblemLength)
        const code = status === noMarkStatus ? 'not-running-here' : 'refused'
        throw new ViolinError(code, `they could not be ${job} (${why})`, 'it is retried')
      }
      if (type === sessionFrameType.stderr)
        problem = (problem + Buffer.from(payload).toString()).slice(0, maxProblemLength)
      if (type !== sessionFrameType.stdout) continue
      bytes += payload.length
      if (bytes > maxBytes)
        throw new ViolinError(
          'too-large',
          `they have more than ${maxBytes / 2 ** 20} MiB`,
          'delete files in the machine, or keep it where it is'
        )
      yield payload
    }
  throw new ViolinError('refused', 'the connection ended', 'it is retried')
}

/** Throws ViolinError if an archive lacks its last entry: release 0.2.0 reports success although cpio has failed. */
async function assertWhole(path: string): Promise<void> {
  let end = Buffer.alloc(0)
  await pipeline(createReadStream(path), createGunzip(), async (chunks: AsyncIterable<Buffer>) => {
    for await (const chunk of chunks) end = Buffer.concat([end, chunk.subarray(-1_024)]).subarray(-1_024)
  })
  if (!/070701[0-9A-Fa-f]{104}TRAILER!!!\0+$/.test(end.toString('latin1')))
    throw new ViolinError('refused', 'their archive is incomplete', 'it is retried')
}

/** Returns the error of the former host. */
function sentError(payload: Uint8Array): ViolinError {
  const { data } = z
    .object({ code: z.string(), message: z.string().max(2_000) })
    .safeParse(parseJsonBytes(payload))
  const code = data?.code === 'not-running-here' ? data.code : 'refused'
  return new ViolinError(code, printable(data?.message ?? 'it refused', 200), 'it is retried')
}

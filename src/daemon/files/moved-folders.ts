/**
 * Copies the folders of a lab that move with a machine: its bind store, and the shared folders that only it uses. They are copied
 * ahead first. Their last round follows the copy of the machine's root, which leaves the machine frozen.
 */
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import type { Duplex } from 'node:stream'
import * as z from 'zod'
import { errorData, ViolinError } from '#core/base/errors.ts'
import { findByName } from '#core/base/find-by-name.ts'
import { hex256, type HostId, type ViolinId } from '#core/base/ids.ts'
import { ownSharedFolders } from '#core/files/kept-binds.ts'
import type { SpecEntity } from '#core/spec/spec.ts'
import { sendOutput } from '#process/sessions/send-output.ts'
import { bindStoreName, sharedName } from '#slice/shared-name.ts'
import { firstLine } from '../local/first-line.ts'
import type { HostParts } from '../peers/host-parts.ts'
import { keptFilesFolder } from '../slices/kept-folder.ts'
import { removeStaging, treeFormat } from './kept-formats.ts'
import type { MachineFiles, MachineFilesParts } from './machine-files.ts'
import { openMachineStream, serveMachineStream, sessionOutput, withRoom } from './machine-streams.ts'
import type { SharedFiles } from './shared-files.ts'
import { isNamespace } from '#core/spec/drivers.ts'

const protocol = 'moved-folder'
const folderRequest = z.object({
  violin: z.string().regex(hex256),
  entity: z.string().max(128),
  name: z.string().max(128)
})
/** Time for the new host to copy the other folders and the root. */
const freezeTimeoutMs = 3_600_000

export interface MovedFoldersParts
  extends HostParts<'records' | 'slices' | 'mesh' | 'log'>, Pick<MachineFilesParts, 'specOf' | 'sentFiles'> {
  readonly files: MachineFiles
  readonly sharedFiles: SharedFiles
  readonly keptFolder: string
}

interface Move {
  readonly from: HostId
  readonly violin: ViolinId
  readonly entity: SpecEntity
}

/** Copies the last round of a folder, which then replaces the copy of this host. */
type Finish = () => Promise<void>

export class MovedFolders {
  readonly #parts: MovedFoldersParts

  constructor(parts: MovedFoldersParts) {
    this.#parts = parts
    serveMachineStream(parts.mesh, protocol, folderRequest, (...request) => this.#send(...request))
  }

  /** Fetches the folders around `fetchRoot`, and returns its result: whether the machine runs on that host. Throws ViolinError. */
  async fetch(move: Move, fetchRoot: (hasBindStore: boolean) => Promise<boolean>): Promise<boolean> {
    const { sharedFiles, log } = this.#parts
    const { violin, entity } = move
    await using cleanup = new AsyncDisposableStack()
    const store = bindStoreName(entity)
    const takesStore = store !== null && this.#keepsBinds(violin)
    const finishStore = takesStore ? await this.#copyAhead(move, store, cleanup) : null
    // A shared folder can be too large for this host. It stays on the former one then, and the mirror fills a new copy.
    const skip = (error: unknown): null => {
      log.warn('shared folder not moved', { violin, entity: entity.name, reason: errorData(error).message })
      return null
    }
    const shared: (Finish | null)[] = []
    for (const name of this.#ownSharedNames(violin, entity))
      shared.push(await this.#copyAhead(move, name, cleanup).catch(skip))
    if (!(await fetchRoot(finishStore !== null))) return false
    if (finishStore !== null) await finishStore()
    else if (store !== null) sharedFiles.retire(violin, store)
    for (const finish of shared) await finish?.().catch(skip)
    return true
  }

  /** Fetches the folders of a machine that does not run. Returns whether that host had any. Throws ViolinError. */
  async fetchLeftBehind(move: Move): Promise<boolean> {
    await using cleanup = new AsyncDisposableStack()
    const copies: Finish[] = []
    for (const name of this.#namesOf(move.violin, move.entity)) {
      const finish = await this.#copyAhead(move, name, cleanup)
      if (finish !== null) copies.push(finish)
    }
    for (const finish of copies) await finish()
    return copies.length > 0
  }

  /** Resolves after the first round; null: the former host has no such folder. */
  async #copyAhead(
    { from, violin, entity }: Move,
    name: string,
    cleanup: AsyncDisposableStack
  ): Promise<Finish | null> {
    const { mesh, slices, files, sharedFiles, keptFolder } = this.#parts
    const entry = { folder: keptFilesFolder(keptFolder, violin), name }
    const isDisk = name === bindStoreName(entity) && !isNamespace(entity)
    const room = await files.roomFor(entity)
    await sharedFiles.settled(violin)
    slices.openKeptFolder(violin)
    const stream = await openMachineStream(mesh, from, protocol, { violin, entity: entity.name, name })
    const ahead = Promise.withResolvers<void>()
    const input = withRoom(sessionOutput(stream, room.maxBytes), room)
    const unpacked = treeFormat(isDisk ? 'disk' : 'folder').unpack(entry, input, ahead.resolve)
    const ended = unpacked.catch(() => removeStaging(entry)).catch(() => undefined)
    cleanup.defer(async () => {
      stream.destroy()
      await ended
      await slices.closeKeptFolder(violin)
    })
    try {
      await Promise.race([ahead.promise, unpacked])
    } catch (error: unknown) {
      if (errorData(error).code === 'not-running-here') return null
      throw error
    }
    return () => {
      sharedFiles.retire(violin, name)
      stream.write('\n')
      return unpacked
    }
  }

  async #send(request: z.infer<typeof folderRequest>, stream: Duplex, to: HostId): Promise<void> {
    const { keptFolder, sentFiles } = this.#parts
    const violin = request.violin as ViolinId
    const name = request.name
    const entity = findByName(this.#entitiesOf(violin), request.entity)
    if (entity?.hosts.includes(to) !== true)
      throw new ViolinError(
        'refused',
        `${request.entity} does not move from here to this host`,
        'see violin show'
      )
    const folder = keptFilesFolder(keptFolder, violin)
    if (!this.#offeredNames(violin, entity).includes(name) || !existsSync(join(folder, name)))
      throw new ViolinError('not-running-here', `${entity.name} has no such folder here`, 'see violin show')
    const frozen = firstLine(stream, AbortSignal.timeout(freezeTimeoutMs)).then(() => undefined)
    frozen.catch(() => stream.destroy())
    const copy = treeFormat('folder').pack({ folder, name }, { freeze: () => frozen })
    await sendOutput(stream, copy, sentFiles.begin(violin, entity.name))
  }

  #offeredNames(violin: ViolinId, entity: SpecEntity): string[] {
    // A host does not fetch the file sets of a machine that it no longer runs.
    if (entity.fileSets !== undefined) return this.#parts.sharedFiles.leftHereBy(violin, entity.name)
    return this.#namesOf(violin, entity)
  }

  #namesOf(violin: ViolinId, entity: SpecEntity): string[] {
    const store = this.#keepsBinds(violin) ? bindStoreName(entity) : null
    return [...(store === null ? [] : [store]), ...this.#ownSharedNames(violin, entity)]
  }

  #keepsBinds(violin: ViolinId): boolean {
    const { slices } = this.#parts
    const slice = slices.get(violin)
    return slice === null ? !slices.isUnjailed(violin) : slice.hello.keepsBinds === true
  }

  #ownSharedNames(violin: ViolinId, entity: SpecEntity): Set<string> {
    return new Set(ownSharedFolders(entity, this.#entitiesOf(violin)).map(sharedName))
  }

  #entitiesOf(violin: ViolinId): readonly SpecEntity[] {
    const view = this.#parts.records.view.violins.get(violin)
    return (view && this.#parts.specOf(view))?.entities ?? []
  }
}

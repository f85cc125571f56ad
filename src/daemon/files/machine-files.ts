/** Requests the copies of running machines without `keep:` from their hosts, and passes such requests to the slices here. */
import { createReadStream } from 'node:fs'
import type { Duplex } from 'node:stream'
import * as z from 'zod'
import { splice } from '#api/splice.ts'
import { ViolinError } from '#core/base/errors.ts'
import { findByName } from '#core/base/find-by-name.ts'
import type { HostId, ViolinId } from '#core/base/ids.ts'
import type { ViolinView } from '#core/records/view.ts'
import { maxCopyFactor } from '#core/files/copies.ts'
import { reservedDiskMiB } from '#core/files/kept-files.ts'
import { isMachine } from '#core/spec/drivers.ts'
import type { Spec, SpecEntity } from '#core/spec/spec.ts'
import type { Mesh } from '#mesh/contract.ts'
import { freeBytes } from '#process/folder-jail.ts'
import { sendOutput } from '#process/sessions/send-output.ts'
import {
  type MachineRequest,
  machineRequest,
  minRoomBytes,
  openMachineStream,
  type Room,
  serveMachineStream
} from './machine-streams.ts'
import { assertCanFetch, assertCanSend, type OverlayGateParts } from './overlay-gate.ts'
import type { SentFiles } from './sent-files.ts'
import type { Trash } from './trash.ts'
import { isPreviousSlice } from '../peers/older-host.ts'

const protocol = 'moved-files'
/** `tree` is the purpose of the copy. */
const copyRequest = machineRequest.and(z.object({ tree: z.enum(['move', 'snapshot']) }))

export interface MachineFilesParts extends OverlayGateParts {
  readonly mesh: Mesh
  readonly sentFiles: SentFiles
  readonly trash: Trash
  /** See snapshots.ts. */
  readonly takeCopyFor: (request: MachineRequest, to: HostId) => Promise<string | null>
  readonly hasDiskImage: (entity: SpecEntity) => Promise<boolean>
  /** The folder of this host. */
  readonly dir: string
  /** Returns the most space for the files of one machine on its disk, MiB. */
  readonly limitMiB: () => number
  /** Returns the specification with the files of its entities. */
  readonly specOf: (violin: ViolinView) => Spec | null
}

export class MachineFiles {
  readonly #parts: MachineFilesParts

  constructor(parts: MachineFilesParts) {
    this.#parts = parts
    serveMachineStream(parts.mesh, protocol, copyRequest, async (request, stream, from) => {
      const stored = request.tree === 'snapshot' ? await parts.takeCopyFor(request, from) : null
      if (stored !== null) return sendOutput(stream, createReadStream(stored))
      const session = await this.#copy(request, from)
      splice(stream, session)
      const violin = request.violin as ViolinId
      const count = parts.sentFiles.begin(violin, request.entity)
      // The copies of `snapshot:` use this protocol, too.
      session.on('data', (chunk: Uint8Array) => this.isMoving(violin, request.entity) && count(chunk))
    })
  }

  /** Returns the other hosts that run an entity or prepare to, the highest claim first. */
  otherHosts({ id }: ViolinView, entity: SpecEntity, isWanted: (host: HostId) => boolean): HostId[] {
    const { self } = this.#parts
    return (isMachine(entity) ? this.#activeRuns(id, entity.name) : [])
      .toSorted((a, b) => b.claim - a.claim)
      .map(({ host }) => host)
      .filter((host) => host !== self && isWanted(host))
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
    const entities = this.#parts.records.view.runs.get(violin)?.get(host)?.body.entities ?? []
    return findByName(entities, entity)?.state === 'running'
  }

  /** Returns the connected other host that runs an entity; null: there is none. */
  connectedHost(violin: ViolinView, entity: SpecEntity): HostId | null {
    return this.otherHosts(violin, entity, (host) => this.#parts.mesh.isMember(host))[0] ?? null
  }

  /** Opens a session with the changed files of a machine that moves here. Throws ViolinError. */
  async openForMove(
    from: HostId,
    violin: ViolinId,
    entity: SpecEntity,
    diskRoomMiB: number | undefined,
    hasBindStore: boolean
  ): Promise<Duplex> {
    assertCanFetch(this.#parts, violin, entity, from)
    return openMachineStream(this.#parts.mesh, from, protocol, {
      violin,
      entity: entity.name,
      diskRoomMiB,
      ...(hasBindStore && { hasBindStore }),
      tree: 'move'
    })
  }

  /** Opens a session with a copy of the changed files of an entity on a host, which may be this one. Throws ViolinError. */
  open(from: HostId, violin: ViolinId, { name }: SpecEntity, tree: 'move' | 'snapshot'): Promise<Duplex> {
    const { mesh, self } = this.#parts
    const request = { violin, entity: name, tree }
    return from === self ? this.#copy(request, self) : openMachineStream(mesh, from, protocol, request)
  }

  /** Opens a session with the changed files of a machine that starts again on this host, where its bound folders stay. */
  async openForRenewal(violin: ViolinId, entity: SpecEntity): Promise<Duplex> {
    const { self, hasDiskImage, limitMiB } = this.#parts
    const room = (await hasDiskImage(entity)) && { diskRoomMiB: limitMiB() }
    return this.#copy({ violin, entity: entity.name, tree: 'move', hasBindStore: true, ...room }, self)
  }

  /** Returns the space that this host has for an archive of a machine. The trash yields to it. */
  async roomFor({ memoryMiB }: SpecEntity): Promise<Room> {
    const { dir, limitMiB, trash } = this.#parts
    const mostBytes = maxCopyFactor * Math.max(memoryMiB, limitMiB()) * 2 ** 20
    const trashed = await trash.yieldingBytes(mostBytes)
    const free = (await freeBytes(dir)) + trashed - reservedDiskMiB * 2 ** 20
    return {
      maxBytes: Math.max(minRoomBytes, Math.min(free, mostBytes)),
      free: (bytes) => trash.makeRoom(bytes)
    }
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

  /** Starts to copy a machine for a host that may run it. */
  async #copy(request: z.infer<typeof copyRequest>, to: HostId): Promise<Duplex> {
    const { records, slices, specOf } = this.#parts
    const { violin, entity: name, diskRoomMiB, hasBindStore, tree } = request
    const view = records.view.violins.get(violin as ViolinId)
    const entity = findByName((view && specOf(view))?.entities ?? [], name)
    const slice = slices.get(violin as ViolinId)
    if (entity === undefined || !entity.hosts.includes(to) || slice === null)
      throw new ViolinError('refused', `${name} does not move from here to this host`, 'see violin show')
    // Such a slice would also copy a machine that has kept files.
    if (entity.keptSince !== undefined && isPreviousSlice(slice))
      throw new ViolinError('not-running-here', `${name} has no files to copy`, 'see violin show')
    assertCanSend(this.#parts, violin as ViolinId, entity, to)
    const room = diskRoomMiB === undefined ? {} : { diskRoomMiB }
    const move = { movesTo: to, ...room, ...(hasBindStore && { hasBindStore }) }
    return slice.session({ violin, copyOf: name, ...(tree === 'move' ? move : {}) })
  }
}

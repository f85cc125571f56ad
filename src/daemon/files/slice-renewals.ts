/**
 * Replaces a slice of the previous release, and keeps the files of its machines. Each machine without `keep:` is copied as
 * for a move to this host, so it stays frozen. The reconciler then stops the slice, and starts a new one from the copies.
 *
 *     FOLDER/VIOLIN.new/       copies that are being made; after a failure or a restart of the daemon, the machines continue
 *     FOLDER/VIOLIN/           all copies are durable, so the slice must be replaced; each stays until its machine runs
 */
import { existsSync, globSync, readdirSync, rmSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import * as z from 'zod'
import { errorData, ViolinError } from '#core/base/errors.ts'
import { hex256, type HostId, type ViolinId } from '#core/base/ids.ts'
import { copyKeyOf } from '#core/files/copies.ts'
import { busyboxFirst } from '#core/files/lab-paths.ts'
import { isMachine } from '#core/spec/drivers.ts'
import type { SpecEntity } from '#core/spec/spec.ts'
import { makeFolder, renameDurably } from '#process/durable.ts'
import { readResult } from '#process/sessions/program-result.ts'
import { jsonProtocol } from '../local/wire.ts'
import type { HostParts } from '../peers/host-parts.ts'
import { isPreviousSlice } from '../peers/older-host.ts'
import { storedViolins } from './last-runs.ts'
import type { MachineFiles } from './machine-files.ts'
import { openTimeoutMs, receiveArchive } from './machine-streams.ts'

/** Time after which a request is answered although the copies are not complete. */
const answerMs = 2_000
const roomScript = `${busyboxFirst}; dd if=/dev/zero of=/.violin-room bs=64k count=4; rm -f /.violin-room`
const renewProtocol = jsonProtocol('renew-slice', z.object({ violin: z.string().regex(hex256) }), z.boolean())

export interface SliceRenewalsParts extends HostParts<'records' | 'mesh' | 'slices'> {
  readonly self: HostId
  readonly files: MachineFiles
  readonly folder: string
  /** Returns the entities with which the slice is configured; null: this daemon has not configured it yet. */
  readonly configuredIn: (violin: ViolinId) => readonly SpecEntity[] | null
  /** Returns whether a machine runs or boots here. */
  readonly isAlive: (violin: ViolinId, entity: string) => boolean
  /** Called when a slice must be replaced. */
  readonly onChange: () => void
}

export class SliceRenewals {
  readonly #parts: SliceRenewalsParts
  readonly #copying = new Map<ViolinId, Promise<void>>()
  readonly #copied: Set<ViolinId>

  constructor(parts: SliceRenewalsParts) {
    this.#parts = parts
    for (const path of globSync(join(parts.folder, '*.new'))) rmSync(path, { recursive: true })
    this.#copied = new Set(storedViolins(parts.folder))
    renewProtocol.serve(parts.mesh, ({ violin }, from) => this.#advance(violin as ViolinId, from))
  }

  /** Begins or continues the renewal on a host. Returns whether it is complete. Throws ViolinError. */
  ask(host: HostId, violin: ViolinId): Promise<boolean> {
    const { self, mesh } = this.#parts
    if (host === self) return this.#advance(violin, self)
    return renewProtocol.ask(mesh, host, { violin }, AbortSignal.timeout(openTimeoutMs))
  }

  /** Returns whether a renewal has begun, and some machine has not started from its copy yet. */
  isPending(violin: ViolinId): boolean {
    return this.#copying.has(violin) || this.#copied.has(violin)
  }

  /** Returns whether the slice has to stop now. */
  mustReplace(violin: ViolinId): boolean {
    return this.#copied.has(violin) && isPreviousSlice(this.#parts.slices.get(violin))
  }

  /** Returns the path of the copy from which a machine starts in the new slice; null: there is none. */
  copyOf(violin: ViolinId, entity: SpecEntity): string | null {
    if (!this.#copied.has(violin) || this.mustReplace(violin)) return null
    const path = join(this.#parts.folder, violin, nameOfCopy(entity))
    return existsSync(path) ? path : null
  }

  /** Deletes the copy of a machine that runs in the new slice. */
  started(violin: ViolinId, entity: SpecEntity): void {
    const path = this.copyOf(violin, entity)
    if (path !== null) rmSync(path)
    this.prune()
  }

  /** Deletes the copies of machines that were stopped, removed or given another image, and ends complete renewals. */
  prune(): void {
    const { self, records, slices } = this.#parts
    for (const violin of this.#copied) {
      const view = records.view.violins.get(violin)
      if (this.mustReplace(violin) || (view === undefined && records.missingRecordGraceMs(violin) > 0))
        continue
      const wanted = (view?.spec?.entities ?? [])
        .filter(({ hosts, stopped }) => hosts.includes(self) && stopped !== true)
        .map(nameOfCopy)
      const folder = join(this.#parts.folder, violin)
      for (const name of readdirSync(folder)) if (!wanted.includes(name)) rmSync(join(folder, name))
      const awaitsSlice = wanted.length > 0 && slices.get(violin) === null
      if (awaitsSlice || readdirSync(folder).length > 0) continue
      rmSync(folder, { recursive: true })
      this.#copied.delete(violin)
    }
  }

  async #advance(violin: ViolinId, from: HostId): Promise<boolean> {
    const { records, slices, configuredIn } = this.#parts
    if (records.view.violins.get(violin)?.ownerHosts.includes(from) !== true)
      throw new ViolinError(
        'not-owner',
        'only an owner can restart its machines',
        'run the command on its host'
      )
    const slice = slices.get(violin)
    if (!isPreviousSlice(slice)) return slice !== null || !this.isPending(violin)
    const entities = configuredIn(violin)
    if (entities !== null && !this.isPending(violin))
      this.#copying.set(
        violin,
        this.#copyAll(violin, entities).finally(() => this.#copying.delete(violin))
      )
    await Promise.race([this.#copying.get(violin), sleep(answerMs, undefined, { ref: false })])
    return false
  }

  async #copyAll(violin: ViolinId, entities: readonly SpecEntity[]): Promise<void> {
    const { files, folder, isAlive, onChange } = this.#parts
    const staging = join(folder, `${violin}.new`)
    const machines = entities.filter((one) => isMachine(one) && one.keptSince === undefined)
    try {
      await makeFolder(staging, 0o700)
      for (const { name } of machines) await this.#assertRoom(violin, name)
      for (const machine of machines) {
        const open = () => files.openForRenewal(violin, machine)
        const path = join(staging, nameOfCopy(machine))
        const isCopied = await receiveArchive(open, path, { room: await files.roomFor(machine) }).catch(
          (error: unknown) => {
            if (errorData(error).code === 'not-running-here') return false
            throw error
          }
        )
        if (!isCopied && isAlive(violin, machine.name))
          throw new ViolinError(
            'refused',
            `the files of ${machine.name} cannot be copied, because it has not started completely`,
            'repeat the command when it runs'
          )
      }
      await renameDurably(staging, join(folder, violin))
    } finally {
      await rm(staging, { recursive: true, force: true })
    }
    this.#copied.add(violin)
    onChange()
  }

  /** A start writes files, so it fails on a full root. Unlike after a move, no former machine could continue then. */
  async #assertRoom(violin: ViolinId, entity: string): Promise<void> {
    const argv = ['/bin/sh', '-c', roomScript]
    const result = await this.#parts.slices
      .get(violin)
      ?.session({ violin, entity, argv })
      .then((stream) => readResult(stream, { signal: AbortSignal.timeout(openTimeoutMs) }))
      // Some machines serve no sessions.
      .catch(() => null)
    if (result?.stderr.includes('No space left') === true)
      throw new ViolinError(
        'disk-full',
        `${entity} has no free space for its next start`,
        'delete files in it, and repeat the command'
      )
  }
}

function nameOfCopy(entity: SpecEntity): string {
  return `${entity.name}.${copyKeyOf(entity)}`
}

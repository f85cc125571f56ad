/**
 * Stores the copy with which the kept files of a machine begin (core/files/carried-files.ts), until the machine runs. An empty
 * file then takes its place, so that no copy of the former machine can replace the kept files again.
 */
import { existsSync, linkSync, mkdirSync, readdirSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import type { HostId, ViolinId } from '#core/base/ids.ts'
import { acceptsSeed, runsOnOtherHost } from '#core/files/carried-files.ts'
import { keptName, type SpecEntity } from '#core/spec/spec.ts'
import type { HostParts } from '../peers/host-parts.ts'
import { storedViolins } from './last-runs.ts'
import type { MachineFiles } from './machine-files.ts'
import { receiveArchive } from './machine-streams.ts'
import type { Snapshots } from './snapshots.ts'

export interface SeedsParts extends HostParts<'records'> {
  readonly self: HostId
  readonly files: MachineFiles
  readonly snapshots: Pick<Snapshots, 'formerCopy'>
  readonly folder: string
}

export class Seeds {
  readonly #parts: SeedsParts

  constructor(parts: SeedsParts) {
    this.#parts = parts
    parts.records.onChange((changed) => {
      if (changed.some(({ kind }) => kind === 'runs' || kind === 'violin')) this.#prune()
    })
  }

  /** Copies a machine on this host, and leaves it frozen. Returns and throws as `receiveArchive`. */
  async take(violin: ViolinId, entity: SpecEntity): Promise<boolean> {
    const { files, self } = this.#parts
    const open = () => files.open(self, violin, entity, 'move')
    return receiveArchive(open, this.#pathOf(violin, entity), { room: await files.roomFor(entity) })
  }

  /** Returns the path of the seed of a machine; null: there is none. */
  of(violin: ViolinId, entity: SpecEntity): string | null {
    return (this.#sizeOf(violin, entity) ?? 0) > 0 ? this.#pathOf(violin, entity) : null
  }

  /** Returns whether the kept files of a machine can still get a seed. */
  isOpen(violin: ViolinId, entity: SpecEntity): boolean {
    return acceptsSeed(entity) && this.#sizeOf(violin, entity) !== 0
  }

  /** Handles that a machine runs from a seed. Returns whether that is new. */
  started(violin: ViolinId, entity: SpecEntity): boolean {
    if (!this.isOpen(violin, entity)) return false
    // The slice has a link to the former file.
    writeFileSync(this.#vacate(violin, entity), '')
    return true
  }

  /** If `keep:` has replaced `snapshot:`, makes the last copy the seed, because the machine may end before it is copied again. */
  adoptSnapshots(): void {
    const { records, snapshots, self } = this.#parts
    for (const { id, spec } of records.view.violins.values())
      for (const entity of spec?.entities ?? []) {
        const copy = acceptsSeed(entity) && entity.hosts[0] === self ? snapshots.formerCopy(id, entity) : null
        if (copy !== null && !existsSync(this.#pathOf(id, entity))) linkSync(copy, this.#vacate(id, entity))
      }
  }

  /** Deletes the seeds of files that no record names, and those that would replace files from another host. */
  #prune(): void {
    const { folder, records, self } = this.#parts
    for (const id of storedViolins(folder)) {
      const violin = records.view.violins.get(id)
      if (violin === undefined && records.missingRecordGraceMs(id) > 0) continue
      const isWanted = (entity: SpecEntity): boolean =>
        acceptsSeed(entity) &&
        (this.of(id, entity) === null || !runsOnOtherHost(entity, self, violin?.runs ?? new Map()))
      const wanted = new Set(violin?.spec?.entities.filter(isWanted).map((one) => this.#pathOf(id, one)))
      const paths = readdirSync(join(folder, id)).map((name) => join(folder, id, name))
      const unused = paths.filter((path) => !wanted.has(path.replace(/\.new$/, '')))
      for (const path of wanted.size === 0 ? [join(folder, id)] : unused) rmSync(path, { recursive: true })
    }
  }

  /** Returns the path of a seed, where no file exists then. */
  #vacate(violin: ViolinId, entity: SpecEntity): string {
    const path = this.#pathOf(violin, entity)
    mkdirSync(dirname(path), { recursive: true, mode: 0o700 })
    rmSync(path, { force: true })
    return path
  }

  #sizeOf(violin: ViolinId, entity: SpecEntity): number | undefined {
    if (!acceptsSeed(entity)) return undefined
    return statSync(this.#pathOf(violin, entity), { throwIfNoEntry: false })?.size
  }

  #pathOf(violin: ViolinId, { name, keptSince = 0 }: SpecEntity): string {
    return join(this.#parts.folder, violin, keptName(name, keptSince))
  }
}

/** Stores the folder of each lab that this host applied, and the folders in it that this `apply` bound. No record can add one. */
import type { ViolinId } from '#core/base/ids.ts'
import type { Topology } from '#core/spec/spec.ts'
import { asText } from '#store/codecs.ts'
import type { Store } from '#store/contract.ts'
import { labSourcesOf } from '#core/files/lab-paths.ts'
import { Table } from '#store/table.ts'

export class AppliedLabs {
  readonly #folders: Table<ViolinId, string>
  /** As JSON. */
  readonly #sources: Table<ViolinId, string>

  constructor(store: Store) {
    this.#folders = new Table(store, 'lab-folders', asText)
    this.#sources = new Table(store, 'lab-sources', asText)
  }

  /** Returns the folder of the lab that this host applied last; undefined: none. */
  folderOf(violin: ViolinId): string | undefined {
    return this.#folders.get(violin)
  }

  /** Stores what a request of this host binds, if it is a lab. */
  async remember(violin: ViolinId, { labFolder, entities }: Topology): Promise<void> {
    if (labFolder === undefined) return
    // A crash in between must not leave one folder with the sources of another.
    if (labFolder !== this.folderOf(violin)) await this.#setSources(violin, [])
    await this.#folders.update(violin, labFolder)
    await this.#setSources(violin, entities)
  }

  async forget(violin: ViolinId): Promise<void> {
    await this.#folders.update(violin, undefined)
    await this.#sources.update(violin, undefined)
  }

  /** Returns the fields that say which folders of this host follow the shared folders of a topology. */
  fieldsOf(
    violin: ViolinId,
    { entities }: Topology,
    withOwnLab: boolean
  ): Pick<Topology, 'labFolder' | 'ownLab'> {
    const folder = this.folderOf(violin)
    if (folder === undefined) return {}
    const sources = JSON.parse(this.#sources.get(violin) ?? '[]') as string[]
    const isAllOwn = labSourcesOf(entities).every((source) => sources.includes(source))
    if (isAllOwn) return { labFolder: folder }
    return withOwnLab ? { ownLab: { folder, sources } } : {}
  }

  #setSources(violin: ViolinId, entities: Parameters<typeof labSourcesOf>[0]): Promise<void> {
    return this.#sources.update(violin, JSON.stringify(labSourcesOf(entities)))
  }
}

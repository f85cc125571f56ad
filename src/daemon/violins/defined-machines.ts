/** Remembers the machines that got their images from this host. Only these restart when an image of this host changes. */
import { hex } from '#core/base/derive.ts'
import type { ViolinId } from '#core/base/ids.ts'
import type { ViolinView } from '#core/records/view.ts'
import type { SpecEntity } from '#core/spec/spec.ts'
import { asText } from '#store/codecs.ts'
import type { Store } from '#store/contract.ts'
import { Table } from '#store/table.ts'
import { crypto } from '../local/crypto.ts'

export class DefinedMachines {
  readonly #digests: Table<ViolinId, string>

  constructor(store: Store) {
    this.#digests = new Table(store, 'defined-machines', asText)
  }

  /** Returns the entities that this host does not remember, except those with file sets. */
  others({ id, spec }: ViolinView): SpecEntity[] {
    const digests = new Set(this.#digests.get(id)?.split(' '))
    return (spec?.entities ?? []).filter(
      (entity) => entity.fileSets === undefined && !digests.has(digestOf(entity))
    )
  }

  /** Remembers the entities of a new version that this host defined, and forgets all others. */
  async update({ id, spec }: ViolinView, isDefined: (entity: string) => boolean): Promise<void> {
    const digests = (spec?.entities ?? []).filter(({ name }) => isDefined(name)).map(digestOf)
    await this.#digests.set(id, digests.length === 0 ? undefined : digests.join(' '))
  }
}

/** Changes when another owner defines the machine again. */
function digestOf({ name, image, memoryMiB, limitsPrograms, env, files, run }: SpecEntity): string {
  const contents = files.map(({ path, data }) => [path, hex(crypto.sha256(data))])
  const variables = Object.entries(env)
    .map((entry) => entry.join('='))
    .toSorted()
  const text = JSON.stringify([name, image.hash, memoryMiB, limitsPrograms, variables, contents, run])
  return hex(crypto.sha256(Buffer.from(text)).subarray(0, 8))
}

/** Release 0.3.0 did not store which folders a lab binds. Such a lab keeps those that its record names now. */
import type { ViolinId } from '#core/base/ids.ts'
import { labSourcesOf } from '#core/files/lab-paths.ts'
import type { SpecEntity } from '#core/spec/spec.ts'
import { FileSets } from '#images/file-sets.ts'
import { ImageStore } from '#images/store.ts'
import { asText } from '#store/codecs.ts'
import { Table } from '#store/table.ts'
import { imageFolder } from '../local/build.ts'
import type { Step } from './step.ts'

export const labSources: Step = {
  subject: 'the labs',
  async run({ dir, store, readRecords }) {
    const folders = new Table<ViolinId, string>(store, 'lab-folders', asText)
    const sources = new Table<ViolinId, string>(store, 'lab-sources', asText)
    const former = folders.all().filter(([id]) => !sources.has(id))
    if (former.length === 0) return
    const { violins } = readRecords()
    const fileSets = new FileSets(new ImageStore(imageFolder(dir)))
    for (const [id] of former) {
      const entities = violins.get(id)?.spec?.entities ?? []
      await sources.set(id, JSON.stringify(labSourcesOf(entities.map((one) => filesOf(one, fileSets)))))
    }
  }
}

/** A machine whose file sets are missing binds nothing until the next `up`. */
function filesOf(entity: SpecEntity, fileSets: FileSets): Pick<SpecEntity, 'files' | 'shared'> {
  if (entity.fileSets === undefined) return entity
  try {
    return fileSets.index(entity.fileSets).get(entity.name) ?? entity
  } catch {
    return entity
  }
}

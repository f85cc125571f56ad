/** The values of a machine that a reader derives from its input, and that a running machine can keep (inherited.ts). */
import { isNamespace } from '../spec/drivers.ts'
import { imageNameOf } from '../spec/image-reference.ts'
import { limitsPrograms } from '../spec/memory.ts'
import type { EntityFile, SpecEntity, TopologyEntity } from '../spec/spec.ts'
import { pickWords } from '../spec/word-types.ts'
import { type ContainerSettings, type EntityWords, entityWords } from '../spec/words.ts'

export interface MachineValues {
  /** Name of its image. */
  readonly image: string
  readonly memoryMiB: number
  readonly limitsPrograms: boolean
  readonly env: Readonly<Record<string, string>>
  readonly files: readonly EntityFile[]
  readonly run: string
  readonly container: ContainerSettings | undefined
  /** Without `users`, which container-users.ts keeps. */
  readonly words: Omit<EntityWords, 'users'>
}

export function valuesOf(entity: TopologyEntity | SpecEntity): MachineValues {
  const { image, memoryMiB, env, files, run = '', container } = entity
  const { users: _, ...words } = pickWords(entityWords, entity)
  return {
    image: typeof image === 'string' ? imageNameOf(image) : image.name,
    memoryMiB,
    limitsPrograms: isNamespace(entity) && limitsPrograms(entity),
    env,
    files,
    run,
    container,
    words
  }
}

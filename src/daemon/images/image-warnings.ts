/** Warnings of `apply` about images that need more than the drivers of their entities give. */
import type { ProgramKind, Programs } from '#core/layout/inits.ts'
import type { ImageHash } from '#core/spec/image.ts'
import { namesProgram } from '#core/spec/programs.ts'
import type { SpecEntity, TopologyEntity } from '#core/spec/spec.ts'
import { type ImageProgram, isInit, withSettings } from '#images/container/program.ts'
import { unsupportedBy } from '#images/container/unsupported.ts'
import { readProgram } from '#images/container/stored-program.ts'
import type { ImageStore } from '#images/store.ts'

/** Returns one line for each problem, with the names of its entities. */
export function imageWarnings(store: ImageStore, entities: readonly SpecEntity[]): string[] {
  const namesByProblem = new Map<string, string[]>()
  const stored = new Map<ImageHash, ImageProgram | null>()
  for (const { name, driver, image, container, users, seed } of entities) {
    if (driver === 'tap' || image.hash === null) continue
    const program = stored.getOrInsertComputed(image.hash, (hash) => readProgram(store.folderOf(hash)))
    const problems =
      program === null ? [] : unsupportedBy(driver, withSettings(program, container), container?.boot, users)
    if (seed === 'none' && namesProgram(container))
      problems.push('with `seed: none`, `command:` does not run')
    for (const problem of problems) {
      const text = `the image ${image.name}: ${problem}`
      namesByProblem.getOrInsert(text, []).push(name)
    }
  }
  return Array.from(namesByProblem, ([text, names]) => `${names.join(', ')}: ${text}`)
}

/** Returns what the images of this host start in these entities. An init counts only in an import with its files. */
export function programsOf(
  store: ImageStore,
  entities: readonly TopologyEntity[],
  images: ReadonlyMap<string, ImageHash>
): Programs {
  const stored = new Map<ImageHash, ImageProgram | null>()
  const programs = new Map<string, ProgramKind>()
  for (const { name, image, imageHash: hash = images.get(image), container } of entities) {
    if (hash === undefined || !store.has(hash)) continue
    const own = stored.getOrInsertComputed(hash, () => readProgram(store.folderOf(hash)))
    const program = own && withSettings(own, container)
    if (program === null) programs.set(name, 'no container')
    else if (program.argv.length === 0) programs.set(name, 'none')
    else programs.set(name, program.hasInitFiles && isInit(program) ? 'init' : 'ordinary')
  }
  return programs
}

/** Returns the paths that the image of each machine with `keep: until-change` declares as volumes. */
export function declaredVolumes(
  store: ImageStore,
  entities: readonly TopologyEntity[],
  images: ReadonlyMap<string, ImageHash>
): Map<string, readonly string[]> {
  const declared = new Map<string, readonly string[]>()
  for (const { name, keep, image, imageHash: hash = images.get(image) } of entities)
    if (keep === 'until-change' && hash !== undefined && store.has(hash))
      declared.set(name, readProgram(store.folderOf(hash))?.volumes ?? [])
  return declared
}

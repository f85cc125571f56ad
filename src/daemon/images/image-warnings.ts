/** Warnings of `apply` about images that need more than the drivers of their entities give. */
import { existsSync } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { ProgramKind, Programs } from '#core/layout/inits.ts'
import { driverTraits } from '#core/spec/drivers.ts'
import { contentBytesOf, type ImageHash } from '#core/spec/image.ts'
import { namesProgram } from '#core/spec/programs.ts'
import type { SpecEntity, TopologyEntity } from '#core/spec/spec.ts'
import {
  type ImageProgram,
  isInit,
  parseProgram,
  programPath,
  withSettings
} from '#images/container/program.ts'
import { unsupportedBy } from '#images/container/unsupported.ts'
import type { ImageStore } from '#images/store.ts'
import { filesMemoryShare } from '#slice/machines/netns/root.ts'

/** Returns one line for each problem, with the names of its entities. */
export async function imageWarnings(store: ImageStore, entities: readonly SpecEntity[]): Promise<string[]> {
  const namesByProblem = new Map<string, string[]>()
  const memory = new Map<ImageHash, number>()
  for (const { name, driver, image, memoryMiB, container, users, seed } of entities) {
    if (driver === 'tap' || image.hash === null) continue
    const program = await storedProgram(store, image.hash)
    const problems =
      program === null ? [] : unsupportedBy(driver, withSettings(program, container), container?.boot, users)
    if (seed === 'none' && namesProgram(container))
      problems.push('with `seed: none`, `command:` does not run')
    if (driverTraits[driver].sharesHostKernel) {
      const neededMiB = memory.get(image.hash) ?? (await neededMemoryMiB(store, image.hash))
      memory.set(image.hash, neededMiB)
      if (memoryMiB < neededMiB)
        problems.push(`it needs \`memory: ${neededMiB}M\`, because files outside of /usr are kept in memory`)
    }
    for (const problem of problems) {
      const text = `the image ${image.name}: ${problem}`
      namesByProblem.getOrInsert(text, []).push(name)
    }
  }
  return Array.from(namesByProblem, ([text, names]) => `${names.join(', ')}: ${text}`)
}

async function storedProgram(store: ImageStore, image: ImageHash): Promise<ImageProgram | null> {
  const json = await readFile(join(store.rootOf(image), programPath), 'utf8').catch(() => null)
  return json === null ? null : parseProgram(json)
}

/** Returns what the images of this host start in these entities. An init counts only in an import with its files. */
export async function programsOf(
  store: ImageStore,
  entities: readonly TopologyEntity[],
  images: ReadonlyMap<string, ImageHash>
): Promise<Programs> {
  const stored = new Map<ImageHash, ImageProgram | null>()
  const programs = new Map<string, ProgramKind>()
  for (const { name, image, imageHash: hash = images.get(image), container } of entities) {
    if (hash === undefined || !store.has(hash)) continue
    if (!stored.has(hash)) stored.set(hash, await storedProgram(store, hash))
    const own = stored.get(hash) ?? null
    const program = own && withSettings(own, container)
    if (program === null) programs.set(name, 'no container')
    else if (program.argv.length === 0) programs.set(name, 'none')
    else programs.set(name, program.hasInitFiles && isInit(program) ? 'init' : 'ordinary')
  }
  return programs
}

/** Returns whether an image is a container image. */
export function isContainer(store: ImageStore, image: ImageHash): boolean {
  return existsSync(join(store.rootOf(image), programPath))
}

/** Returns the memory with which a `netns` entity has room for its copy of an image's files. */
export async function neededMemoryMiB(store: ImageStore, image: ImageHash): Promise<number> {
  const entries = (await store.manifest(image))?.manifest.entries ?? []
  // A file of /usr is copied, too, if it has another name outside.
  const outside = new Set(
    entries
      .filter(({ path }) => !path.startsWith('usr/'))
      .map((one) => (one.kind === 'hard-link' ? one.target : one.path))
  )
  const copied = contentBytesOf(entries.filter(({ path }) => outside.has(path)))
  return Math.ceil(copied / filesMemoryShare / 2 ** 20)
}

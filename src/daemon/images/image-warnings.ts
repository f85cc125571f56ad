/** Warnings of `apply` about images that need more than the drivers of their entities give. */
import { existsSync } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { contentBytesOf, type ImageHash } from '#core/spec/image.ts'
import type { SpecEntity } from '#core/spec/spec.ts'
import { parseProgram, programPath, withSettings } from '#images/container/program.ts'
import { unsupportedBy } from '#images/container/unsupported.ts'
import type { ImageStore } from '#images/store.ts'
import { filesMemoryShare } from '#slice/machines/netns/jail.ts'

/** Returns one line for each problem, with the names of its entities. */
export async function imageWarnings(store: ImageStore, entities: readonly SpecEntity[]): Promise<string[]> {
  const namesByProblem = new Map<string, string[]>()
  const memory = new Map<ImageHash, number>()
  for (const { name, driver, image, memoryMiB, container } of entities) {
    if (driver === 'tap' || image.hash === null) continue
    const json = await readFile(join(store.rootOf(image.hash), programPath), 'utf8').catch(() => null)
    const problems = json === null ? [] : unsupportedBy(driver, withSettings(parseProgram(json), container))
    if (driver === 'netns') {
      const neededMiB = memory.get(image.hash) ?? (await neededMemoryMiB(store, image.hash))
      memory.set(image.hash, neededMiB)
      if (memoryMiB < neededMiB)
        problems.push(`it needs \`memory: ${neededMiB}M\`, because files outside of /usr are kept in memory`)
    }
    for (const problem of problems) {
      const text = `the image ${image.name}: ${problem}`
      namesByProblem.set(text, [...(namesByProblem.get(text) ?? []), name])
    }
  }
  return Array.from(namesByProblem, ([text, names]) => `${names.join(', ')}: ${text}`)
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

/** Builds a guest image in a host's folder, where a running daemon finds it. */
import { fstatSync } from 'node:fs'
import { Socket } from 'node:net'
import { join } from 'node:path'
import type { BuiltImage, BuiltKernel, ImportOptions, ImportResult } from '#api/tasks.ts'
import { errorData } from '#core/base/errors.ts'
import { type builtInImages, type ImageHash, kernelImageName } from '#core/spec/image.ts'
import { parseReference } from '#core/spec/image-reference.ts'
import type { Reporter } from '#images/debian/archive/archive.ts'
import { buildDebian } from '#images/debian/build.ts'
import { hostImage } from '#images/host.ts'
import { type CustomImage, customImage } from '#images/debian/custom.ts'
import { pullFromRegistry, type RegistryPull } from '#images/container/pull.ts'
import { importFile } from '#images/import-file.ts'
import { kernelProgram } from '#images/find-kernel.ts'
import { buildKernel } from '#images/kernel.ts'
import { routerImage } from '#images/debian/router.ts'
import { canShareLayers, UnpackedLayers } from '#images/layers/unpacked.ts'
import { hasSubordinateIds } from '#process/ids/subordinate-ids.ts'
import { ImageStore } from '#images/store.ts'
import { buildTiny } from '#images/tiny.ts'
import { inParallel } from '#core/async/in-parallel.ts'
import { run } from '#process/spawn.ts'
import { paragraph } from '#terminal/print.ts'
import { ProgressLine } from '#terminal/progress-line.ts'
import { Settings } from './settings.ts'

const debianImages = { router: routerImage, host: hostImage }

/**
 * Builds the image `base`, or the user's image `custom`, which extends `base`. Prints its progress on standard error.
 * Throws ViolinError `usage`, `refused`, `tool-missing`, `boot-failed`.
 */
export async function buildImage(
  dir: string,
  base: (typeof builtInImages)[number],
  custom: CustomImage | null
): Promise<BuiltImage> {
  const startedAt = performance.now()
  const store = new ImageStore(imageFolder(dir))
  const seconds = (): number => Math.round((performance.now() - startedAt) / 100) / 10
  if (base !== 'tiny') {
    const image = custom === null ? debianImages[base] : customImage(debianImages[base], custom)
    using progress = new ProgressLine()
    const hash = await buildDebian(image, store, reporterOf(progress, custom === null ? `${base}: ` : ''))
    return { name: image.name, hash, folder: store.rootOf(hash), seconds: seconds() }
  }
  const folder = join(store.folder, 'tiny')
  await buildTiny(folder)
  return { name: base, hash: null, folder, seconds: seconds() }
}

/** Builds the kernel of virtual machines, and prints its progress on standard error. Throws as {@link buildKernel} does. */
export async function buildKernelImage(dir: string): Promise<BuiltKernel> {
  const startedAt = performance.now()
  const store = new ImageStore(imageFolder(dir))
  using progress = new ProgressLine()
  const hash = await buildKernel(store, reporterOf(progress, ''))
  const folder = store.rootOf(hash)
  const release = (await run(join(folder, kernelProgram), ['--version'])).trim()
  const seconds = Math.round((performance.now() - startedAt) / 1_000)
  return { name: kernelImageName, hash, folder, seconds, release }
}

function reporterOf(progress: ProgressLine, prefix: string): Reporter {
  return {
    report: (text) => progress.show(`${prefix}${text}`),
    warn: (text) => progress.report(paragraph(`warning: ${prefix}${text}`, process.stderr))
  }
}

/** Imports an image, and prints its progress on standard error. Throws as {@link importFile} does. */
export async function importFromFile(
  dir: string,
  { file, name, path, alias }: ImportOptions
): Promise<ImportResult> {
  using progress = new ProgressLine()
  const store = new ImageStore(imageFolder(dir))
  const imported = await importFile(file, name, store, (text) => progress.show(text), path ?? callerInput())
  if (alias !== undefined) await store.name(alias, imported.hash)
  if ('disk' in imported) return { ...imported, env: {}, run: '', user: '', command: [], ports: [] }
  await unpackEarly(store, imported.hash, progress)
  const { env, user, argv, ports } = imported.program
  return { name: imported.name, hash: imported.hash, env, run: '', user, command: argv, ports }
}

/** Unpacks a container image on a host that runs such images in namespaces, so that its first start is as fast as later ones. */
async function unpackEarly(store: ImageStore, image: ImageHash, progress: ProgressLine): Promise<void> {
  if (!hasSubordinateIds() || !canShareLayers()) return
  progress.show('unpacking the layers')
  // The start of a machine tries again, and reports the cause.
  await new UnpackedLayers(store.folder).provide(image, true).catch(() => undefined)
}

/** Returns the standard input of the command line (client/base/program.ts). A socket cannot be opened by its path. */
function callerInput(): string | Socket {
  const fd = 3
  return fstatSync(fd).isSocket() ? new Socket({ fd, writable: false }) : `/proc/self/fd/${fd}`
}

/**
 * Pulls a container image from its registry, and prints its progress on standard error. Returns the result as a text.
 * Throws as {@link pullFromRegistry} does.
 */
export async function pullContainer(dir: string, { image }: { readonly image: string }): Promise<string> {
  using progress = new ProgressLine()
  const store = new ImageStore(imageFolder(dir))
  const hash = await pullFromRegistry(image, store, await pullOptions(dir, progress))
  await unpackEarly(store, hash, progress)
  return `${image} (${hash.slice(0, 12)}) is on this host`
}

/** Time in which a registry must answer for the images of a lab, which can run without them. */
const labFindMs = 5_000
/** Images of a lab that are pulled at the same time. */
const maxParallelImages = 8

/** Pulls the images of a lab, and prints the progress. Returns those that cannot be pulled, with the reasons. */
export async function pullLabImages(
  dir: string,
  { images }: { readonly images: readonly string[] }
): Promise<Readonly<Record<string, string>>> {
  using progress = new ProgressLine()
  const store = new ImageStore(imageFolder(dir))
  const options = { ...(await pullOptions(dir, progress)), findMs: labFindMs }
  const failures = new Map<string, string>()
  /** Registries that cannot be reached, with the reasons: asking each of them once is enough. */
  const unreachable = new Map<string, string>()
  await inParallel(images, maxParallelImages, async (image) => {
    const registry = parseReference(image)?.registry ?? ''
    const known = unreachable.get(registry)
    try {
      if (known === undefined) await pullFromRegistry(image, store, options)
      else failures.set(image, known)
    } catch (error: unknown) {
      const { code, message } = errorData(error)
      failures.set(image, message)
      if (code === 'nobody-reachable') unreachable.set(registry, message)
    }
  })
  return Object.fromEntries(failures)
}

async function pullOptions(dir: string, progress: ProgressLine): Promise<RegistryPull> {
  const { insecureRegistries } = await Settings.load(dir, 0, { isReadOnly: true })
  const report = (text: string): void => progress.show(text)
  return { insecureRegistries, env: process.env, report, signal: new AbortController().signal }
}

/** Returns the folder of a host's images. */
export function imageFolder(dir: string): string {
  return join(dir, 'images')
}

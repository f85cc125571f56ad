/** Imports a container image that docker, podman or buildah saved to a file. */
import { copyFile, link, lutimes, mkdir, readFile, rm, symlink, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { errorData, ViolinError } from '#core/base/errors.ts'
import { isName } from '#core/base/name.ts'
import { type ImageHash, kernelImageName } from '#core/spec/image.ts'
import { imageNameOf, parseReference } from '#core/spec/image-reference.ts'
import { busyboxPath } from '#process/guest-system.ts'
import { hostArchitecture } from '../architecture.ts'
import { busyboxCommands } from '../busybox.ts'
import type { ImageStore } from '../store.ts'
import { openImage } from './archive.ts'
import { attributesPath, attributesScript, capabilitiesPath } from './attributes.ts'
import { addGuestFiles } from './guest.ts'
import { applyLayer, openArchive, Unpacked } from './layer.ts'
import { type ImageProgram, programOf, programPath } from './program.ts'
import { FileTree, type FolderNode, imageError } from './tree.ts'

/** Images that `image build` creates. Imported images cannot have these names. */
export const builtInImages = ['tiny', 'router', 'host'] as const

export interface ImportedImage {
  readonly name: string
  readonly hash: ImageHash
  readonly program: ImageProgram
}

/**
 * Imports an image from a file or folder. If `name` is null, the image gets its name in the archive, or else the name
 * of the file. `input` is the path of the file, if that differs from its name, or its content. Throws ViolinError `usage`, `refused`,
 * `too-large`, `tool-missing`, and then leaves no files behind.
 */
export async function importImage(
  file: string,
  name: string | null,
  store: ImageStore,
  report: (text: string) => void,
  input: string | AsyncIterable<Uint8Array> = file
): Promise<ImportedImage> {
  if (name !== null) checkName(name)
  const staging = await store.staging()
  try {
    const unpacked = new Unpacked(join(staging, 'files'))
    await mkdir(unpacked.folder)
    report('reading the archive')
    const { config, layers, reference } = await openImage(input, unpacked)
    const chosen = name ?? checkName(nameOf(reference ?? file))
    const tree = new FileTree()
    for (const [index, layer] of layers.entries()) {
      report(`unpacking layer ${index + 1} of ${layers.length}`)
      const digest = await applyLayer(await openArchive(layer.path), tree, unpacked)
      if (!layer.isChunked && digest !== config.rootfs.diff_ids[index])
        throw imageError(`its layer ${index + 1} is damaged`)
    }
    const busybox = unpacked.nextFile()
    const commands = await busyboxCommands()
    await copyFile(busyboxPath, busybox)
    addGuestFiles(tree, busybox, commands)
    const program = programOf(config)
    const attributes = attributesScript(tree.root)
    const files = new Map<string, string | Buffer>([
      [programPath, JSON.stringify(program)],
      [attributesPath, attributes]
    ])
    // Only virtual machines have users other than root, and they run only on amd64.
    if (attributes.includes(capabilitiesPath) && hostArchitecture === 'amd64')
      files.set(capabilitiesPath, await readFile(new URL('set-capabilities-x64.so', import.meta.url)))
    for (const [place, content] of files) {
      const source = unpacked.nextFile()
      await writeFile(source, content, { mode: place === capabilitiesPath ? 0o700 : 0o600 })
      tree.addFile(place, source)
    }
    report('creating the image')
    await write(tree.root, join(staging, 'root'))
    await rm(unpacked.folder, { recursive: true })
    const hash = await store.seal(staging, 2)
    await store.name(chosen, hash)
    // A topology or a lab of another tool can then name the image as its registry does.
    for (const text of referencesOf(reference)) await store.name(imageNameOf(text), hash)
    return { name: chosen, hash, program }
  } catch (error: unknown) {
    throw importError(file, error)
  } finally {
    await rm(staging, { recursive: true, force: true })
  }
}

/** Adds the name of the file to a refusal. */
export function importError(file: string, error: unknown): unknown {
  const { code, message, remedy } = errorData(error)
  if (code !== 'refused' && code !== 'too-large') return error
  return new ViolinError(code, `${file} cannot be imported: ${message}`, remedy, { cause: error })
}

/**
 * Returns the last part of a reference such as `docker.io/library/nginx:1.25`, or of a file's name such as
 * `nginx.tar.gz`.
 */
function nameOf(reference: string): string {
  return (/([^/]*)\/*$/.exec(reference)?.[1] ?? '')
    .replace(/[.:@].*$/, '')
    .replaceAll('_', '-')
    .toLowerCase()
}

/** Returns the valid references by which users know an image. Podman adds `localhost/` to those that it built. */
function referencesOf(reference: string | null): string[] {
  if (reference === null) return []
  return [reference, reference.replace(/^localhost\//, '')].filter((text) => parseReference(text) !== null)
}

/** Returns the name of an imported image. Throws ViolinError `usage` if it cannot have this one. */
export function checkName(name: string): string {
  const isBuiltIn = [...builtInImages, kernelImageName].some((one) => one === name)
  if (isName(name) && !isBuiltIn) return name
  const why = isBuiltIn ? 'is a built-in image' : 'is not a valid name for an image'
  throw new ViolinError('usage', `${JSON.stringify(name)} ${why}`, 'choose another one: --as NAME')
}

/**
 * Writes a folder of the tree to a path. No file can be written elsewhere, because this function creates every folder.
 */
async function write(folder: FolderNode, path: string): Promise<void> {
  await mkdir(path)
  for (const [name, node] of folder.children) {
    const place = join(path, name)
    if (node.kind === 'folder') await write(node, place)
    else if (node.kind === 'link') await symlink(node.target, place)
    else await link(node.source, place)
    const { modified = 0 } = node.attributes ?? {}
    await lutimes(place, modified, modified)
  }
}

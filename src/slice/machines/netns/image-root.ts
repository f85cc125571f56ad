/**
 * Prepares the root of a `netns` machine with an image: an overlay of the image's layers, with the changes in memory. A host
 * whose kernel cannot do that stores the changes on its disk, or else a plain copy of the image.
 */
import { existsSync } from 'node:fs'
import { mkdir, mkdtemp } from 'node:fs/promises'
import { basename, dirname, join } from 'node:path'
import { errorData, ViolinError } from '#core/base/errors.ts'
import { storedBytesOf } from '#images/disk/holes.ts'
import { isContainerImage, readManifest, readRoot } from '#images/layers/stored.ts'
import { unpackTree } from '#images/layers/unpack.ts'
import { unpackedLayersOf } from '#images/layers/unpacked.ts'
import { busyboxPath } from '#process/guest-system.ts'
import { programPath } from '#process/programs.ts'
import { run } from '#process/spawn.ts'
import { removeGuestFiles } from '#process/trees/guest-files.ts'
import { unpackedMount } from '../../contract.ts'

/** An overlay in a user namespace needs Linux 5.11, and attributes of its upper layer, which a tmpfs has from Linux 6.6 on. */
export type RootKind = 'overlay in memory' | 'overlay on disk' | 'copy on disk'

/** The folders of a root that is not mounted yet (image-root.sh). */
export const stagingFolders = ['upper', 'work', 'merged'] as const
/** The folder with these in the machine's own folder, unless they are in memory. */
export const stagingName = 'root'

export interface ImageRoot extends Disposable {
  /** The folders of the lower layers, lowest first; none: the root is a plain copy. */
  readonly layers: readonly string[]
  /** The folder with {@link stagingFolders}; null: they are in memory. */
  readonly staging: string | null
  readonly isContainer: boolean
  /** The size of the image's files. */
  readonly bytes: number
}

const probeScript = `works() {
  /busybox mkdir -p /disk/lower/folder $1/upper $1/work $1/merged &&
    /busybox mount -t overlay -o userxattr,lowerdir=/disk/lower,upperdir=$1/upper,workdir=$1/work overlay $1/merged &&
    /busybox rmdir $1/merged/folder && /busybox mkdir $1/merged/folder
}
if works /memory; then echo overlay in memory; elif works /disk; then echo overlay on disk; else echo copy on disk; fi`

let rootKind: Promise<RootKind> | null = null
const imageBytes = new Map<string, number>()
/** The images that this slice has unpacked itself, by their folders. */
const ownTrees = new Map<string, { readonly ready: Promise<string>; users: number }>()

/** Tries once what this host can mount. `folder`: that of the slice's machines. Throws the errors of bubblewrap. */
export function findRootKind(folder: string): Promise<RootKind> {
  rootKind ??= probe(folder).catch((error: unknown) => {
    rootKind = null
    throw error
  })
  return rootKind
}

async function probe(folder: string): Promise<RootKind> {
  const disk = await mkdtemp(join(folder, '.probe-'))
  try {
    const jail = ['--unshare-user', '--uid', '0', '--gid', '0', '--cap-add', 'ALL', '--die-with-parent']
    const mounts = ['--ro-bind', busyboxPath, '/busybox', '--tmpfs', '/memory', '--bind', disk, '/disk']
    // Only this user namespace can empty the kernel's own folder in `work`.
    const script = `${probeScript}\n/busybox chmod -R u+rwx /disk/work; exit 0`
    return (
      await run(programPath('bwrap'), [...jail, ...mounts, '--', '/busybox', 'sh', '-c', script])
    ).trim() as RootKind
  } finally {
    await removeGuestFiles(disk)
  }
}

/** `folder`: the machine's own. The caller disposes of the result when the machine has ended. Throws ViolinError `boot-failed`. */
export async function prepareRoot(
  image: string,
  hasUsers: boolean,
  folder: string,
  kind: RootKind
): Promise<ImageRoot> {
  const staging = kind === 'overlay in memory' ? null : join(folder, stagingName)
  try {
    const isContainer = isContainerImage(image)
    const bytes = imageBytes.getOrInsertComputed(image, () =>
      isContainer ? storedBytesOf(readManifest(image)) : 0
    )
    const root = { staging, isContainer, bytes, [Symbol.dispose]: () => undefined }
    if (staging !== null) {
      await mkdir(staging)
      if (kind === 'copy on disk')
        await unpackTree(readRoot(image), staging, 'merged', { hasUsers, isLenient: true })
    }
    if (kind === 'copy on disk') return { ...root, layers: [] }
    const layers = unpackedLayersOf(image, hasUsers).map(({ name }) => join(unpackedMount, name))
    if (layers.every((path) => existsSync(path))) return { ...root, layers }
    return { ...root, ...(await useOwnTree(image, hasUsers, dirname(folder))) }
  } catch (error: unknown) {
    const message = `its image could not be unpacked: ${errorData(error).message}`
    throw new ViolinError('boot-failed', message, 'free some space on the disk of its host', { cause: error })
  }
}

/** Returns the whole image as one layer, for a slice with which the daemon cannot share the unpacked layers. */
async function useOwnTree(
  image: string,
  hasUsers: boolean,
  folder: string
): Promise<Pick<ImageRoot, 'layers'> & Disposable> {
  const key = `${basename(image)} ${hasUsers}`
  const tree = ownTrees.getOrInsertComputed(key, () => ({
    ready: unpackOwnTree(image, hasUsers, folder),
    users: 0
  }))
  tree.users++
  try {
    const release = (): void => {
      tree.users--
    }
    return { layers: [await tree.ready], [Symbol.dispose]: release }
  } catch (error: unknown) {
    if (ownTrees.get(key) === tree) ownTrees.delete(key)
    throw error
  }
}

/** Unused trees stay until the next one is needed, so that a restart finds its own. */
async function unpackOwnTree(image: string, hasUsers: boolean, folder: string): Promise<string> {
  const unused = [...ownTrees].filter(([, { users }]) => users === 0)
  for (const [key] of unused) ownTrees.delete(key)
  for (const [, { ready }] of unused) await removeGuestFiles(dirname(await ready))
  const parent = await mkdtemp(join(folder, '.image-'))
  try {
    await unpackTree(readRoot(image), parent, 'tree', { hasUsers, isLenient: true })
    return join(parent, 'tree')
  } catch (error: unknown) {
    await removeGuestFiles(parent)
    throw error
  }
}

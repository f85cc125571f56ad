/** Unpacks Debian packages and their dependencies into a root file system. */
import { chmod, link, mkdir, mkdtemp, rm, symlink, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { ViolinError } from '#core/base/errors.ts'
import { withDependencies } from '#core/debian/dependencies.ts'
import type { ServiceNeeds } from '#core/debian/service-needs.ts'
import { hostArchitecture } from '../architecture.ts'
import { TreeBuilder } from '../container/tree-builder.ts'
import { progressText } from '../download/resume.ts'
import { type FolderNode, ofRoot, resolve } from '../layers/tree.ts'
import {
  type ArchivePackage,
  downloadPackage,
  fetchIndex,
  refuseUnpacking,
  type Reporter,
  sizeOf
} from './archive/archive.ts'
import type { Suite } from './archive/suites.ts'
import { entriesOf, installScriptOf } from './archive/unpack.ts'
import { applyInstallScripts } from './install-scripts.ts'

const parallelDownloads = 8
/** Links into /usr. Some packages still have files below these names. */
const mergedFolders: readonly string[] = ['bin', 'lib', 'sbin']
/** Documentation and translations, which machines get only from requested packages. */
const documentation = /^\.\/usr\/share\/(doc|man|locale|info)\//
/** Every image has this package as a dependency. It must not replace the `awk` of busybox, because it buffers its input. */
const defaultAwk = 'mawk'

/**
 * Creates the folder `root` with the newest packages of the suites. `requested` are the names that the user has added.
 * Returns the accounts and folders that their services need. Throws ViolinError: `refused` for a missing package, and `boot-failed` for a failed download.
 */
export async function unpackPackages(
  suites: readonly Suite[],
  names: readonly string[],
  root: string,
  reporter: Reporter,
  requested: readonly string[] = []
): Promise<ServiceNeeds> {
  // Without a network, pauses between the attempts would delay each start of a lab by 7 s.
  const index = await fetchIndex(suites, hostArchitecture, { ...reporter, firstPauseMs: 0 }).catch(
    failDownload
  )
  const packages = withDependencies(index, names)
  // The tree resolves links, so that an absolute one never leads to a file of the host.
  const tree = new TreeBuilder()
  for (const name of mergedFolders) {
    tree.addFolder(`usr/${name}`, ofRoot(0o755))
    tree.add(name, { kind: 'link', attributes: ofRoot(0o777), target: `usr/${name}` })
  }
  const contents = await mkdtemp(`${root}-`)
  try {
    const scripts: string[] = []
    let count = 0
    for await (const [name, file] of downloadAll(packages, reporter)) {
      const isRequested = requested.includes(name)
      await addPackage(tree, file, join(contents, String(++count)), isRequested).catch(refuseUnpacking(name))
      if (name !== defaultAwk || isRequested)
        scripts.push(await installScriptOf(file).catch(refuseUnpacking(name)))
    }
    const needs = await applyInstallScripts(tree, scripts)
    await writeFolder(tree.root, root)
    // The users of slices must enter it, whatever the umask.
    await chmod(root, 0o755)
    return needs
  } finally {
    await rm(contents, { recursive: true, force: true })
  }
}

/** Yields the packages in their order, so that the same one wins on every host if two have the same file. */
async function* downloadAll(
  packages: readonly ArchivePackage[],
  { report }: Reporter
): AsyncGenerator<readonly [string, Buffer]> {
  const totalBytes = packages.reduce((sum, listed) => sum + sizeOf(listed), 0)
  const received = new Map<string, number>()
  const download = async (listed: ArchivePackage): Promise<readonly [string, Buffer]> => {
    const file = await downloadPackage(listed, (bytes) => {
      received.set(listed.name, bytes)
      const allBytes = [...received.values()].reduce((sum, one) => sum + one, 0)
      report(`downloading ${packages.length} packages: ${progressText(allBytes, totalBytes)}`)
    })
    return [listed.name, file]
  }
  for (let at = 0; at < packages.length; at += parallelDownloads) {
    const downloads = packages.slice(at, at + parallelDownloads).map(download)
    yield* await Promise.all(downloads).catch(failDownload)
  }
}

function failDownload(error: unknown): never {
  if (!(error instanceof ViolinError) || error.code !== 'refused') throw error
  // The error of a connection names the server, and has a more specific remedy.
  const isOfConnection = error.cause instanceof ViolinError && error.cause.cause !== undefined
  const { message: reason, remedy } = isOfConnection ? (error.cause as ViolinError) : error
  const message = `cannot download the Debian packages of the image: ${reason}`
  throw new ViolinError('boot-failed', message, remedy, { cause: error })
}

/** Adds the entries of a package to the tree. Their contents go to files whose paths begin with `prefix`. */
async function addPackage(
  tree: TreeBuilder,
  file: Buffer,
  prefix: string,
  hasDocumentation: boolean
): Promise<void> {
  let count = 0
  for await (const { kind, name, target, mode, size, body } of entriesOf(file)) {
    if (kind === 'device' || kind === 'pipe' || (!hasDocumentation && documentation.test(name))) continue
    // As in dpkg, a folder and a link to a folder do not replace each other.
    if (resolve(tree.root, name)?.node.kind === 'folder') continue
    const attributes = ofRoot(mode)
    if (kind === 'folder') tree.addFolder(name, attributes)
    else if (kind === 'link') tree.add(name, { kind, attributes, target })
    else if (kind === 'hard-link') tree.addHardLink(name, target)
    else {
      const source = `${prefix}-${count++}`
      await writeFile(source, body, { mode: (mode & 0o111) === 0 ? 0o644 : 0o755 })
      tree.add(name, { kind, attributes, source, at: 0, bytes: size })
    }
  }
}

async function writeFolder({ children }: FolderNode, path: string): Promise<void> {
  await mkdir(path)
  for (const [name, node] of children) {
    if (node.kind === 'folder') await writeFolder(node, join(path, name))
    else if (node.kind === 'link') await symlink(node.target, join(path, name))
    else if (node.kind === 'file') await link(node.source, join(path, name))
  }
}

/** Decides which bound folders of a lab its nodes mount. The others are mirrored or copied (shared-folders.ts). */
import { type Bind, bindMarksOf } from '#core/files/lab-binds.ts'
import { takesChanges } from '#core/files/lab-paths.ts'
import { servicePaths } from '#core/routing/config-paths.ts'
import { contentAt } from '#core/spec/line-ends.ts'
import type { EntityFile } from '#core/spec/spec.ts'
import { isEntityPath } from '#core/spec/stored-files.ts'
import { isMountPoint, maxVolumes } from '#core/spec/words.ts'
import { systemFolders } from '#topology/files.ts'
import { imageReference, type MissingImages } from '../container.ts'
import type { ForeignFile, ForeignLab, ForeignNode, Notes, Place } from '../foreign.ts'
import { frrSourcesOf } from '../services/frr.ts'
import { bindsOf, withOwnBinds } from './shared-folders.ts'

/** The folders that the nodes of a lab mount. */
export interface LabMounts {
  /** It has the folder of the lab, and runs these nodes. */
  readonly host: string
  /** The real path of the lab's folder. */
  readonly folder: string
  /** Paths in that folder. */
  readonly sources: ReadonlySet<string>
}

/** A node with one of its bound folders. */
interface FolderUse extends Bind {
  readonly node: ForeignNode
  readonly place: Place
  /** With their paths in the node. */
  readonly files: readonly EntityFile[]
}

/** Returns the paths of the folders in a lab that its nodes bind, and that may get their changes. */
export function boundSourcesOf({ nodes }: ForeignLab): string[] {
  return [...new Set(nodes.flatMap(usesOf).map(({ source }) => source))].filter(takesChanges)
}

/** Returns the sources that are mirrored in all their nodes, unless they are mounted. None of them becomes a copy. */
export function mirroredSourcesOf({ nodes }: ForeignLab, missingImages: MissingImages): Set<string> {
  const uses = nodes.flatMap(usesOf)
  const isSure = (use: FolderUse): boolean =>
    obstacleOf(use, missingImages) === null &&
    bindMarksOf(use, innerPathsOf(use)).every((mark) => isEntityPath(mark))
  const others = uses.filter((use) => !isSure(use))
  const isFree = (use: FolderUse): boolean => !others.some(({ source }) => areNested(source, use.source))
  return new Set(uses.filter(isFree).map(({ source }) => source))
}

function innerPathsOf({ node, path }: FolderUse): string[] {
  return node.files.map((file) => file.bind?.path ?? file.path).filter((one) => one.startsWith(`${path}/`))
}

/** What the host says about a source. */
export interface MountHost {
  /** Returns why it cannot be mounted; null: it can. */
  readonly problemOf: (source: string) => string | null
  /** Returns whether running machines mount it. */
  readonly isMounted: (source: string) => boolean
}

/** Returns the sources that can be mounted, and adds a note for each other one. */
export function chooseSources(
  { nodes }: ForeignLab,
  missingImages: MissingImages,
  { problemOf, isMounted }: MountHost,
  notes: Notes
): Set<string> {
  const uses = nodes.flatMap(usesOf)
  const problems = new Map<FolderUse, string>()
  for (const use of uses) {
    const problem =
      obstacleOf(use, missingImages) ??
      (isMounted(use.source) ? null : conversionOf(use)) ??
      problemOf(use.source)
    if (problem !== null) problems.set(use, problem)
  }
  // The loop also visits the entries that it adds.
  for (const [unmounted, problem] of problems)
    for (const use of uses) if (!problems.has(use) && overlaps(use, unmounted)) problems.set(use, problem)
  for (const [{ source, place }, problem] of problems)
    if (takesChanges(source)) notes.add(place, 'files', `${source} is not mounted, because ${problem}`)
  const mounted = uses.filter((use) => !problems.has(use))
  for (const use of mounted) {
    const file = windowsFileOf(use)
    if (file !== null)
      notes.add(use.place, 'files', `${file} keeps the line ends of Windows; save it with those of Unix`)
  }
  return new Set(mounted.map(({ source }) => source))
}

export function mountedFilesOf({ nodes }: ForeignLab, { sources }: LabMounts): unknown {
  const uses = new Map(nodes.flatMap(usesOf).map((use) => [use.source, use]))
  return [...sources].map((source) => uses.get(source)?.files.map(({ path, data }) => [path, data]))
}

export function withMounts(node: ForeignNode, { sources }: LabMounts): ForeignNode {
  const mounts = usesOf(node).flatMap(({ path, source, isReadOnly }) =>
    sources.has(source) ? { path, source, isReadOnly } : []
  )
  if (mounts.length === 0) return node
  const isHidden = ({ path, bind }: ForeignFile): boolean =>
    bind === undefined && node.shared?.some((folder) => path.startsWith(`${folder.path}/`)) === true
  const shared = node.shared?.filter(({ source }) => !sources.has(source)) ?? []
  return { ...node, mounts, shared, files: node.files.filter((file) => !isHidden(file)) }
}

/** Returns the words with which a machine mounts the folders of its node. */
export function mountWords({ mounts }: ForeignNode, lab: LabMounts | undefined): Record<string, unknown> {
  if (mounts === undefined || lab === undefined) return {}
  const readonly = mounts.flatMap(({ path, isReadOnly }) => (isReadOnly ? path : []))
  return {
    on: lab.host,
    // As any other node, it restarts with fresh files.
    keep: false,
    volumes: Object.fromEntries(mounts.map(({ path, source }) => [path, `${lab.folder}/${source}`])),
    ...(readonly.length > 0 && { readonly })
  }
}

function usesOf(node: ForeignNode): FolderUse[] {
  const binds = bindsOf(node)
  const others = (node.shared ?? []).flatMap(({ path, source, place, files }) => {
    if (binds.some((bind) => bind.path === path)) return []
    const inside = files.map((file) => ({ ...file, path: path + file.path }))
    return { path, source, place, isReadOnly: false, files: inside }
  })
  return [...binds, ...others].map((use) => ({ ...use, node }))
}

/** Returns why a node would work worse with the folder itself than with a mirror or a copy; null: it would not. */
function obstacleOf(use: FolderUse, missingImages: MissingImages): string | null {
  const { node, path, source } = use
  if (!takesChanges(source)) return `${source} is hidden or outside the lab`
  if (node.disk !== undefined) return `${node.name} is a virtual machine`
  if (!isEntityPath(path) || !isMountPoint(path)) return `nothing can be mounted at ${path}`
  if (systemFolders.test(path) || (!hasOwnImage(node, missingImages) && isConverted(node, path)))
    return `VIOLIN has files of its own in ${path}`
  if (path.endsWith('/.ssh')) return `sshd checks the owner of ${path}`
  if (bindsOf(node).length > maxVolumes) return `${node.name} binds more than ${maxVolumes} folders`
  // The mount point of the inner bind may not exist.
  const isInner = (file: ForeignFile): boolean => file.bind?.path !== path && file.path.startsWith(`${path}/`)
  return use.isReadOnly && node.files.some(isInner) ? `another bind lies in the read-only ${path}` : null
}

/** Returns why a folder needs a mirror that converts line ends; null: it needs none. */
function conversionOf(use: FolderUse): string | null {
  const file = windowsFileOf(use)
  return file !== null && hasConvertingMirror(use) ? `${file} needs Unix line ends` : null
}

/** Returns the path in the lab of a script or a configuration with the line ends of Windows; null: there is none. */
function windowsFileOf({ path, source, files }: FolderUse): string | null {
  const found = files.find((file) => contentAt(file.path, file.data).length !== file.data.length)
  return found === undefined ? null : source + found.path.slice(path.length)
}

/** The mirror of a shared folder copies all bytes unchanged. */
function hasConvertingMirror({ node, path }: FolderUse): boolean {
  return !withOwnBinds([node], 'netns').some(({ shared }) => shared?.some((one) => one.path === path))
}

function hasOwnImage({ image }: ForeignNode, missingImages: MissingImages): boolean {
  const reference = image && imageReference(image.reference)
  return reference !== null && !missingImages.has(reference)
}

/** Returns whether an image of VIOLIN has its programs in a folder, or the configurations of the services that VIOLIN starts. */
function isConverted(node: ForeignNode, folder: string): boolean {
  const ownPaths = [...servicePaths, `${frrSourcesOf(node).folder}/`]
  return /^(?:\/usr)?\/s?bin\//.test(`${folder}/`) || ownPaths.some((path) => path.startsWith(`${folder}/`))
}

/** A node must see what another one writes, and a mirror reaches no folder below a mount. */
function overlaps(one: FolderUse, other: FolderUse): boolean {
  return areNested(one.source, other.source) || (one.node === other.node && areNested(one.path, other.path))
}

function areNested(one: string, other: string): boolean {
  return `${one}/`.startsWith(`${other}/`) || other.startsWith(`${one}/`)
}

/** Builds the top layer of a container image, with what machines need: mount points, and busybox for missing commands. */
import { dirname, join } from 'node:path/posix'
import { parentFolders } from '#core/spec/stored-files.ts'
import {
  type FileNode,
  type FolderNode,
  nodeAt,
  ofRoot,
  resolve,
  stackLayers,
  type TreeNode,
  walk
} from '../layers/tree.ts'
import { ownFolder, toolsFolder } from '../layout.ts'
import { imageError } from './errors.ts'
import { TreeBuilder } from './tree-builder.ts'

const busyboxPath = `/${ownFolder}/busybox`

/** The scripts that boot a virtual machine write to these from outside the image, where a link would point elsewhere. */
const realFolders = ['etc', 'usr', 'usr/lib']
/** Folders that are empty in the image, because machines mount or fill them. */
const emptyFolders = ['dev', 'proc', 'sys', 'usr/lib/modules', ownFolder]
/** Folders that every machine has, with their modes if the image lacks them. */
const usualFolders = { tmp: 0o1777, root: 0o700, 'usr/bin': 0o755, var: 0o755 }
/** Files that VIOLIN provides for each machine. */
const removedPaths = ['violin', ...['fstab', 'hostname', 'hosts', 'resolv.conf'].map((name) => `etc/${name}`)]
/** Names in /lib that become links to /usr/lib, in images whose /lib is a separate folder. */
const ownLinks = ['violin', 'modules']

export interface Busybox {
  readonly program: FileNode
  /** The program of run-busybox.c. */
  readonly standIn: FileNode
  readonly commands: readonly string[]
}

/** `layers`: the image's own, lowest first. Throws ViolinError `refused`. */
export function guestLayer(layers: readonly FolderNode[], busybox: Busybox): FolderNode {
  const image = stackLayers(layers)
  const layer = new TopLayer(image)
  for (const path of realFolders)
    if (![undefined, 'folder'].includes(nodeAt(image, path)?.kind))
      throw imageError(`its /${path} is not a folder, and machines cannot boot from such an image`)
  // An overlay lists the whiteouts of a folder that only one layer has, as names that cannot be opened.
  for (const path of foldersWithWhiteouts(layers))
    if (!emptyFolders.some((empty) => `${path}/`.startsWith(`${empty}/`))) layer.repeatFolder(path)
  for (const path of emptyFolders) layer.putEmptyFolder(path, 0o755)
  if (nodeAt(image, 'run')?.kind !== 'folder') addRunFolder(layer, image)
  for (const [path, mode] of Object.entries(usualFolders))
    if (nodeAt(image, path) === null) layer.putEmptyFolder(path, mode)
  if (nodeAt(image, 'etc') === null) layer.putEmptyFolder('etc', 0o755)
  // A machine without an init replaces this file, and would follow a link.
  const inittab = nodeAt(image, 'etc/inittab')?.kind === 'file' ? [] : ['etc/inittab']
  for (const path of [...removedPaths, ...inittab])
    if (nodeAt(image, path) !== null) layer.put(path, { kind: 'whiteout' })
  for (const name of ['bin', 'lib']) if (nodeAt(image, name) === null) layer.putLink(name, `usr/${name}`)
  const lib = resolve(image, 'lib')
  if (lib?.node.kind === 'folder' && lib.path !== 'usr/lib')
    for (const name of ownLinks) layer.putLink(`lib/${name}`, `/usr/lib/${name}`)
  addCommands(layer, image, busybox)
  return layer.root
}

/** Machines mount /run, so it must be a folder. If the image has a link there, each entry of its target gets a link. */
function addRunFolder(layer: TopLayer, image: FolderNode): void {
  layer.putEmptyFolder('run', 0o755)
  const target = resolve(image, 'run')
  if (target?.node.kind !== 'folder') return
  for (const name of target.node.children.keys())
    if (name !== 'violin') layer.putLinkAt(`run/${name}`, join('/', target.path, name))
}

function foldersWithWhiteouts(layers: readonly FolderNode[]): Set<string> {
  const folders = new Set<string>()
  for (const layer of layers)
    for (const [path, { kind }] of walk(layer)) if (kind === 'whiteout') folders.add(dirname(path))
  return folders
}

/** Adds all commands in a folder for the machine's scripts, and in /usr/bin those that the image lacks. */
function addCommands(layer: TopLayer, image: FolderNode, { program, standIn, commands }: Busybox): void {
  layer.put(`${ownFolder}/busybox`, program)
  for (const name of commands) {
    layer.putLink(`${toolsFolder}/${name}`, busyboxPath)
    const isPresent = ['bin', 'sbin', 'usr/bin', 'usr/sbin'].some(
      (folder) => nodeAt(image, `${folder}/${name}`) !== null
    )
    if (isPresent) continue
    // Through a stand-in, the process of a script would get the name of the shell.
    if (name === 'sh') layer.putLink('usr/bin/sh', busyboxPath)
    else layer.put(`usr/bin/${name}`, standIn)
  }
  // The scripts start the shell by this path.
  if (resolve(image, 'bin') !== null && nodeAt(image, 'bin/sh') === null) layer.putLink('bin/sh', busyboxPath)
}

/** A layer whose paths follow the links of the image below it. */
class TopLayer {
  readonly #image: FolderNode
  readonly #builder = new TreeBuilder()

  constructor(image: FolderNode) {
    this.#image = image
  }

  get root(): FolderNode {
    return this.#builder.root
  }

  put(path: string, node: Exclude<TreeNode, FolderNode>): void {
    this.#builder.add(this.#placeOf(path), node)
  }

  putLink(path: string, target: string): void {
    this.putLinkAt(this.#placeOf(path), target)
  }

  /** Follows no link of the image, for a path in a folder that replaces one. */
  putLinkAt(place: string, target: string): void {
    this.#builder.add(place, { kind: 'link', attributes: ofRoot(0o777), target })
  }

  /** Adds a folder as the image has it, unless a later layer has replaced it. */
  repeatFolder(path: string): void {
    const below = resolve(this.#image, path)
    if (below?.node.kind === 'folder' && below.path === path)
      this.#builder.addFolder(this.#placeOf(path), below.node.attributes)
  }

  putEmptyFolder(path: string, mode: number): void {
    const below = nodeAt(this.#image, path)
    const folder = this.#builder.addFolder(this.#placeOf(path), ofRoot(mode))
    folder.isOpaque = below?.kind === 'folder' && below.children.size > 0
  }

  /** Returns a path without links. The folders above it get the attributes that they have in the image. */
  #placeOf(path: string): string {
    const parent = path.startsWith(`${ownFolder}/`) ? null : resolve(this.#image, dirname(path))
    const place =
      parent?.node.kind === 'folder' ? `${parent.path}/${path.slice(path.lastIndexOf('/') + 1)}` : path
    for (const folder of parentFolders(place.replace(/^\//, ''))) {
      const below = nodeAt(this.#image, folder)
      if (below?.kind === 'folder' && nodeAt(this.root, folder) === null)
        this.#builder.addFolder(folder, below.attributes)
    }
    return place
  }
}

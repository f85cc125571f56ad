/**
 * Adds the parts to a container image that machines need to boot: folders, and busybox for the commands that the image
 * lacks.
 */
import { ownFolder, toolsFolder } from '../layout.ts'
import { type FileTree, imageError } from './tree.ts'

const busybox = `${ownFolder}/busybox`

/**
 * Paths that must be folders, not links. The scripts that boot a machine write to them from outside the image, where a
 * link would point elsewhere.
 */
const realFolders = ['etc', 'root', 'run', 'usr', 'usr/lib', 'usr/bin', 'var', 'var/log']
/** Folders that are empty in the image, because machines mount or fill them. */
const emptyFolders = ['dev', 'proc', 'sys', 'tmp', 'usr/lib/modules', ownFolder]
/** Folders that every machine has, with the content that the image gives them. */
const usualFolders = ['mnt', 'var/tmp']
/** Files that VIOLIN provides for each machine. */
const removedPaths = ['violin', ...['fstab', 'hostname', 'hosts', 'resolv.conf'].map((name) => `etc/${name}`)]
/** Names in /lib that become links to /usr/lib, in images whose /lib is a separate folder. */
const ownLinks = ['violin', 'modules']

/**
 * Adds the parts that machines need. `source` is the file of busybox, and `commands` are its commands. Throws
 * ViolinError `refused`.
 */
export function addGuestFiles(tree: FileTree, source: string, commands: readonly string[]): void {
  tree.nextLayer()
  for (const path of realFolders) {
    if (tree.find(path) === null) tree.addFolder(path)
    if (tree.findFolder(path)?.path !== path)
      throw imageError(`its /${path} is not a folder, and machines cannot boot from such an image`)
  }
  for (const path of [...removedPaths, ...emptyFolders]) tree.remove(path)
  // A machine without an init replaces this file, and would follow a link.
  if (tree.find('etc/inittab')?.kind !== 'file') tree.remove('etc/inittab')
  for (const path of emptyFolders) tree.addFolder(path)
  for (const path of usualFolders) if (tree.find(path)?.kind !== 'folder') tree.addFolder(path)
  for (const name of ['bin', 'lib']) if (tree.find(name) === null) tree.addLink(name, `usr/${name}`)
  if (tree.findFolder('lib')?.path !== 'usr/lib')
    for (const name of ownLinks) {
      tree.remove(`lib/${name}`)
      tree.addLink(`lib/${name}`, `/usr/lib/${name}`)
    }
  addBusybox(tree, source, commands)
}

/** Adds all commands in a folder for the machine's scripts, and in /usr/bin those that the image lacks. */
function addBusybox(tree: FileTree, source: string, commands: readonly string[]): void {
  tree.addFile(busybox, source)
  const folders = ['bin', 'sbin', 'usr/bin', 'usr/sbin'].map((path) => tree.findFolder(path))
  for (const name of commands) {
    tree.addLink(`${toolsFolder}/${name}`, `/${busybox}`)
    if (!folders.some((folder) => folder?.children.has(name))) tree.addLink(`usr/bin/${name}`, `/${busybox}`)
  }
  // The scripts start the shell by this path.
  if (tree.find('bin/sh') === null) tree.addLink('bin/sh', `/${busybox}`)
}

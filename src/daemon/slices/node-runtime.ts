/** Gives a slice's jail the daemon's own Node, with the files that it loads when it starts. */
import { basename, join } from 'node:path'

/** Folders of libraries that each jail has. */
export const libraryFolders: readonly string[] = ['/usr/lib', '/usr/lib64', '/lib', '/lib64']
/** Debian's Node loads some of its own modules from here. */
const builtInModules = '/usr/share/nodejs'
/** Node and its own libraries are in `bin` and `lib` of this folder, as in the installations that have such libraries. */
const prefix = '/node'
/** Path of Node in the jail. */
export const jailNode: string = join(prefix, 'bin/node')

/** Read before any thread starts: Node's report waits for each thread, and the relay thread blocks for seconds. */
const libraries: readonly string[] = ownLibraries(loadedLibraries())

/** Returns the arguments of bubblewrap. They must follow its `--clearenv`. */
export function nodeArguments(): string[] {
  const folder = join(prefix, 'lib')
  return [
    [prefix, join(prefix, 'bin'), folder, '/usr/share'].flatMap((path) => ['--dir', path]),
    ['--ro-bind', process.execPath, jailNode, '--ro-bind-try', builtInModules, builtInModules],
    libraries.flatMap((path) => ['--ro-bind', path, join(folder, basename(path))]),
    libraries.length === 0 ? [] : ['--setenv', 'LD_LIBRARY_PATH', folder]
  ].flat()
}

/** Returns the libraries that the jail's loader would not find, such as those of conda or in /usr/local. */
export function ownLibraries(loaded: readonly string[]): string[] {
  const isSystems = (path: string): boolean =>
    libraryFolders.some(
      (folder) => path.startsWith(folder) && /^(\/\w+-linux-gnu)?\/[^/]+$/.test(path.slice(folder.length))
    )
  // Native modules, and VIOLIN's own libraries, have no version in their names. They are parts of the program.
  return loaded.filter((path) => /^\/.*\.so\.[\d.]+$/.test(path) && !isSystems(path))
}

/** Returns the paths by which the loader found the libraries of this process. */
function loadedLibraries(): readonly string[] {
  return (process.report.getReport() as { readonly sharedObjects: readonly string[] }).sharedObjects
}

/** Gives a jail a program of this package and this process's own Node, with the files that it loads when it starts. */
import { lstatSync, readlinkSync } from 'node:fs'
import { basename, join } from 'node:path'

/** Folders of libraries that each jail has. */
const libraryFolders: readonly string[] = ['/usr/lib', '/usr/lib64', '/lib', '/lib64']
/** Debian's Node loads some of its own modules from here. */
const builtInModules = '/usr/share/nodejs'
/** Node and its own libraries are in `bin` and `lib` of this folder, as in the installations that have such libraries. */
const prefix = '/node'
/** Path of Node in the jail. */
export const jailNode: string = join(prefix, 'bin/node')

/** The root of the program in the jail. */
export const programFolder = '/program'
/** Options of setpriv. */
export const dropCapabilities: readonly string[] = [
  '--inh-caps=-all',
  '--ambient-caps=-all',
  '--bounding-set=-all',
  '--no-new-privs'
]

export interface JailedProgram {
  /** Files and folders below a common root, which keep their relative paths in the jail. */
  readonly root: string
  readonly parts: readonly string[]
  /** The program itself, relative to the root. */
  readonly main: string
  /** Folders of its native modules, by name. */
  readonly modules: ReadonlyMap<string, string>
}

/** Read before any thread starts: Node's report waits for each thread, and the relay thread blocks for seconds. */
const libraries: readonly string[] = ownLibraries(loadedLibraries())

/** Returns the arguments of bubblewrap that mount a program. They must follow its `--clearenv` and `--dir /usr`. */
export function programArguments(program: JailedProgram): string[] {
  return [
    parentsOf(program).flatMap((path) => ['--dir', path]),
    libraryArguments(),
    nodeArguments(),
    program.parts.flatMap((part) => ['--ro-bind-try', join(program.root, part), join(programFolder, part)]),
    [...program.modules].flatMap(([name, path]) => ['--ro-bind', path, join(programFolder, moduleAt(name))])
  ].flat()
}

/** Returns the arguments of bubblewrap that mount the libraries of the host. */
export function libraryArguments(): string[] {
  return libraryFolders.flatMap(systemFolder)
}

/** Returns the arguments of bubblewrap that mount Node. */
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

/** Returns the path of a module in the jail, relative to the program's root. */
function moduleAt(name: string): string {
  return join('node_modules', name)
}

/** Returns the folders between the program's root and its parts. */
function parentsOf(program: JailedProgram): string[] {
  const parents = new Set<string>()
  for (const part of [...program.parts, ...[...program.modules.keys()].map(moduleAt)]) {
    const names = part.split('/')
    for (let depth = 0; depth < names.length; depth++)
      parents.add(join(programFolder, ...names.slice(0, depth)))
  }
  return [...parents]
}

/** Returns the arguments for a folder of libraries, which is a symbolic link on some hosts. */
function systemFolder(path: string): string[] {
  const link = lstatSync(path, { throwIfNoEntry: false })?.isSymbolicLink() === true
  return link ? ['--symlink', readlinkSync(path), path] : ['--ro-bind-try', path, path]
}

/**
 * Finds modules with machine code. A bundle cannot contain them, so they stay in a node_modules folder near the bundle.
 */
import { readFileSync } from 'node:fs'
import { findPackageJSON } from 'node:module'
import { dirname, extname } from 'node:path'
import { pathToFileURL } from 'node:url'

/** Packages with machine code. They are not in the bundle, but loaded from node_modules. */
export const nativeModules = ['classic-level', 'koffi'] as const

/** Extensions of files that are needed at run time. */
const runtimeExtensions: ReadonlySet<string> = new Set(['.js', '.cjs', '.mjs', '.json', '.node'])
const excludedPaths = /musl|\/(deps|doc|vendor|test)(\/|$)/

interface Manifest {
  readonly dependencies?: Readonly<Record<string, string>>
  readonly optionalDependencies?: Readonly<Record<string, string>>
}

/**
 * Returns the folders of modules and of all their dependencies, by module name. Resolves each name as Node does,
 * because a package manager may install a module in this package, beside it or elsewhere. Throws if a module is
 * missing.
 */
export function moduleFolders(...names: readonly string[]): ReadonlyMap<string, string> {
  const folders = new Map<string, string>()
  const waiting = names.map((name) => ({ name, importer: import.meta.url, optional: false }))
  for (let next = waiting.pop(); next !== undefined; next = waiting.pop()) {
    const { name, importer, optional } = next
    if (folders.has(name)) continue
    const path = manifestOf(name, importer, optional)
    if (path === undefined) continue
    folders.set(name, dirname(path))
    const { dependencies = {}, optionalDependencies = {} } = JSON.parse(
      readFileSync(path, 'utf8')
    ) as Manifest
    // npm lists optional dependencies under both names.
    for (const dependency of Object.keys({ ...dependencies, ...optionalDependencies }))
      waiting.push({
        name: dependency,
        importer: pathToFileURL(path).href,
        optional: dependency in optionalDependencies
      })
  }
  return folders
}

function manifestOf(name: string, importer: string, optional: boolean): string | undefined {
  try {
    return findPackageJSON(name, importer)
  } catch (error: unknown) {
    // Binaries of other platforms are optional, and not installed.
    if (optional) return undefined
    throw error
  }
}

/** Returns whether a module needs a file or folder at run time, on Debian and this processor architecture. */
export function isRuntimeFile(path: string, arch: string = process.arch): boolean {
  const binaries = /\/prebuilds\/([^/]+)/.exec(path)?.[1]
  if (excludedPaths.test(path) || (binaries !== undefined && binaries !== `linux-${arch}`)) return false
  const extension = extname(path)
  // Folders have no extension.
  return extension === '' || runtimeExtensions.has(extension)
}

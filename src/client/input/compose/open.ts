/** Finds a Compose file, and gives its reader the user's files and variables. */
import { existsSync, readdirSync, realpathSync, statSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { ignoring, SeveralErrors } from '#core/base/errors.ts'
import { composeNames, parseCompose, readProject } from '#importer/formats/compose/compose.ts'
import { type Converted, type ConvertOptions, convertProject } from '#importer/formats/compose/convert.ts'
import type { MainFile, Surroundings } from '#importer/formats/compose/files.ts'
import type { Project } from '#importer/formats/compose/project.ts'
import { ComposeReader } from '#importer/formats/compose/reader.ts'
import { checkTopology } from '#importer/formats/compose/topology-problems.ts'
import type { FileAccess } from '#topology/files.ts'
import { readLocal } from '../../base/user-file.ts'
import { UsedFiles } from '../used-files.ts'
import { type BindUse, withMounts } from '#importer/formats/compose/binds.ts'
import type { Choice } from '#importer/formats/compose/choice.ts'

export interface ComposeFile extends MainFile {
  /** A real path. */
  readonly folder: string
}

/** Files that keep an otherwise empty folder in Git. */
const placeholders: ReadonlySet<string> = new Set(['.gitkeep', '.keep', '.gitignore'])

/** Returns the file that Compose would read in a folder; null: there is none. */
export function findComposeFile(folder: string): string | null {
  return composeNames.map((name) => join(folder, name)).find((path) => existsSync(path)) ?? null
}

/** Returns null if the text is no Compose file. Throws ViolinError. */
export function openCompose(
  text: string,
  file: string,
  origin: ComposeFile['origin'],
  folder: string = dirname(file)
): ComposeFile | null {
  const compose = parseCompose(text, file)
  return compose && { compose, file, origin, folder: realpathSync.native(folder) }
}

/** A Compose file with what it takes from this computer. */
export class OpenProject {
  readonly reader: ComposeReader
  readonly used: UsedFiles
  readonly #file: ComposeFile
  readonly #choice: Choice | undefined
  #project: Project | undefined

  constructor(file: ComposeFile, variables: ReadonlyMap<string, string> = new Map(), choice?: Choice) {
    this.#file = file
    this.#choice = choice
    this.used = new UsedFiles(file.folder)
    if (file.origin !== 'text') this.used.addMain(file.file)
    this.reader = new ComposeReader(file, {
      folder: file.folder,
      environment: process.env,
      variables,
      kindOf: (path) => this.#kindOf(path),
      modeOf: (path) => ignoring(['EACCES', 'ENOENT'], () => statSync(path).mode & 0o777),
      readFile: (path) => readLocal(path).data
    })
  }

  get project(): Project {
    return (this.#project ??= readProject(this.reader, this.#choice))
  }

  /** Throws ViolinError with all problems of the file. With the `files` beside it, these include those of its topology. */
  convert(
    options: ConvertOptions & { readonly mounted?: readonly BindUse[] },
    files?: FileAccess
  ): Converted {
    const project = withMounts(this.project, options.mounted ?? [])
    const converted = convertProject(this.reader, project, { ...options, choice: this.#choice })
    if (files !== undefined) checkTopology(this.reader, converted, files)
    const [first, ...others] = this.reader.problems
    if (first !== undefined) throw others.length === 0 ? first : new SeveralErrors([first, ...others])
    return converted
  }

  /** Returns what the user must know before the file runs, one line each. */
  get notes(): string[] {
    const { notes, inherited } = this.reader
    const names = [...inherited].toSorted().join(', ')
    return [
      ...notes.map(({ file, line, text }) => `${file}:${line}: ${text}`),
      ...(names === '' ? [] : [`${this.#file.file} takes these variables from your environment: ${names}`])
    ]
  }

  #kindOf(path: string): ReturnType<Surroundings['kindOf']> {
    const real = ignoring(['ENOENT', 'ENOTDIR', 'ENAMETOOLONG', 'ELOOP', 'ERR_INVALID_ARG_VALUE'], () =>
      realPathOf(path)
    )
    if (real === null) return 'missing'
    this.used.addReal(real)
    // The later attempt to read it reports a lack of permission.
    const info = ignoring(['EACCES'], () => statSync(real))
    if (info === null || info.isFile()) return 'file'
    if (!info.isDirectory()) return 'special'
    const names = ignoring(['EACCES'], () => readdirSync(real))
    return names?.every((name) => placeholders.has(name)) === true ? 'empty' : 'folder'
  }
}

function realPathOf(path: string): string {
  // Only the native function follows a link before a `..`, as the kernel does.
  return ignoring(['EACCES'], () => realpathSync.native(path)) ?? path
}

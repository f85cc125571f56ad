/** Finds the files of a project, follows `include:` and `extends:`, and merges them all. */
import { posix } from 'node:path'
import { reasonOf, ViolinError } from '#core/base/errors.ts'
import { decodeText } from '#core/base/text-file.ts'
import { Source } from '#topology/yaml/source.ts'
import {
  entriesOf,
  isList,
  merge,
  mergeTags,
  type Part,
  partAt,
  partOf,
  type ProjectFile,
  withEntry
} from './merge.ts'
import { withMissingSpaces } from './lenient-yaml.ts'

/** The computer of the user. All paths are absolute. */
export interface Surroundings {
  /** The folder of the Compose file. */
  readonly folder: string
  readonly environment: Readonly<Record<string, string | undefined>>
  /** Values of `--set`, which have priority. */
  readonly variables: ReadonlyMap<string, string>
  /** Also records that the file uses this path. An `empty` folder has at most files that keep it in Git. */
  readonly kindOf: (path: string) => 'missing' | 'file' | 'empty' | 'folder' | 'special'
  /** Returns the permission bits of a file; null: they cannot be read. */
  modeOf(path: string): number | null
  /** Throws. */
  readFile(path: string): Uint8Array
}

/** The methods of the project's reader (reader.ts) that work before the files are merged. */
interface PartReader {
  readonly surroundings: Surroundings
  refuse(place: Part, problem: string, remedy: string): void
  note(place: Part, text: string): void
  text(place: Part): string | undefined
  resolve(local: string, place: Part): string
  variable(name: string, file: ProjectFile): string | undefined
  readVariables(file: string, place: Part, earlier: ReadonlyMap<string, string>): Map<string, string>
}

export interface MainFile {
  readonly compose: Source
  /** Its name in messages. */
  readonly file: string
  /** `folder`: the user has named only that, so the project can have further files. */
  readonly origin: 'file' | 'folder' | 'text'
}

/** Files that include each other twice grow exponentially. */
const maxFiles = 200
const maxExtensions = 100
const includedSections = ['services', 'networks', 'volumes', 'secrets', 'configs']

export function parseComposeYaml(text: string, file: string): Source {
  try {
    return new Source(text, file, undefined, mergeTags)
  } catch (error: unknown) {
    const corrected = withMissingSpaces(text)
    if (corrected === null) throw error
    return new Source(corrected, file, undefined, mergeTags)
  }
}

/** Returns the whole project. The reader gets the problems. Throws ViolinError for a mistake in the YAML of a file. */
export function loadProject(reader: PartReader, main: MainFile): Part {
  return new Loader(reader, main).load()
}

class Loader {
  readonly #reader: PartReader
  readonly #main: MainFile
  readonly #sources = new Map<string, Source>()
  #opened = 0

  constructor(reader: PartReader, main: MainFile) {
    this.#reader = reader
    this.#main = main
  }

  load(): Part {
    const { compose: source, file: name, origin } = this.#main
    const { folder, variables: given } = this.#reader.surroundings
    const bare = partOf({ source, name, folder, variables: new Map() }, null)
    const variables = this.#variablesOf(bare, this.#listIn('COMPOSE_ENV_FILES', ',', bare), folder)
    const top = { ...bare, file: { ...bare.file, variables } }
    const isListed = origin === 'folder' || given.has('COMPOSE_FILE')
    const listed = isListed ? this.#listIn('COMPOSE_FILE', ':', top) : []
    if (listed.length > 0) {
      const place = { folder: posix.dirname(listed[0] as string), variables }
      return (
        this.#merged(
          listed.flatMap((path) => this.#open(path, top, place) ?? []),
          []
        ) ?? top
      )
    }
    const override = origin === 'text' ? undefined : this.#findOverride()
    if (override !== undefined && origin === 'file')
      this.#reader.note(
        top,
        `${posix.basename(override)} is not read; as in Compose, name the folder instead`
      )
    const further =
      override === undefined || origin === 'file' ? undefined : this.#open(override, top, top.file)
    return this.#merged([partOf(top.file), further ?? []].flat(), []) ?? top
  }

  #findOverride(): string | undefined {
    const { folder, kindOf } = this.#reader.surroundings
    const stem = posix.basename(this.#main.file).replace(/\.ya?ml$/, '')
    const stems = stem.endsWith('compose') ? [stem, 'compose', 'docker-compose'] : [stem]
    const names = stems.flatMap((one) => [`${one}.override.yaml`, `${one}.override.yml`])
    return names.map((one) => posix.join(folder, one)).find((path) => kindOf(path) === 'file')
  }

  /** Returns the absolute paths in a variable of Compose. */
  #listIn(variable: string, separator: string, top: Part): string[] {
    const paths = (this.#reader.variable(variable, top.file) ?? '').split(separator).filter(Boolean)
    return paths.map((path) => this.#reader.resolve(path.trim(), top))
  }

  /** Without `files`, reads `.env` in the folder. The variables of the including project have priority. */
  #variablesOf(at: Part, files: readonly string[], folder: string): Map<string, string> {
    const usual = posix.join(folder, '.env')
    const paths = files.length > 0 || this.#reader.surroundings.kindOf(usual) !== 'file' ? files : [usual]
    let variables = new Map<string, string>()
    for (const path of paths)
      variables = new Map([...variables, ...this.#reader.readVariables(path, at, variables)])
    return new Map([...variables, ...at.file.variables])
  }

  /** Returns undefined after a problem, which the reader gets at `at`. */
  #open(
    path: string,
    at: Part,
    { folder, variables }: Pick<ProjectFile, 'folder' | 'variables'>
  ): Part | undefined {
    const { surroundings } = this.#reader
    const name = posix.join(posix.dirname(this.#main.file), posix.relative(surroundings.folder, path))
    if (++this.#opened > maxFiles) {
      this.#reader.refuse(at, `the project has over ${maxFiles} files`, 'merge some of them')
      return undefined
    }
    if (surroundings.kindOf(path) !== 'file') {
      this.#reader.refuse(
        at,
        `${name} is not a file of this computer`,
        'create or clone it, and name its path'
      )
      return undefined
    }
    try {
      const read = (): Source => parseComposeYaml(decodeText(surroundings.readFile(path), name), name)
      return partOf({ source: this.#sources.getOrInsertComputed(path, read), name, folder, variables })
    } catch (error: unknown) {
      if (error instanceof ViolinError) throw error
      this.#reader.refuse(at, `${name} cannot be read: ${reasonOf(error)}`, 'correct the file')
      return undefined
    }
  }

  /** `includers` are the files that have led here. */
  #merged(files: readonly Part[], includers: readonly Source[]): Part | undefined {
    let project: Part | undefined
    for (const file of files) {
      for (const included of this.#includedBy(file, [...includers, file.file.source]))
        project = merge(project ?? { ...file, value: new Map() }, included)
      project = merge(project, withEntry(this.#withExtensions(file), 'include', undefined))
    }
    return project
  }

  #includedBy(file: Part, includers: readonly Source[]): Part[] {
    return itemsOf(partAt(file, ['include'])).flatMap((item) => {
      const pathsAt = (part: Part | undefined): string[] =>
        itemsOf(part).map((one) => this.#reader.resolve(this.#reader.text(one) ?? '', one))
      const paths = pathsAt(partAt(item, ['path']) ?? item)
      const [folder = posix.dirname(paths[0] ?? '')] = pathsAt(partAt(item, ['project_directory']))
      const variables = this.#variablesOf(item, pathsAt(partAt(item, ['env_file'])), folder)
      const files = paths.flatMap((path) => this.#open(path, item, { folder, variables }) ?? [])
      if (files.some((one) => includers.includes(one.file.source))) {
        this.#reader.refuse(item, 'this file includes itself', 'remove the item')
        return []
      }
      const project = this.#merged(files, includers)
      const sections = [...entriesOf(project)].filter(([key]) => includedSections.includes(key))
      return project === undefined ? [] : { ...project, value: new Map(sections) }
    })
  }

  #withExtensions(file: Part): Part {
    const services = partAt(file, ['services'])
    if (services === undefined || entriesOf(services).size === 0) return file
    const entries = Array.from(
      entriesOf(services),
      ([name, one]) => [name, this.#extended(file, one, 0)] as const
    )
    return withEntry(file, 'services', { ...services, value: new Map(entries) })
  }

  #extended(file: Part, service: Part, depth: number): Part {
    const base = partAt(service, ['extends'])
    if (base?.value == null) return service
    const own = withEntry(service, 'extends', undefined)
    const [name = '', local] = [partAt(base, ['service']) ?? base, partAt(base, ['file'])].map(
      (part) => part && this.#reader.text(part)
    )
    const path = local && this.#reader.resolve(local, base)
    const baseFile = path ? this.#openBase(path, base) : file
    const found = partAt(baseFile, ['services', name])
    if (baseFile !== undefined && found === undefined)
      this.#reader.refuse(base, `${baseFile.file.name} has no service ${name}`, 'correct the name')
    if (depth > maxExtensions) this.#reader.refuse(base, `${name} extends itself`, 'remove one `extends:`')
    if (baseFile === undefined || found === undefined || depth > maxExtensions) return own
    const merged = merge(this.#extended(baseFile, found, depth + 1), own, ['services', name])
    return { ...own, value: merged.value }
  }

  /** Many services can extend those of one file, which then counts once. */
  #openBase(path: string, at: Part): Part | undefined {
    if (this.#sources.has(path)) this.#opened--
    return this.#open(path, at, { folder: posix.dirname(path), variables: at.file.variables })
  }
}

/** A single value counts as a list of one. */
function itemsOf(part: Part | undefined): readonly Part[] {
  if (part?.value == null) return []
  return isList(part.value) ? part.value : [part]
}

/** Reads the files, folders and scripts of a topology. */
import { posix } from 'node:path'
import { sameBytes } from '#core/base/cbor.ts'
import { errorData, reasonOf, ViolinError } from '#core/base/errors.ts'
import { printable } from '#core/base/printable.ts'
import { clickPath, firewallPath, frrPath, servicePaths } from '#core/routing/config-paths.ts'
import { contentAt, withUnixLines } from '#core/spec/line-ends.ts'
import type { EntityFile, FolderArchive, SharedFolder, TopologyEntity } from '#core/spec/spec.ts'
import { loadedFiles, maxLoadedBytes } from '#core/files/file-index.ts'
import { excludedBy } from '#core/files/folder-entries.ts'
import {
  isEntityPath,
  maxArchiveBytes,
  maxFileCount,
  maxFilesBytes,
  maxScriptBytes,
  maxSharedFolders,
  sizeOfFile
} from '#core/spec/stored-files.ts'
import { decodeText } from '#core/base/text-file.ts'
import { LinkReader } from './links/reader.ts'
import {
  commandAsScript,
  excludeRemedy,
  isFileContent,
  type ListFolder,
  type LocalFile,
  modeOfContent,
  type PackFolder,
  type ReadFile
} from './local-files.ts'
import type { FileEntity, FileSettings, TopologyFile } from './schema.ts'
import type { Path, Source } from './yaml/source.ts'

/** A file of an entity, as the topology declares it. */
export interface DeclaredFile {
  /** Its path inside the entity. */
  readonly path: string
  /** Its path on this machine, or its content. */
  readonly local: string
  /** The path inside the entity of the folder that gave this file; absent: it is declared itself. */
  readonly folder?: string
  /** The place of `local` in the topology. */
  readonly at: Path
}

/** Receives the names of equal entities, and one of their files. */
export type FilesListener = (entities: readonly string[], file: DeclaredFile) => void

/** Returns the functions that read files from a table, by their paths. `missing` is the error for other paths. */
export function readerOf(
  files: ReadonlyMap<string, LocalFile>,
  missing: string
): { readonly readFile: ReadFile; readonly listFolder: ListFolder } {
  return {
    readFile: (path) => {
      const file = files.get(path)
      if (file === undefined) throw Object.assign(new Error(missing), { code: 'ENOENT' })
      return file
    },
    listFolder: (folder) => {
      if (files.has(folder)) return null
      const paths = [...files.keys()].filter((path) => path.startsWith(`${folder}/`))
      return paths.length === 0 ? null : paths.map((path) => path.slice(folder.length + 1)).toSorted()
    }
  }
}

export interface FileAccess {
  readonly readFile: ReadFile
  /** Absent: the topology can name no folders. */
  readonly listFolder?: ListFolder
  /** Absent: the folders of `shared:` are read file by file. */
  readonly packFolder?: PackFolder
  /** Returns the size of a file without reading it, and its full path. Throws. Absent: the files are in memory. */
  readonly statFile?: (path: string) => {
    readonly path: string
    readonly bytes: number
    readonly isLink?: boolean
  }
  /** Called with each file of `files:` and the words for services. */
  readonly onFiles?: FilesListener
  /** Called with a note about the ignored parts of a file. */
  readonly onNote?: (text: string) => void
}

type OwnFiles = Pick<TopologyEntity, 'files' | 'shared' | 'run' | 'written'>

const serviceWords = { [frrPath]: 'frr', [firewallPath]: 'firewall', [clickPath]: 'click' } as const
const lessRemedy = 'put programs and data that rarely change into an image'
/** Above this number of files, a folder of `files:` delays each start by seconds. */
const manyFiles = 200

/** Throws the result of `errorOf` if the files of a topology or a lab are too large together. */
export function checkTotalSize(
  bytes: number,
  maxBytes: number,
  errorOf: (what: string, remedy: string) => Error
): void {
  if (bytes > maxBytes)
    throw errorOf(
      `the files have at least ${mib(bytes)} MiB in total; the limit is ${mib(maxBytes)} MiB`,
      lessRemedy
    )
}

/** Reads each file of a topology once and enforces the limits of all files. */
export class LocalFiles {
  /** Reads links, which can name the files of traces. */
  readonly links: LinkReader
  readonly #source: Source
  readonly #access: FileAccess
  readonly #read = new Map<string, LocalFile>()
  readonly #folders = new Map<string, readonly string[] | null>()
  /** An imported lab has the same content under several paths. */
  readonly #counted = new Set<Uint8Array | string>()
  readonly #archives = new Set<Uint8Array | string>()
  #archiveBytes = 0
  #bytes = 0
  #count = 0
  #loadedBytes = 0

  constructor(source: Source, access: FileAccess) {
    this.#source = source
    this.#access = access
    this.links = new LinkReader(source, access.readFile, access.onNote)
  }

  /**
   * Rejects files that are too large together, before any is read, and notes the folders for which `shared:` is better. Throws
   * ViolinError `topology-invalid`.
   */
  checkSizes(file: TopologyFile): void {
    const { statFile, packFolder, onNote } = this.#access
    if (statFile === undefined) return
    const counted = new Set<string>()
    let total = 0
    for (const [local, at] of namedPaths(file, packFolder === undefined ? ['files', 'shared'] : ['files'])) {
      try {
        const below = this.#list(local, at)
        const stats = (below?.map((name) => `${local}/${name}`) ?? [local]).map((one) => statFile(one))
        for (const { path, bytes } of stats) {
          if (!counted.has(path)) total += bytes
          counted.add(path)
        }
        const link = below?.find((_, index) => stats[index]?.isLink)
        if (packFolder !== undefined && (link !== undefined || stats.length > manyFiles))
          onNote?.(sharedAdvice(local, stats.length, link))
      } catch {
        // `readFor` reports the error with its remedy.
        return
      }
      this.#checkTotal(total, at)
    }
  }

  #checkTotal(bytes: number, at: Path): void {
    checkTotalSize(bytes, maxFilesBytes, (what, remedy) => this.#source.errorAt(at, what, remedy))
  }

  /** Returns the files of the equal entities `names`, including the defaults. Throws ViolinError `topology-invalid`. */
  readFor(
    entity: FileEntity,
    path: Path,
    defaults: FileSettings | undefined,
    names: readonly string[]
  ): OwnFiles {
    const declared = this.#declared(entity, path, defaults)
    const converted: EntityFile[] = []
    const files = declared.map((file): EntityFile => {
      const { path: target, local, at } = file
      const isClick = target === clickPath && entity.click !== undefined
      this.#access.onFiles?.(names, isClick ? { ...file, at: [...at, 'config'] } : file)
      this.#countFiles(names.length, at)
      const { original, ...content } = this.#load(local, at, (bytes) => contentAt(target, bytes))
      if (original !== null) converted.push({ path: target, mode: content.mode, data: original })
      if (servicePaths.includes(target)) this.#checkScriptSize(content, local, at)
      if (target in serviceWords && content.data.includes(0)) this.#decode(content.data, local, at)
      return { path: target, ...content }
    })
    const shared = this.#readShared(entity, path, defaults, declared, names.length)
    const { run, original } = this.#readRun(entity, path, defaults)
    const loadedBytes = loadedFiles(files).reduce(
      (sum, file) => sum + sizeOfFile(file),
      Buffer.byteLength(run ?? '')
    )
    if ((this.#loadedBytes += loadedBytes * names.length) > maxLoadedBytes)
      throw this.#source.errorAt(
        path,
        `the scripts and configurations of all machines exceed the limit of ${mib(maxLoadedBytes)} MiB`,
        'split it into several VIOLINs'
      )
    const written = {
      ...(converted.length === 0 ? {} : { files: converted }),
      ...(original === undefined ? {} : { run: original })
    }
    return {
      files,
      ...(shared.length === 0 ? {} : { shared }),
      ...(run === undefined ? {} : { run }),
      ...(Object.keys(written).length === 0 ? {} : { written })
    }
  }

  /** Returns the files of an entity, with those of its folders. A file that is named replaces that of a folder. */
  #declared(entity: FileEntity, path: Path, defaults: FileSettings | undefined): DeclaredFile[] {
    const localPaths = {
      ...defaults?.files,
      ...entity.files,
      ...(entity.frr === undefined ? {} : { [frrPath]: entity.frr }),
      ...(entity.firewall === undefined ? {} : { [firewallPath]: entity.firewall }),
      ...(entity.click === undefined ? {} : { [clickPath]: entity.click.config })
    }
    const all = Object.entries(localPaths).flatMap(([target, local]): DeclaredFile[] => {
      const word = serviceWords[target as keyof typeof serviceWords]
      const at =
        word !== undefined && entity[word] !== undefined
          ? [...path, word]
          : entity.files !== undefined && target in entity.files
            ? [...path, 'files', target]
            : ['defaults', 'files', target]
      const below = word === undefined ? this.#list(local, at) : null
      if (below === null) return [{ path: this.#checkPath(target, at), local, at }]
      return below
        .map((name) => ({
          folder: target,
          path: `${withoutSlash(target)}/${name}`,
          local: `${withoutSlash(local)}/${name}`,
          at
        }))
        .filter((file) => !Object.hasOwn(localPaths, this.#checkPath(file.path, at)))
    })
    return [...new Map(all.map((file) => [file.path, file])).values()]
  }

  #readShared(
    entity: FileEntity,
    path: Path,
    defaults: FileSettings | undefined,
    own: readonly DeclaredFile[],
    copies: number
  ): SharedFolder[] {
    const all = Object.entries({ ...defaults?.shared, ...entity.shared })
    return all.map(([target, written], index) => {
      const at = [...(entity.shared?.[target] === undefined ? ['defaults'] : path), 'shared', target]
      const fail = (what: string, remedy: string): never => {
        throw this.#source.errorAt(at, what, remedy, 'key')
      }
      if (index >= maxSharedFolders)
        fail(`a machine has at most ${maxSharedFolders} shared folders`, 'join some')
      const inside = withoutSlash(target)
      if (!isEntityPath(inside) || systemFolders.test(inside))
        fail(`${JSON.stringify(target)} cannot be a shared folder`, 'choose an absolute path such as /shared')
      const others = [
        ...own.map((file) => file.path),
        ...all.flatMap(([one]) => (one === target ? [] : [one]))
      ]
      const hidden = others.find((other) => `${other}/`.startsWith(`${inside}/`))
      if (hidden !== undefined) fail(`the shared folder ${inside} would hide ${hidden}`, 'move one of them')
      if (written === null || written === '') return { path: inside, source: '', files: [] }
      if (typeof written === 'string') return this.#readFolder(inside, written, undefined, at, copies)
      return this.#readFolder(inside, written.from, written.exclude ?? [], at, copies)
    })
  }

  /** `exclude` is undefined for the short form. */
  #readFolder(
    inside: string,
    local: string,
    exclude: readonly string[] | undefined,
    at: Path,
    copies: number
  ): SharedFolder {
    const source = withoutSlash(posix.normalize(local))
    const archive =
      source === ''
        ? null
        : this.#attempt(source, at, () => this.#access.packFolder?.(source, exclude) ?? null)
    if (archive !== null) {
      this.#countArchive(archive, at)
      return { path: inside, source, files: [], archive: { ...archive, ...(exclude && { exclude }) } }
    }
    const isExcluded = excludedBy(exclude ?? [])
    const below = source === '' ? [] : this.#list(source, at)?.filter((name) => !isExcluded(name))
    if (below === undefined)
      throw this.#source.errorAt(at, `${local} is not a folder`, 'create it, or write `""` for an empty one')
    this.#countFiles(below.length * copies, at)
    const files = below.map((name): EntityFile => {
      this.#checkPath(`${inside}/${name}`, at)
      const { original: _, ...content } = this.#load(`${source}/${name}`, at, (data) => data)
      return { path: `/${name}`, ...content }
    })
    return { path: inside, source, files }
  }

  #countArchive(archive: FolderArchive, at: Path): void {
    const content = archive.stored?.hash ?? archive.data
    if (!this.#archives.has(content)) this.#archiveBytes += sizeOfFile(archive)
    this.#archives.add(content)
    if (this.#archiveBytes > maxArchiveBytes)
      throw this.#source.errorAt(
        at,
        `the shared folders exceed the limit of ${mib(maxArchiveBytes)} MiB`,
        excludeRemedy
      )
  }

  #readRun(
    entity: FileEntity,
    path: Path,
    defaults: FileSettings | undefined
  ): { run?: string; original?: string } {
    const written = entity.run ?? defaults?.run
    if (written === undefined) return {}
    const local = this.#read.has(written) ? written : commandAsScript(written, this.#access.readFile)
    const at = entity.run === undefined ? ['defaults', 'run'] : [...path, 'run']
    if (local === null)
      throw this.#source.errorAt(
        at,
        'a script beside the topology file takes no arguments',
        'copy it into the machine with `files:`, and run it by its path there'
      )
    const file = this.#load(local, at, withUnixLines)
    this.#checkScriptSize(file, local, at)
    if (file.stored !== undefined)
      throw this.#source.errorAt(at, `${local} cannot become a script here`, 'use `violin up`')
    const run = this.#decode(file.data, local, at)
    return file.original === null ? { run } : { run, original: new TextDecoder().decode(file.original) }
  }

  #checkPath(target: string, at: Path): string {
    if (isEntityPath(target)) return target
    const what = `${JSON.stringify(target)} is not an absolute path of a file`
    throw this.#source.errorAt(at, what, 'write it as /etc/motd', 'key')
  }

  #checkScriptSize(file: LocalFile, local: string, at: Path): void {
    if (sizeOfFile(file) <= maxScriptBytes) return
    const what = `${local.slice(0, 256)} exceeds the limit of ${mib(maxScriptBytes)} MiB for scripts and configurations`
    throw this.#source.errorAt(at, what, 'move its data to a file of `files:`')
  }

  #countFiles(count: number, at: Path): void {
    if ((this.#count += count) <= maxFileCount) return
    throw this.#source.errorAt(at, `the machines have more than ${maxFileCount} files together`, lessRemedy)
  }

  #decode(data: Uint8Array, local: string, at: Path): string {
    try {
      return decodeText(data, isFileContent(local) ? 'the text' : local)
    } catch (error: unknown) {
      const { message, remedy } = errorData(error)
      throw this.#source.errorAt(at, message, remedy)
    }
  }

  /** Returns a file with its converted content. `original`: its content on this machine; null: the same. */
  #load(
    local: string,
    at: Path,
    convert: (data: Uint8Array) => Uint8Array
  ): LocalFile & { readonly original: Uint8Array | null } {
    const file = this.#read.getOrInsertComputed(local, () => this.#open(local, at))
    const content = file.stored?.hash ?? file.data
    if (!this.#counted.has(content)) this.#bytes += sizeOfFile(file)
    this.#counted.add(content)
    this.#checkTotal(this.#bytes, at)
    const data = isFileContent(local) ? file.data : convert(file.data)
    const isSame = data === file.data || sameBytes(data, file.data)
    return isSame ? { ...file, original: null } : { ...file, data, original: file.data }
  }

  #list(local: string, at: Path): readonly string[] | null {
    if (isFileContent(local)) return null
    if (!this.#folders.has(local))
      this.#folders.set(
        local,
        this.#attempt(local, at, () => this.#access.listFolder?.(withoutSlash(local)) ?? null)
      )
    return this.#folders.get(local) ?? null
  }

  #open(local: string, at: Path): LocalFile {
    if (isFileContent(local)) return { data: new TextEncoder().encode(local), mode: modeOfContent(local) }
    return this.#attempt(local, at, () => this.#access.readFile(local))
  }

  #attempt<T>(local: string, at: Path, read: () => T): T {
    try {
      return read()
    } catch (error: unknown) {
      throw this.#source.errorAt(
        at,
        `${local} cannot be read: ${reasonOf(error)}`,
        error instanceof ViolinError && error.code === 'refused'
          ? error.remedy
          : 'paths are relative to the topology file; to write the content itself, begin it with `|` and a new line'
      )
    }
  }
}

function sharedAdvice(folder: string, files: number, link: string | undefined): string {
  const what =
    link === undefined
      ? `the ${files} files of ${folder} one by one`
      : `links as files, such as ${printable(posix.join(folder, link), 256)}`
  return `\`files:\` copies ${what}; \`shared:\` sends a folder as one archive, with its links`
}

/** Returns the local paths of these words that any machine uses, each with its first place. Omits the long form of `shared:`. */
function namedPaths(file: TopologyFile, words: readonly ('files' | 'shared')[]): Map<string, Path> {
  const machines = (['hosts', 'routers'] as const).flatMap((section) =>
    Object.entries(file[section] ?? {}).map(([name, settings]) => ({ path: [section, name], settings }))
  )
  const paths = new Map<string, Path>()
  const add = (local: unknown, at: Path): void => {
    if (typeof local === 'string' && local !== '' && !isFileContent(local) && !paths.has(local))
      paths.set(local, at)
  }
  for (const word of words) {
    for (const [target, local] of Object.entries(file.defaults?.[word] ?? {}))
      if (machines.some(({ settings }) => settings?.[word]?.[target] === undefined))
        add(local, ['defaults', word, target])
    for (const { path, settings } of machines)
      for (const [target, local] of Object.entries(settings?.[word] ?? {}))
        add(local, [...path, word, target])
  }
  return paths
}

/** Folders that a machine needs for itself. */
export const systemFolders: RegExp =
  /^\/(?:(?:proc|sys|dev|run|violin|usr\/lib\/violin|lib\/violin|etc\/violin)(?:\/|$)|(?:etc|usr|bin|sbin|lib|var|usr\/bin|usr\/lib)$)/

function withoutSlash(path: string): string {
  return path.replace(/\/+$/, '')
}

function mib(bytes: number): number {
  return Math.ceil(bytes / 2 ** 20)
}

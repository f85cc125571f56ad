/**
 * Reads the files and scripts of a topology, which the record contains.
 */
import { errorData, reasonOf } from '#core/base/errors.ts'
import { clickPath, firewallPath, frrPath } from '#core/routing/config-paths.ts'
import { contentAt, withUnixLines } from '#core/spec/line-ends.ts'
import type { EntityFile, TopologyEntity } from '#core/spec/spec.ts'
import { decodeText } from '#core/base/text-file.ts'
import type { FileEntity, FileSettings } from './schema.ts'
import type { Path, Source } from './source.ts'

/** Limit of all files and scripts together, bytes: the record that contains them has at most 64 KiB. */
export const maxFilesBytes: number = 40 * 1024

/** The shell functions of an imported lab. All its machines have this file, so a packed record stores it once. */
export const labFunctionsPath = '/etc/violin/lab.sh'

/** A file on this machine. */
export interface LocalFile {
  readonly data: Uint8Array
  /** Permission bits. */
  readonly mode: number
}

/** Reads a file by its path relative to the topology file. Throws ViolinError. */
export type ReadFile = (path: string) => LocalFile

/** A file of an entity, as the topology declares it. */
export interface DeclaredFile {
  /** Its path inside the entity. */
  readonly path: string
  /** Its path on this machine, or its content. */
  readonly local: string
  /** The place of `local` in the topology. */
  readonly at: Path
}

/** Receives the names of equal entities, and one of their files. */
export type FilesListener = (entities: readonly string[], file: DeclaredFile) => void

/** Returns whether a topology has the content of a file, instead of its path: a text with a line break. */
export function isFileContent(value: string): boolean {
  return value.includes('\n')
}

/** Reads each file of a topology once and enforces the limit of all files. */
export class LocalFiles {
  readonly #source: Source
  readonly #readFile: ReadFile
  readonly #read = new Map<string, LocalFile>()
  readonly #onFiles: FilesListener
  readonly #labFunctions = new Set<string>()
  #bytes = 0

  constructor(source: Source, readFile: ReadFile, onFiles: FilesListener = () => {}) {
    this.#source = source
    this.#readFile = readFile
    this.#onFiles = onFiles
  }

  /**
   * Returns the files of an entity, including the defaults. Each counts towards the limit once for each of the `names`
   * that `count` creates. Throws ViolinError `topology-invalid`.
   */
  readFor(
    entity: FileEntity,
    path: Path,
    defaults: FileSettings | undefined,
    names: readonly string[]
  ): Pick<TopologyEntity, 'files' | 'run' | 'written'> {
    const copies = names.length
    const words = { [frrPath]: 'frr', [firewallPath]: 'firewall', [clickPath]: 'click' } as const
    const localPaths = {
      ...defaults?.files,
      ...entity.files,
      ...(entity.frr === undefined ? {} : { [frrPath]: entity.frr }),
      ...(entity.firewall === undefined ? {} : { [firewallPath]: entity.firewall }),
      ...(entity.click === undefined ? {} : { [clickPath]: entity.click.config })
    }
    const converted: EntityFile[] = []
    const files = Object.entries(localPaths).map(([target, local]): EntityFile => {
      const word = words[target as keyof typeof words]
      const at =
        word !== undefined && entity[word] !== undefined
          ? [...path, word]
          : entity.files !== undefined && target in entity.files
            ? [...path, 'files', target]
            : ['defaults', 'files', target]
      if (!/^\/[^\0\n]{1,255}$/.test(target) || target.split('/').includes('..') || target.endsWith('/')) {
        throw this.#source.errorAt(
          at,
          `${JSON.stringify(target)} is not an absolute path of a file`,
          'write it as /etc/motd',
          'key'
        )
      }
      const isClick = word === 'click' && entity.click !== undefined
      this.#onFiles(names, { path: target, local, at: isClick ? [...at, 'config'] : at })
      const counted = target === labFunctionsPath && this.#isRepeated(local, at) ? copies - 1 : copies
      const { data, mode, original } = this.#load(local, at, counted, (bytes) => contentAt(target, bytes))
      if (original !== null) converted.push({ path: target, mode, data: original })
      if (word !== undefined && data.includes(0)) this.#decode(data, local, at)
      return { path: target, mode, data }
    })
    const run = entity.run ?? defaults?.run
    const written = converted.length === 0 ? {} : { written: { files: converted } }
    if (run === undefined) return { files, ...written }
    const at = entity.run === undefined ? ['defaults', 'run'] : [...path, 'run']
    const { data, original } = this.#load(run, at, copies, withUnixLines)
    const script = this.#decode(data, run, at)
    if (original === null) return { files, run: script, ...written }
    return { files, run: script, written: { ...written.written, run: new TextDecoder().decode(original) } }
  }

  /** Returns whether an earlier entity has the same shell functions. A written topology has a copy for each entity. */
  #isRepeated(local: string, at: Path): boolean {
    const text = Buffer.from((this.#read.get(local) ?? this.#open(local, at)).data).toString('latin1')
    const isKnown = this.#labFunctions.has(text)
    this.#labFunctions.add(text)
    return isKnown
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
    copies: number,
    convert: (data: Uint8Array) => Uint8Array
  ): LocalFile & { readonly original: Uint8Array | null } {
    const cachedFile = this.#read.get(local)
    const file = cachedFile ?? this.#open(local, at)
    this.#read.set(local, file)
    const data = isFileContent(local) ? file.data : convert(file.data)
    this.#bytes += data.length * copies
    if (this.#bytes > maxFilesBytes) {
      throw this.#source.errorAt(
        at,
        `the files have ${this.#bytes} bytes in total; the limit is ${maxFilesBytes}`,
        'put large files into an image, or copy them with `violin cp`'
      )
    }
    const isSame = data.length === file.data.length && data.every((byte, index) => byte === file.data[index])
    return { data, mode: file.mode, original: isSame ? null : file.data }
  }

  #open(local: string, at: Path): LocalFile {
    if (isFileContent(local))
      return { data: new TextEncoder().encode(local), mode: local.startsWith('#!') ? 0o755 : 0o644 }
    try {
      return this.#readFile(local)
    } catch (error: unknown) {
      throw this.#source.errorAt(
        at,
        `${local} cannot be read: ${reasonOf(error)}`,
        'paths are relative to the topology file; to write the content itself, begin it with `|` and a new line'
      )
    }
  }
}

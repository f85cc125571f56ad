/**
 * The topology file of `violin ui FILE`: the only file that the page can write. The page can read only those other
 * files that the topology used when the command started. Those outside its folder also need a yes.
 */
import { createHash } from 'node:crypto'
import { existsSync } from 'node:fs'
import { dirname } from 'node:path'
import { SerialQueue } from '#core/async/serial-queue.ts'
import { ViolinError } from '#core/base/errors.ts'
import { decodeText } from '#core/base/text-file.ts'
import type { FileAccess } from '#topology/files.ts'
import { parseTopology } from '#topology/parse.ts'
import { readFileAt, writeUserFile } from '#client/base/user-file.ts'
import { isContainerlab, isNamedAsLab } from '#client/input/import-source.ts'
import { readBeside } from '#client/input/topology-file.ts'
import { type ConfirmOutside, UsedFiles } from '#client/input/used-files.ts'

interface Content {
  /** With LF as the line end; empty: the file is empty, or does not exist. */
  readonly text: string
  /** Identifies the bytes on disk. */
  readonly stamp: string
  readonly hasCrLf: boolean
}

export class EditedFile {
  readonly path: string
  readonly #used = new Set<string>()
  /** The real paths outside the file's folder that it read at the start. */
  readonly #outside = new Set<string>()
  readonly #permitted = new Set<string>()
  #name: string | null = null
  readonly #saves = new SerialQueue()

  /** The file need not exist. Throws ViolinError `usage` if it is no text, or a lab of another tool. */
  constructor(path: string) {
    this.path = path
    const { text } = this.read()
    if (isNamedAsLab(path) || isContainerlab(path, text))
      throw new ViolinError(
        'usage',
        `${path} is a lab of another tool`,
        `convert it first: violin import ${path}`
      )
    this.#nameIn(
      text,
      this.#access(
        (local) => this.#used.add(local),
        (real) => this.#outside.add(real)
      )
    )
  }

  /** Asks for the files outside the folder. The page can use none of them before that. Throws what `confirm` throws. */
  async permitOutside(confirm: ConfirmOutside): Promise<void> {
    if (this.#outside.size > 0) await confirm(this.#name ?? this.path, [...this.#outside])
    for (const real of this.#outside) this.#permitted.add(real)
  }

  read(): Content {
    const data = existsSync(this.path) ? readFileAt(this.path, 'choose a topology file') : new Uint8Array()
    const text = decodeText(data, this.path)
    const stamp = createHash('sha256').update(data).digest('hex')
    return { text: text.replaceAll('\r\n', '\n'), stamp, hasCrLf: text.includes('\r\n') }
  }

  /** Throws ViolinError `refused` if the file no longer has the bytes of `stamp`. */
  readUnchanged(stamp: string, action: 'saved' | 'applied'): Content {
    const now = this.read()
    if (now.stamp === stamp) return now
    throw new ViolinError(
      'refused',
      `${this.path} changed on disk, so it was not ${action}`,
      'choose Download to keep your text, then Discard to load the file'
    )
  }

  /** Returns the name of the VIOLIN that a text of the file describes. For a text with a mistake, that is the last known one. */
  nameIn(text: string): string | null {
    return this.#nameIn(text, this.access())
  }

  access(): FileAccess {
    return this.#access(
      (local) => this.#check(this.#used.has(local)),
      (real) => this.#check(this.#permitted.has(real), real)
    )
  }

  /** Replaces the file if it still has the bytes of `stamp`, and returns the new stamp. Throws ViolinError. */
  save(text: string, stamp: string): Promise<string> {
    const write = async (): Promise<string> => {
      const now = this.readUnchanged(stamp, 'saved')
      const data = now.hasCrLf ? text.replaceAll('\n', '\r\n') : text
      await writeUserFile(this.path, data)
      return createHash('sha256').update(data).digest('hex')
    }
    // One at a time, so that two windows cannot both pass the check.
    return this.#saves.run(write)
  }

  #check(wasUsed: boolean, file: string = 'it'): void {
    if (!wasUsed)
      throw new Error(
        `${this.path} did not use ${file} when \`violin ui\` started; save, then start that again`
      )
  }

  #access(before: (local: string) => void, onOutside: (real: string) => void): FileAccess {
    const folder = dirname(this.path)
    // A save creates a missing folder.
    const used = existsSync(folder) ? new UsedFiles(folder) : undefined
    const { readFile, listFolder, packFolder, statFile } = readBeside(folder, used)
    const checked =
      <A extends unknown[], T>(read: (local: string, ...rest: A) => T) =>
      (local: string, ...rest: A): T => {
        before(local)
        const result = read(local, ...rest)
        for (const real of used?.outside ?? []) onOutside(real)
        return result
      }
    return {
      readFile: checked(readFile),
      listFolder: checked(listFolder),
      packFolder: checked(packFolder),
      statFile: checked(statFile)
    }
  }

  #nameIn(text: string, access: FileAccess): string | null {
    try {
      this.#name = parseTopology(text, { file: this.path, ...access }).name
    } catch (error: unknown) {
      if (!(error instanceof ViolinError)) throw error
    }
    return this.#name
  }
}

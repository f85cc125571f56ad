/** Writes the archive of a shared folder: into memory, and a large one into a file without a name. */
import { createHash, randomBytes } from 'node:crypto'
import { closeSync, openSync, readSync, unlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { tarEnd, tarHeader, type TarHeader, tarPadding } from '#archive/write-tar.ts'
import type { FolderArchive } from '#core/spec/spec.ts'
import { cannotWrite } from '../base/user-file.ts'

const maxMemoryBytes = 32 * 2 ** 20
const chunkBytes = 512 * 1024

/** A library or a dashboard packs many folders. */
const unusedFiles = new FinalizationRegistry(closeSync)

export class ArchiveWriter {
  #entries = 0
  readonly #hash = createHash('sha256')
  #bytes = 0
  #parts: Uint8Array[] = []
  #file: number | null = null

  /** Adds an entry, and returns the offset of its body, which must have the size in its header. Throws ViolinError if the disk is full. */
  add(header: TarHeader, body: Iterable<Uint8Array> = []): number {
    this.#entries++
    this.#write(tarHeader(header))
    const at = this.#bytes
    for (const chunk of body) this.#write(chunk)
    this.#write(tarPadding(header.size))
    return at
  }

  /** The archive stays as it is when the folder changes, because minutes can pass until its upload. */
  end(): FolderArchive {
    this.#write(tarEnd)
    const entries = this.#entries
    if (this.#file === null) return { data: Buffer.concat(this.#parts), entries }
    const stored = { hash: this.#hash.digest('hex'), bytes: this.#bytes }
    return { data: new Uint8Array(0), entries, stored, read: () => this.#read() }
  }

  /** Keeps this object alive, and with it the file. */
  *#read(): Generator<Uint8Array> {
    yield* chunksOf(this.#file as number, this.#bytes)
  }

  #write(bytes: Uint8Array): void {
    this.#bytes += bytes.length
    this.#parts.push(bytes)
    if (this.#bytes <= maxMemoryBytes) return
    // /tmp is often in memory.
    const folder = process.env['TMPDIR'] || '/var/tmp'
    try {
      this.#file ??= this.#createFile(folder)
      for (const part of this.#parts.splice(0)) {
        this.#hash.update(part)
        writeFileSync(this.#file, part)
      }
    } catch (error: unknown) {
      throw cannotWrite(`its archive in ${folder} (TMPDIR)`, error)
    }
  }

  #createFile(folder: string): number {
    const path = join(folder, `violin-folder-${randomBytes(8).toString('hex')}`)
    const file = openSync(path, 'wx+', 0o600)
    unusedFiles.register(this, file)
    unlinkSync(path)
    return file
  }
}

/** Returns the first bytes of an open file. Throws if it has fewer. */
export function* chunksOf(file: number, bytes: number): Generator<Uint8Array> {
  for (let at = 0; at < bytes;) {
    const chunk = Buffer.allocUnsafe(Math.min(chunkBytes, bytes - at))
    const length = readSync(file, chunk, 0, chunk.length, at)
    if (length === 0) throw new Error('it has shrunk while it was read')
    at += length
    yield chunk.subarray(0, length)
  }
}

/** Unpacks what Debian's archive delivers, without a program of the host. */
import { mkdir, writeFile } from 'node:fs/promises'
import { dirname, join, resolve } from 'node:path'
import { buffer } from 'node:stream/consumers'
import xz from 'xz-decompress'
import { readTar, type TarEntry } from '#archive/tar.ts'

/** The index and the keys are unpacked before their signature is checked. */
const maxUnpackedBytes: number = 2 ** 30

/** Returns the content of an xz file. Throws Error if it is damaged. */
export function unpackXz(packed: Uint8Array): Promise<Buffer> {
  return buffer(readXz(packed))
}

/** Writes the regular files of a package into a folder. Throws Error if the package is damaged. */
export async function unpackPackage(file: Buffer, folder: string): Promise<void> {
  for await (const { name, mode, body } of filesOf(file)) {
    await mkdir(dirname(join(folder, name)), { recursive: true })
    await writeFile(join(folder, name), body, { mode: mode & 0o755 })
  }
}

/** Returns the joined contents of a package's files below an absolute path. Throws Error if the package is damaged. */
export async function readFolder(file: Buffer, folder: string): Promise<Buffer> {
  const contents: Buffer[] = []
  for await (const { name, body } of filesOf(file))
    if (name.startsWith(`${folder}/`)) contents.push(await buffer(body))
  return Buffer.concat(contents)
}

/** Yields the regular files of a package, with absolute names. */
async function* filesOf(file: Buffer): AsyncGenerator<TarEntry> {
  for await (const entry of readTar(readXz(dataOf(file))))
    if (entry.kind === 'file') yield { ...entry, name: resolve('/', entry.name) }
}

/** Returns the packed files of a package, which is an archive of ar(1) with headers of 60 bytes (deb(5)). */
function dataOf(file: Buffer): Buffer {
  for (let at = '!<arch>\n'.length; at + 60 <= file.length;) {
    const size = Number(file.toString('latin1', at + 48, at + 58))
    if (!Number.isInteger(size) || size < 0) break
    if (file.toString('latin1', at, at + 16).startsWith('data.tar.xz'))
      return file.subarray(at + 60, at + 60 + size)
    at += 60 + size + (size % 2)
  }
  throw new Error('it has no data.tar.xz')
}

async function* readXz(packed: Uint8Array): AsyncGenerator<Uint8Array> {
  let bytes = 0
  for await (const chunk of new xz.XzReadableStream(ReadableStream.from([packed]))) {
    bytes += chunk.length
    if (bytes > maxUnpackedBytes) throw new Error('it is too large')
    yield chunk
  }
}

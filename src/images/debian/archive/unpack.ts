/** Unpacks what Debian's archive delivers, without a program of the host. */
import { resolve } from 'node:path'
import { Readable } from 'node:stream'
import { buffer, text } from 'node:stream/consumers'
import { createGunzip } from 'node:zlib'
import xz from 'xz-decompress'
import { readTar, type TarEntry } from '#archive/tar.ts'

/** The index and the keys are unpacked before their signature is checked. */
const maxUnpackedBytes: number = 2 ** 30

/** Returns the content of an xz file. Throws Error if it is damaged. */
export function unpackXz(packed: Uint8Array): Promise<Buffer> {
  return buffer(limited(readXz(packed)))
}

/** Returns the text of an index, which can be compressed with xz or gzip. Throws Error if it is damaged. */
export async function unpackIndex(file: Buffer): Promise<string> {
  if (file.toString('latin1', 1, 5) === '7zXZ') return String(await unpackXz(file))
  return file.toString('hex', 0, 2) === '1f8b' ? text(limited(createGunzip().end(file))) : String(file)
}

/** Returns the joined contents of a package's files below an absolute path. Throws Error if the package is damaged. */
export async function readFolder(file: Buffer, folder: string): Promise<Buffer> {
  const contents: Buffer[] = []
  for await (const { name, body } of filesOf(file))
    if (name.startsWith(`${folder}/`)) contents.push(await buffer(body))
  return Buffer.concat(contents)
}

/** Yields the regular files of a package, with absolute names. */
export async function* filesOf(file: Buffer): AsyncGenerator<TarEntry> {
  for await (const entry of entriesOf(file))
    if (entry.kind === 'file') yield { ...entry, name: resolve('/', entry.name) }
}

/** Returns all entries of a package. Throws Error if the package is damaged. */
export function entriesOf(file: Buffer): AsyncIterable<TarEntry> {
  return readTar(limited(archiveOf(file, 'data.tar')))
}

/** Returns the joined scripts that dpkg runs before and after unpacking a package. Throws Error if the package is damaged. */
export async function installScriptOf(file: Buffer): Promise<string> {
  let script = ''
  for await (const { name, body } of readTar(limited(archiveOf(file, 'control.tar'))))
    if (['/preinst', '/postinst'].includes(resolve('/', name))) script += `${await text(body)}\n`
  return script
}

/** Returns a tar archive in a package, which is an archive of ar(1) with headers of 60 bytes (deb(5)). */
function archiveOf(file: Buffer, wanted: 'data.tar' | 'control.tar'): AsyncIterable<Uint8Array> {
  for (let at = '!<arch>\n'.length; at + 60 <= file.length;) {
    const size = Number(file.toString('latin1', at + 48, at + 58))
    if (!Number.isInteger(size) || size < 0) break
    const name = file.toString('latin1', at, at + 16).replace(/\/? *$/, '')
    const member = file.subarray(at + 60, at + 60 + size)
    if (name === `${wanted}.xz`) return readXz(member)
    if (name === `${wanted}.gz`) return createGunzip().end(member)
    if (name === wanted) return Readable.from([member])
    at += 60 + size + (size % 2)
  }
  throw new Error(`it has no ${wanted} in a known format`)
}

function readXz(packed: Uint8Array): AsyncIterable<Uint8Array> {
  return new xz.XzReadableStream(ReadableStream.from([packed]))
}

async function* limited(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  let bytes = 0
  for await (const chunk of chunks) {
    bytes += chunk.length
    if (bytes > maxUnpackedBytes) throw new Error('it is too large')
    yield chunk
  }
}

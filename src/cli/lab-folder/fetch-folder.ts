/** Reads all files of a folder in a machine, which may be hijacked. */
import { posix } from 'node:path'
import { PassThrough, Writable } from 'node:stream'
import { buffer } from 'node:stream/consumers'
import type { Service } from '#api/contract.ts'
import { readTar } from '#archive/tar.ts'
import { isEntityPath, maxFilesBytes } from '#core/spec/stored-files.ts'
import { maxLabEntries } from '#topology/import/startup/lab-paths.ts'
import { runSession } from '../streams/session.ts'
import type { GuestFile } from './write-back.ts'

/** Every machine has busybox there or in PATH. GNU tar would fail for a file that grows, such as a capture. */
const packFolder = 'PATH=/usr/lib/violin/bin:$PATH; exec tar -C "$1" -cf - .'

export interface Fetched {
  readonly files: ReadonlyMap<string, GuestFile>
  /** Paths of links, devices, files with invalid names, and files in `.git`, whose settings can run programs. */
  readonly skipped: readonly string[]
}

/** Throws Error. */
export async function fetchFolder(
  service: Service,
  request: { readonly violin: string; readonly entity: string; readonly path: string },
  signal: AbortSignal
): Promise<Fetched> {
  const { violin, entity, path } = request
  const output = new PassThrough()
  const errors = new Writable({ write: (_chunk, _encoding, next) => next() })
  const ended = new AbortController()
  const streams = { input: null, output, errors, signal: AbortSignal.any([signal, ended.signal]) }
  const session = runSession(service, { violin, entity, argv: ['sh', '-c', packFolder, 'sh', path] }, streams)
  try {
    const [fetched, status] = await Promise.all([readArchive(output), session.finally(() => output.end())])
    if (status !== 0) throw new Error(`tar ended with status ${status} in ${entity}`)
    return fetched
  } finally {
    ended.abort()
  }
}

async function readArchive(archive: AsyncIterable<Uint8Array>): Promise<Fetched> {
  const files = new Map<string, GuestFile>()
  const skipped: string[] = []
  const pathOf = (name: string): string => posix.join('/', name)
  let [entries, bytes] = [0, 0]
  for await (const { kind, name, target, mode, modified, size, body } of readTar(archive)) {
    const path = pathOf(name)
    const linked = kind === 'hard-link' ? files.get(pathOf(target)) : undefined
    bytes += linked?.data.length ?? size
    if (++entries > maxLabEntries || bytes > maxFilesBytes)
      throw new Error(`it has more than ${maxLabEntries} files or ${maxFilesBytes / 2 ** 20} MiB`)
    if (kind === 'folder') continue
    const isPlain = kind === 'file' || linked !== undefined
    if (!isPlain || !isEntityPath(path) || /\/\.git(?:\/|$)/i.test(path)) skipped.push(path)
    else files.set(path, linked ?? { data: await buffer(body), mode, modified })
  }
  return { files, skipped }
}

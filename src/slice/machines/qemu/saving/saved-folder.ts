/**
 * The folder of a saved machine:
 *
 *     memory     QEMU's state of the memory and the devices, compressed with zstd
 *     overlay    the overlay of a disk image, unless the machine keeps it
 *     binds      a copy of its bind store, if it has one
 *     machine    a line of JSON with all else, and a line with its SHA-256; written last
 */
import { createHash } from 'node:crypto'
import { constants, createReadStream, createWriteStream } from 'node:fs'
import { open, writeFile } from 'node:fs/promises'
import { basename, dirname, join } from 'node:path'
import { Readable } from 'node:stream'
import { pipeline } from 'node:stream/promises'
import { createZstdCompress, createZstdDecompress, constants as zlib } from 'node:zlib'
import { ViolinError } from '#core/base/errors.ts'
import type { SliceSpec } from '#slice/contract.ts'
import { senderOf, startInFolder } from '#process/copy/program.ts'
import { atRest, copyTree } from '#process/copy/rounds.ts'
import type { Reports } from '../../virtual/lifecycle.ts'
import type { SavedSessions } from '../../virtual/sessions.ts'
import type { QemuNic } from '../nics.ts'
import {
  assertSameHardware,
  assertSameHost,
  type Platform,
  type PlatformSetup,
  presentPlatform
} from './platform.ts'
import { savedStoreName } from '../../binds/store.ts'

/** Increases with each change of this folder, and of the devices that QEMU gets. */
const format = 2
/** In format 1, vNICs have no speed, and disk images lack VIOLIN's agent. */
const readableFormats: readonly number[] = [1, format]
export const savedNames: Readonly<Record<'memory' | 'overlay' | 'binds' | 'machine', string>> = {
  memory: 'memory',
  overlay: 'overlay',
  binds: savedStoreName,
  machine: 'machine'
}
const maxDescriptionBytes = 16 * 2 ** 20
/** The state of devices, with the memory of the display and the firmware. */
const maxDeviceStateMiB = 64
/** QEMU writes 8 bytes before each page. */
const maxStateBytes = (memoryMiB: number): number => (memoryMiB * 1.01 + maxDeviceStateMiB) * 2 ** 20
const chunkBytes = 2 ** 20

export interface Digest {
  readonly bytes: number
  readonly sha256: string
}

export interface SavedMachine {
  readonly platform: Platform
  readonly memory: Digest
  /** With the memory for large queues. Absent in format 1, which has only `memory:`. */
  readonly ramMiB?: number
  readonly overlay: Digest | null
  readonly binds?: Digest
  /** vNICs that were added later may have any slot. */
  readonly nics: Readonly<Record<string, QemuNic>>
  readonly names: SliceSpec['names']
  readonly reports: Reports
  readonly guest: GuestState
}

/** Throws the errors of the disk, or ViolinError `too-large`. */
export function writeMemory(
  folder: string,
  state: Readable,
  memoryMiB: number,
  signal: AbortSignal
): Promise<Digest> {
  const bounded = async function* (chunks: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
    let bytes = 0
    for await (const chunk of chunks) {
      if ((bytes += chunk.length) > maxStateBytes(memoryMiB))
        throw new ViolinError('too-large', 'QEMU sent more than the memory of the machine', 'restart it')
      yield chunk
    }
  }
  const packed = createZstdCompress({ chunkSize: chunkBytes, params: { [zlib.ZSTD_c_compressionLevel]: 1 } })
  // An error also reaches the reader of the result.
  pipeline(state, bounded, packed).catch(() => undefined)
  return writeHashed(join(folder, savedNames.memory), packed, signal)
}

export function readMemory(folder: string): Readable {
  const state = createZstdDecompress({ chunkSize: chunkBytes })
  pipeline(createReadStream(join(folder, savedNames.memory)), state).catch(() => undefined)
  return state
}

export function writeOverlay(folder: string, overlay: string, signal: AbortSignal): Promise<Digest> {
  const source = createReadStream(overlay, { highWaterMark: chunkBytes })
  return writeHashed(join(folder, savedNames.overlay), source, signal)
}

export function writeBindStore(folder: string, disk: string, signal: AbortSignal): Promise<Digest> {
  const sender = senderOf(startInFolder(dirname(disk), ['send', basename(disk)]))
  return writeHashed(join(folder, savedNames.binds), Readable.from(copyTree(sender, atRest)), signal)
}

export async function writeDescription(folder: string, machine: SavedMachine): Promise<void> {
  const line = JSON.stringify({ format, ...machine })
  await writeFile(join(folder, savedNames.machine), `${line}\n${hashOf(line)}\n`, { mode: 0o600 })
}

/** Returns the description of a saved machine, if this host can run it. Reads no other file. Throws ViolinError. */
export async function checkSaved(folder: string, setup: PlatformSetup): Promise<SavedMachine> {
  const { name } = setup.entity
  const saved = await readDescription(folder).catch(() => null)
  if (saved === null) throw damaged('description', name)
  if (!readableFormats.includes(saved.format))
    throw new ViolinError(
      'refused',
      `the memory of ${name} was saved by another release of VIOLIN`,
      'install that release again, or take a new checkpoint'
    )
  assertSameHost(name, saved.platform, await presentPlatform(setup, saved.platform))
  return saved
}

/** As {@link checkSaved}, and also verifies the machine's hardware and all files. */
export async function verifySaved(folder: string, setup: PlatformSetup): Promise<SavedMachine> {
  const saved = await checkSaved(folder, setup)
  assertSameHardware(setup, saved.platform)
  for (const file of ['memory', 'overlay', 'binds'] as const) {
    const digest = saved[file] ?? null
    if (digest !== null && !(await matches(join(folder, savedNames[file]), digest).catch(() => false)))
      throw damaged(file, setup.entity.name)
  }
  return saved
}

function damaged(file: string, name: string): ViolinError {
  return new ViolinError(
    'store-damaged',
    `the saved ${file} of ${name} is missing or damaged`,
    'use another checkpoint'
  )
}

async function readDescription(folder: string): Promise<(SavedMachine & { readonly format: number }) | null> {
  await using file = await openPlain(join(folder, savedNames.machine))
  const stats = await file.stat()
  if (!stats.isFile() || stats.size > maxDescriptionBytes) return null
  const [line = '', hash] = (await file.readFile('utf8')).split('\n')
  return hash === hashOf(line) ? (JSON.parse(line) as SavedMachine & { readonly format: number }) : null
}

async function matches(path: string, { bytes, sha256 }: Digest): Promise<boolean> {
  await using file = await openPlain(path)
  const stats = await file.stat()
  if (!stats.isFile() || stats.size !== bytes) return false
  const hash = createHash('sha256')
  for await (const chunk of file.createReadStream({ highWaterMark: chunkBytes, autoClose: false }))
    hash.update(chunk as Buffer)
  return hash.digest('hex') === sha256
}

/** A slice has written the folder, and may have left a link or a pipe. */
function openPlain(path: string): ReturnType<typeof open> {
  return open(path, constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK)
}

async function writeHashed(path: string, source: Readable, signal: AbortSignal): Promise<Digest> {
  const hash = createHash('sha256')
  let bytes = 0
  const counted = async function* (chunks: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
    for await (const chunk of chunks) {
      bytes += chunk.length
      hash.update(chunk)
      yield chunk
    }
  }
  await pipeline(source, counted, createWriteStream(path, { flags: 'wx', mode: 0o600 }), { signal })
  return { bytes, sha256: hash.digest('hex') }
}

function hashOf(line: string): string {
  return createHash('sha256').update(line).digest('hex')
}

/** The part of a guest's state that is outside of QEMU. */
export interface GuestState {
  readonly sessions: SavedSessions
  /** Whether VIOLIN's agent runs in a disk image. */
  readonly hasAgent?: boolean
  /** The process of each session that QEMU's guest agent has started. */
  readonly processes?: Readonly<Record<string, number>>
  /** The latest output of its serial port, in Base64. */
  readonly console?: string
}

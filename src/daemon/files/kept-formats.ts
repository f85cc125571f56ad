/**
 * Creates, packs and unpacks the files of a machine with `keep:`. A `netns` machine has a folder, which only programs in
 * a jail pack or unpack. A virtual machine has a sparse disk, whose content only its own jail interprets.
 */
import { once } from 'node:events'
import { constants } from 'node:fs'
import { chown, type FileHandle, mkdir, open, readdir, stat } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import type { Readable, Writable } from 'node:stream'
import { pipeline } from 'node:stream/promises'
import { ViolinError } from '#core/base/errors.ts'
import { printable } from '#core/base/printable.ts'
import { driverTraits } from '#core/spec/drivers.ts'
import type { SpecEntity } from '#core/spec/spec.ts'
import { renameDurably, syncFileSystem, syncPath } from '#process/durable.ts'
import { inFolder } from '#process/folder-jail.ts'
import { idsProblem } from '#process/ids/subordinate-ids.ts'
import { programPath } from '#process/programs.ts'
import { run, spawn } from '#process/spawn.ts'
import { discardGuestFiles, removeGuestFiles } from '#process/trees/guest-files.ts'
import { nextData } from '#syscalls/files/sparse-file.ts'
import { idsForFiles } from '../slices/kept-folder.ts'

/** The files of one machine: an entry in the folder of a slice. */
export interface KeptEntry {
  readonly folder: string
  readonly name: string
}

/** `create` and `unpack` need an entry that does not exist, and resolve when it is on the disk. If they fail, they can
 * leave files at {@link stagingPath}. */
export interface KeptFormat {
  create(entry: KeptEntry, sizeMiB: number): Promise<void>
  pack(entry: KeptEntry): AsyncIterable<Uint8Array>
  unpack(entry: KeptEntry, input: AsyncIterable<Uint8Array>): Promise<void>
}

export function keptFormatOf({ driver, users }: Pick<SpecEntity, 'driver' | 'users'>): KeptFormat {
  if (!driverTraits[driver].sharesHostKernel) return diskFormat
  return users === true ? ownedFolderFormat : folderFormat
}

/** Throws ViolinError if tar would lose the owners of a machine's files without an error. */
async function assertKeepsOwners({ folder }: KeptEntry): Promise<void> {
  const problem = idsProblem()
  if (problem !== null)
    throw new ViolinError('refused', `its files would lose their owners: ${problem.cause}`, problem.remedy)
  if (process.getuid?.() !== 0 && (await idsForFiles(folder)) === null)
    throw new ViolinError(
      'refused',
      'its files would lose their owners: the subordinate ids of the user have changed',
      'restore the former ranges in /etc/subuid and /etc/subgid'
    )
}

/**
 * Packs the upper layer of the machine `$1`. tar leaves out the attribute of folders that hide those of the image, so
 * these are listed (slice/machines/netns/kept-root.ts). getfattr fails for all other folders.
 */
const packFolder = String.raw`cd "./$1" && /busybox mkdir -p upper || exit
/busybox find upper -type d -exec /busybox getfattr -n user.overlay.opaque {} + |
  /busybox awk '/^# file: upper/ { folder = substr($0, 14) } /^user.overlay.opaque="y"/ { print folder }' >>opaque &&
  exec /busybox tar -c -f - upper opaque`

const folderFormat: KeptFormat = {
  create: (entry) => placeFolder(entry, () => Promise.resolve()),
  pack: ({ folder, name }) => outputOf(folder, ['sh', '-c', packFolder, 'sh', name]),
  unpack: (entry, input) =>
    placeFolder(entry, async (path) => {
      const tar = startTar(path, ['tar', '-x', '--numeric-owner', '-f', '-'])
      tar.output.resume()
      await pipeline(input, tar.input).catch(async (error: unknown) => {
        // If tar has failed first, its message is better than that of the broken pipe.
        await tar
          .succeeded()
          .catch((own: unknown) => Promise.reject(error instanceof ViolinError ? error : own))
        throw error
      })
      await tar.succeeded()
    })
}

/** The folder of a machine with `users:`. */
const ownedFolderFormat: KeptFormat = {
  ...folderFormat,
  async *pack(entry) {
    await assertKeepsOwners(entry)
    yield* folderFormat.pack(entry)
  },
  async unpack(entry, input) {
    await assertKeepsOwners(entry)
    await folderFormat.unpack(entry, input)
  }
}

/** The folder into which a machine has saved its memory. */
export const memoryFormat: KeptFormat = {
  ...folderFormat,
  pack: ({ folder, name }) => outputOf(folder, ['tar', '-c', '-f', '-', '-C', `./${name}`, '.'])
}

async function* outputOf(folder: string, args: readonly string[]): AsyncGenerator<Buffer> {
  const tar = startTar(folder, args)
  try {
    tar.input.end()
    yield* tar.output as AsyncIterable<Buffer>
    await tar.succeeded()
  } finally {
    tar.kill()
  }
}

/** Removes an entry if it exists, and what an interrupted write of it has left. */
export async function removeEntry(entry: KeptEntry): Promise<void> {
  await discardGuestFiles(stagingPath(entry))
  await removeGuestFiles(join(entry.folder, entry.name))
}

/** Fills a folder where the slice cannot reach it, and then gives it to the slice. */
async function placeFolder(entry: KeptEntry, fill: (path: string) => Promise<void>): Promise<void> {
  const staging = stagingPath(entry)
  const { uid, gid } = await stat(entry.folder)
  await mkdir(staging, { mode: 0o700 })
  await chown(staging, uid, gid)
  await fill(staging)
  await ((await readdir(staging)).length === 0 ? syncPath(staging) : syncFileSystem(staging))
  await renameDurably(staging, join(entry.folder, entry.name))
}

function startTar(
  folder: string,
  args: readonly string[]
): { input: Writable; output: Readable; succeeded: () => Promise<void>; kill: () => void } {
  const child = spawn(...inFolder(folder, args), { stdio: ['pipe', 'pipe', 'pipe'], cwd: '/' })
  let errors = ''
  child.stderr.on('data', (chunk: Buffer) => (errors = (errors + chunk.toString()).slice(-500)))
  const status = once(child, 'close').then(
    ([code]) => code as number | null,
    () => null
  )
  const succeeded = async (): Promise<void> => {
    if ((await status) === 0) return
    throw new ViolinError(
      'refused',
      printable(errors.trim().split('\n').at(-1) || 'tar failed', 200),
      'it is retried'
    )
  }
  return { input: child.stdin, output: child.stdout, succeeded, kill: () => void child.kill('SIGKILL') }
}

/** A packed disk is its size, followed by blocks. Each block follows its offset, and holes are left out. */
const blockBytes = 64 * 1_024
const numberBytes = 8

const diskFormat: KeptFormat = {
  create: (entry, sizeMiB) =>
    placeDisk(entry, async (disk, path) => {
      await disk.truncate(sizeMiB * 2 ** 20)
      // The holes read as zeros, so the journal needs no initialisation.
      await run(programPath('mke2fs'), [
        '-q',
        '-F',
        '-t',
        'ext4',
        '-m',
        '0',
        '-E',
        'lazy_journal_init=1',
        path
      ])
    }),
  async *pack({ folder, name }) {
    // The slice may have replaced the disk.
    await using disk = await open(
      join(folder, name),
      constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK
    )
    const status = await disk.stat()
    if (!status.isFile()) throw new ViolinError('refused', 'its disk is not a file', 'use violin reset')
    yield encodeNumber(status.size)
    for (let at = nextData(disk.fd, 0); at !== null; at = nextData(disk.fd, at + blockBytes)) {
      const block = Buffer.concat([encodeNumber(at)], numberBytes + blockBytes)
      await disk.read(block, numberBytes, blockBytes, at)
      yield block
    }
  },
  unpack: (entry, input) => placeDisk(entry, (disk) => writeBlocks(disk, input))
}

/** Writes a disk where the slice cannot reach it, and then gives it to the slice. */
async function placeDisk(
  { folder, name }: KeptEntry,
  write: (disk: FileHandle, path: string) => Promise<void>
): Promise<void> {
  const staging = stagingPath({ folder, name })
  const { uid, gid } = await stat(folder)
  await using disk = await open(staging, 'w', 0o600)
  await write(disk, staging)
  await disk.chown(uid, gid)
  await disk.sync()
  await renameDurably(staging, join(folder, name))
}

/** Returns the path of the files while they are written. */
function stagingPath({ folder, name }: KeptEntry): string {
  return join(dirname(folder), `${name}.new`)
}

async function writeBlocks(disk: FileHandle, input: AsyncIterable<Uint8Array>): Promise<void> {
  let rest = Buffer.alloc(0)
  let size: number | null = null
  for await (const chunk of input) {
    rest = Buffer.concat([rest, chunk])
    if (size === null && rest.length >= numberBytes) {
      size = Number(rest.readBigUInt64BE())
      rest = rest.subarray(numberBytes)
    }
    for (; rest.length >= numberBytes + blockBytes; rest = rest.subarray(numberBytes + blockBytes)) {
      const { bytesWritten } = await disk.write(rest, numberBytes, blockBytes, Number(rest.readBigUInt64BE()))
      if (bytesWritten < blockBytes)
        throw new ViolinError('refused', 'the disk of this host is full', 'it is retried')
    }
  }
  if (size === null || rest.length > 0)
    throw new ViolinError('refused', 'its disk is incomplete', 'it is retried')
  await disk.truncate(size)
}

function encodeNumber(value: number): Buffer {
  const bytes = Buffer.alloc(numberBytes)
  bytes.writeBigUInt64BE(BigInt(value))
  return bytes
}

/** Copies files and folders to and from an entity, through sessions. */
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { type FileHandle, lstat, mkdtemp, open, readdir, stat, writeFile } from 'node:fs/promises'
import { basename, join } from 'node:path'
import { PassThrough, type Readable, Writable } from 'node:stream'
import { errorData, reasonOf, ViolinError } from '#core/base/errors.ts'
import { listFirst } from '#core/base/list-first.ts'
import { printable } from '#core/base/printable.ts'
import type { Service } from '#api/contract.ts'
import { placeFolder, replaceFile } from '#process/durable.ts'
import { programPath } from '#process/programs.ts'
import { spawn } from '#process/spawn.ts'
import { removeGuestFiles } from '#process/trees/guest-files.ts'
import { readShellFile } from '#process/shell-file.ts'
import { cannotWrite } from '../base/user-file.ts'
import { runSession } from './session.ts'
import { unpack } from './unpack.ts'

/** Characters of the messages of a failed copy that its error quotes. */
const quotedLength = 500

export interface CopyOptions {
  /** Called with the number of bytes of each transfer. */
  readonly onTransfer?: (bytes: number) => void
  /** Called if devices, pipes or links are skipped. */
  readonly onWarning?: (text: string) => void
  /** Gets the messages of `tar` and the entity's programs; absent: an error quotes them. */
  readonly errors?: Writable
}

/** A path in an entity. */
interface Remote extends CopyOptions {
  readonly violin: string
  readonly entity: string
  readonly path: string
}

/** Copies a local file or folder into an entity. Throws ViolinError. */
export function copyIn(service: Service, path: string, target: Remote): Promise<void> {
  return copyPathIn(service, path, target).catch(rethrow)
}

/** Copies a file or folder of an entity to a local path. Throws ViolinError. */
export function copyOut(service: Service, source: Remote, path: string): Promise<void> {
  return copyPathOut(service, source, path).catch((error: unknown) =>
    rethrow(errorData(error).code === 'disk-full' ? cannotWrite(path, error) : error)
  )
}

/** Converts errors of local files, such as missing permissions, to a ViolinError. */
export function rethrow(error: unknown): never {
  if (error instanceof ViolinError || (error as NodeJS.ErrnoException).code === undefined) throw error
  throw new ViolinError('refused', reasonOf(error), 'choose another path, or check its permissions', {
    cause: error
  })
}

async function copyPathIn(service: Service, path: string, target: Remote): Promise<void> {
  const info = await stat(path).catch((error: unknown) => {
    throw new ViolinError(
      'usage',
      `${path} cannot be read: ${reasonOf(error)}`,
      'choose an existing file or folder'
    )
  })
  if (info.isDirectory()) return copyFolderIn(service, path, target)
  // Writes to a temporary file, so that an interrupted copy keeps the old file.
  const script =
    'd=$1; [ -d "$d" ] && d=$d/$2; ' +
    `t=$(dirname "$d")/${temporaryName()}; ` +
    `trap 'rm -f "$t"; exit 1' HUP PIPE; ` +
    'cat > "$t" && chmod "$3" "$t" && mv -f "$t" "$d" || { rm -f "$t"; exit 1; }; ' +
    // The sync of a virtual machine after each command reports no errors, and not every one has it.
    '[ ! -e /violin/keep ] || sync "$d" "$(dirname "$d")"'
  const mode = (info.mode & 0o7777).toString(8)
  await using file = await open(path)
  await run(
    service,
    target,
    ['sh', '-c', script, 'sh', target.path, basename(path), mode],
    file.createReadStream(),
    null
  )
}

function temporaryName(): string {
  return `.violin-${randomBytes(8).toString('hex')}`
}

const unpackFolder = readShellFile('unpack-folder.sh', import.meta.url)

async function copyFolderIn(service: Service, path: string, target: Remote): Promise<void> {
  const argv = ['sh', '-c', unpackFolder, 'sh', target.path, basename(path), temporaryName()]
  const tar = spawn(programPath('tar'), ['-C', path, '-cf', '-', '.'], {
    stdio: ['ignore', 'pipe', 'pipe']
  })
  const messages = new Messages(target.errors)
  tar.stderr.pipe(messages.stream, { end: false })
  const ended = once(tar, 'close') as Promise<[number | null]>
  // Reads immediately: Node discards the output of a child that ends before it is read.
  const archive = tar.stdout.pipe(new PassThrough())
  try {
    await run(service, target, argv, archive, null)
  } finally {
    tar.kill()
  }
  const [status] = await ended
  if (status !== 0) throw messages.error(`some files of ${path} cannot be read (tar: status ${status})`)
}

async function copyPathOut(service: Service, source: Remote, path: string): Promise<void> {
  const kind = await readOutput(
    service,
    source,
    'if [ -d "$1" ]; then echo folder; elif [ -r "$1" ]; then stat -L -c %a "$1"; fi'
  )
  if (kind !== 'folder' && !/^[0-7]{1,4}$/.test(kind)) {
    throw new ViolinError(
      'refused',
      `${source.path} does not exist or cannot be read`,
      `list the folder: violin exec ${source.violin}/${source.entity} -- ls -la`
    )
  }
  const isFolder = await stat(path).then(
    (info) => info.isDirectory(),
    () => false
  )
  const target = isFolder ? join(path, basename(source.path)) : path
  if (kind === 'folder') await copyFolderOut(service, source, target)
  else await copyFileOut(service, source, target, Number.parseInt(kind, 8) & 0o777)
}

async function copyFileOut(service: Service, source: Remote, target: string, mode: number): Promise<void> {
  const copy = async (file: FileHandle): Promise<void> => {
    const stream = new PassThrough()
    await Promise.all([
      run(service, source, ['cat', source.path], null, stream).finally(() => stream.end()),
      writeFile(file, stream)
    ])
    if ((await file.stat()).isFile()) await file.chmod(mode)
  }
  await replaceFile(target, copy, 0o600)
}

function copyFolderOut(service: Service, source: Remote, target: string): Promise<void> {
  const argv = ['tar', '-C', source.path, '-cf', '-', '.']
  return receiveFolder(target, (archive) => run(service, source, argv, null, archive), source.onWarning)
}

/** Creates a folder from the tar archive of a guest, which `send` writes. Throws ViolinError, and the system's errors. */
export async function receiveFolder(
  target: string,
  send: (archive: Writable) => Promise<void>,
  onWarning: CopyOptions['onWarning']
): Promise<void> {
  const existing = await lstat(target).catch(() => null)
  const isEmptyFolder = existing?.isDirectory() === true && (await readdir(target)).length === 0
  if (existing !== null && !isEmptyFolder)
    throw new ViolinError('refused', `${target} already exists`, 'remove it, or choose another folder')
  const part = await mkdtemp(`${target}.part-`)
  try {
    const archive = new PassThrough()
    const [skipped] = await Promise.all([
      unpack(archive, part).catch((error: unknown) => {
        archive.destroy()
        throw error
      }),
      send(archive).finally(() => archive.end())
    ])
    if (skipped.special > 0) onWarning?.(`skipped ${skipped.special} devices or pipes`)
    const links = skipped.links.map((path) => printable(path, quotedLength))
    if (links.length > 0) onWarning?.(`skipped links that lead out of the folder: ${listFirst(links, 3)}`)
    await placeFolder(part, target)
  } catch (error: unknown) {
    await removeGuestFiles(part)
    throw error
  }
}

/** Runs a script in an entity and returns its output. */
async function readOutput(service: Service, source: Remote, script: string): Promise<string> {
  const output = new PassThrough()
  const chunks: Buffer[] = []
  output.on('data', (chunk: Buffer) => chunks.push(chunk))
  await run(service, source, ['sh', '-c', script, 'sh', source.path], null, output)
  return Buffer.concat(chunks).toString('utf8').trim()
}

async function run(
  service: Service,
  { violin, entity, errors, onTransfer = () => undefined }: Remote,
  argv: readonly string[],
  input: Readable | null,
  output: Writable | null
): Promise<void> {
  const messages = new Messages(errors)
  const streams = { input, output: output ?? messages.stream, errors: messages.stream, onTransfer }
  const status = await runSession(service, { violin, entity, argv }, streams)
  if (status !== 0) throw messages.error(`copying failed in ${entity} (status ${status})`)
}

/** The messages of a program: passed on to a stream, or else kept for its error. */
class Messages {
  readonly stream: Writable
  #kept: string | null

  constructor(shown: Writable | undefined) {
    this.#kept = shown === undefined ? '' : null
    this.stream =
      shown ??
      new Writable({
        write: (chunk: Buffer, _, next) => {
          this.#kept = `${this.#kept}${chunk.toString()}`.slice(0, quotedLength)
          next()
        }
      })
  }

  error(what: string): ViolinError {
    if (this.#kept === null) return new ViolinError('refused', what, 'see the message above')
    const why = printable(this.#kept.trim().replaceAll('\n', ' '))
    return new ViolinError(
      'refused',
      `${what}: ${why}`,
      'check the paths, their permissions and the free space'
    )
  }
}

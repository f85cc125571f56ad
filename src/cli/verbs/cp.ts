import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { type FileHandle, lstat, mkdtemp, open, rm, stat, writeFile } from 'node:fs/promises'
import { basename, join } from 'node:path'
import { PassThrough, type Readable, type Writable } from 'node:stream'
import { buildCommand, type Command } from '@stricli/core'
import { reasonOf, ViolinError } from '#core/base/errors.ts'
import type { Service } from '#api/contract.ts'
import { placeFolder, replaceFile } from '#process/durable.ts'
import { programPath } from '#process/programs.ts'
import { spawn } from '#process/spawn.ts'
import { ProgressLine } from '#terminal/progress-line.ts'
import { escapedOutput, reportLine } from '#terminal/print.ts'
import type { Context } from '../base/context.ts'
import type { NoFlags } from './common.ts'
import { runSession } from '../streams/session.ts'
import { resolvePart } from '../input/names.ts'
import { unpack } from '../streams/unpack.ts'

interface Remote {
  readonly violin: string
  readonly entity: string
  readonly path: string
}

export const cp: Command<Context> = buildCommand<NoFlags, [from: string, to: string], Context>({
  docs: {
    brief: 'Copy files and folders to or from an entity',
    fullDescription:
      'Copies with modes, in either direction: `violin cp FILE NAME/ENTITY:PATH`. An existing file is replaced. Write ./a:b for a local file with a colon in its name.'
  },
  parameters: {
    flags: {},
    positional: {
      kind: 'tuple',
      parameters: [
        { parse: String, placeholder: 'FROM', brief: 'A local path, or NAME/ENTITY:PATH' },
        { parse: String, placeholder: 'TO', brief: 'NAME/ENTITY:PATH, or a local path' }
      ]
    }
  },
  async func(_flags, from, to) {
    const source = await remoteOf(this.service, from)
    const target = await remoteOf(this.service, to)
    if ((source === null) === (target === null)) {
      throw new ViolinError(
        'usage',
        'one path must be local, the other in an entity',
        'violin cp FILE NAME/ENTITY:PATH, or violin cp NAME/ENTITY:PATH FILE'
      )
    }
    try {
      if (target !== null) await copyIn(this.service, from, target)
      if (source !== null) await copyOut(this.service, source, to)
    } catch (error: unknown) {
      throw toViolinError(error)
    }
  }
})

/** Parses NAME/ENTITY:PATH; null: a local path. A local path with a colon must start with a dot or a slash. */
async function remoteOf(service: Service, text: string): Promise<Remote | null> {
  const colon = text.indexOf(':')
  if (colon < 0 || /^[./]/.test(text)) return null
  return { ...(await resolvePart(service, text.slice(0, colon))), path: text.slice(colon + 1) || '.' }
}

/** Converts errors of local files, such as missing permissions, to a ViolinError. */
function toViolinError(error: unknown): unknown {
  if (error instanceof ViolinError || (error as NodeJS.ErrnoException).code === undefined) return error
  return new ViolinError('refused', reasonOf(error), 'choose another path, or check its permissions', {
    cause: error
  })
}

async function copyIn(service: Service, path: string, target: Remote): Promise<void> {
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
    `t=$(dirname "$d")/.violin-${randomBytes(8).toString('hex')}; ` +
    'cat > "$t" && chmod "$3" "$t" && mv -f "$t" "$d" || { rm -f "$t"; exit 1; }'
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

async function copyFolderIn(service: Service, path: string, target: Remote): Promise<void> {
  const script = 'd=$1; [ -d "$d" ] && d=$d/$2; mkdir -p "$d" && tar -C "$d" -xf -'
  const tar = spawn(programPath('tar'), ['-C', path, '-cf', '-', '.'], {
    stdio: ['ignore', 'pipe', 'inherit']
  })
  const ended = once(tar, 'close') as Promise<[number | null]>
  // Reads immediately: Node discards the output of a child that ends before it is read.
  const archive = tar.stdout.pipe(new PassThrough())
  try {
    await run(service, target, ['sh', '-c', script, 'sh', target.path, basename(path)], archive, null)
  } finally {
    tar.kill()
  }
  const [status] = await ended
  if (status !== 0)
    throw new ViolinError(
      'refused',
      `some files of ${path} cannot be read (tar: status ${status})`,
      'see the message above'
    )
}

async function copyOut(service: Service, source: Remote, path: string): Promise<void> {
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

async function copyFolderOut(service: Service, source: Remote, target: string): Promise<void> {
  const existing = await lstat(target).catch(() => null)
  if (existing !== null)
    throw new ViolinError('refused', `${target} already exists`, 'remove it, or choose another folder')
  const part = await mkdtemp(`${target}.part-`)
  try {
    const archive = new PassThrough()
    const [skipped] = await Promise.all([
      unpack(archive, part).catch((error: unknown) => {
        archive.destroy()
        throw error
      }),
      run(service, source, ['tar', '-C', source.path, '-cf', '-', '.'], null, archive).finally(() =>
        archive.end()
      )
    ])
    if (skipped > 0) reportLine(`skipped ${skipped} devices or pipes`)
    await placeFolder(part, target)
  } catch (error: unknown) {
    await rm(part, { recursive: true, force: true })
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
  { violin, entity }: Remote,
  argv: readonly string[],
  input: Readable | null,
  output: Writable | null
): Promise<void> {
  using progress = new ProgressLine()
  let total = 0
  const onTransfer = (bytes: number): void => {
    total += bytes
    progress.show(`${(total / 2 ** 20).toFixed(1)} MiB copied`)
  }
  const status = await runSession(
    service,
    { violin, entity, argv },
    {
      input,
      output: output ?? escapedOutput(process.stderr),
      errors: escapedOutput(process.stderr),
      onTransfer
    }
  )
  if (status !== 0)
    throw new ViolinError(
      'refused',
      `copying failed in ${entity} (status ${status})`,
      'see the message above'
    )
}

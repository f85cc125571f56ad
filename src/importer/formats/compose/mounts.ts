/** Reads `volumes:`, `tmpfs:`, `shm_size:`, `secrets:` and `configs:` of a service. */
import { posix } from 'node:path'
import { isTmpfsOption, parseTmpfs, sharedMemoryPath } from '#core/spec/tmpfs.ts'
import { maxVolumeName } from '#core/spec/volumes.ts'
import type { Permissions } from '#core/spec/words.ts'
import type { Path } from '#topology/yaml/source.ts'
import { sourceKeys, volumeKeys } from './keys.ts'
import type { Mount } from './project.ts'
import type { ComposeReader } from './reader.ts'

interface Written {
  readonly type: string
  readonly source: string
  readonly target: string
  readonly isWritable: boolean
}

/** Folders that show the kernel or the programs of the host. A copy of them would be useless. */
const liveFolders = /^\/(?:$|(?:proc|sys|dev|run|var\/run|var\/lib\/docker)(?:\/|$))/
const kernelFolders = /^\/(?:proc|sys|dev)(?:\/|$)/

/** A later mount replaces an earlier one at the same path. */
export function readMounts(reader: ComposeReader, service: Path): Mount[] {
  const mounts = [
    ...readSharedMemory(reader, [...service, 'shm_size']),
    ...reader.items([...service, 'volumes']).flatMap((item) => readVolume(reader, item) ?? []),
    ...reader.items([...service, 'tmpfs']).flatMap((item) => {
      const { path: target, options } = parseTmpfs(reader.text(item) ?? '')
      return readTmpfs(reader, target, options, item) ?? []
    }),
    ...(['secrets', 'configs'] as const).flatMap((section) =>
      reader.items([...service, section]).flatMap((item) => readGrant(reader, section, item) ?? [])
    )
  ]
  return [...new Map(mounts.map((mount) => [mount.target, mount])).values()]
}

function readSharedMemory(reader: ComposeReader, path: Path): Mount[] {
  const bytes = readBytes(reader, path)
  if (bytes === undefined) return []
  const options = [`size=${Math.ceil(bytes / 1_024)}k`]
  return [{ kind: 'tmpfs', options, target: sharedMemoryPath, isWritable: true, path }]
}

/** Returns undefined for a size that is absent, 0 or -1. */
export function readBytes(reader: ComposeReader, path: Path): number | undefined {
  const text = reader.text(path)
  if (text === undefined || text === '' || text === '-1') return undefined
  const [, number, unit = ''] = /^(\d+(?:\.\d+)?) ?([kmgt]?)i?b?$/.exec(text.toLowerCase()) ?? []
  if (number === undefined)
    reader.refuse(path, `${JSON.stringify(text)} is not a size`, 'write it as 512M or 2G')
  return Number(number) * 1_024 ** ['', 'k', 'm', 'g', 't'].indexOf(unit) || undefined
}

function readVolume(reader: ComposeReader, path: Path): Mount | null {
  const written = reader.isMap(path) ? readLongForm(reader, path) : readShortForm(reader.text(path))
  if (written === null) return null
  const { type, source, isWritable } = written
  if (type === 'tmpfs')
    return readTmpfs(reader, written.target, readTmpfsOptions(reader, path, isWritable), path)
  const resolved = reader.resolve(source, path)
  if (type === 'bind' && liveFolders.test(resolved) && !isInProject(reader, resolved))
    return refuseLive(reader, source, path)
  const target = checkTarget(reader, written.target, path)
  if (target === null) return null
  if (type === 'bind') return readBind(reader, { source, target, isWritable, path })
  if (type !== 'volume') {
    reader.refuse(path, `a mount of the type ${type} is not supported`, 'use a bind or a volume')
    return null
  }
  if (source === '') return { kind: 'volume', name: null, target, isWritable, path }
  const declared = ['volumes', source]
  if (!reader.keys(['volumes']).includes(source))
    reader.refuse(
      path,
      `the volume ${source} is not declared`,
      `add it under \`volumes:\`, or write ./${source} for a folder`
    )
  reader.checkKeys(declared, ['driver'], volumeKeys)
  if ((reader.text([...declared, 'driver']) ?? 'local') !== 'local')
    reader.refuse([...declared, 'driver'], 'only local volumes are supported', 'remove `driver:`')
  return { kind: 'volume', name: reader.text([...declared, 'name']) ?? source, target, isWritable, path }
}

function isInProject(reader: ComposeReader, source: string): boolean {
  return `${source}/`.startsWith(`${reader.surroundings.folder}/`)
}

function readShortForm(text: string | undefined): Written | null {
  if (text === undefined) return null
  const [first = '', target, options = ''] = text.split(':')
  if (target === undefined) return { type: 'volume', source: '', target: first, isWritable: true }
  const type = /^[./~]/.test(first) ? 'bind' : 'volume'
  return { type, source: first, target, isWritable: !options.split(',').includes('ro') }
}

function readLongForm(reader: ComposeReader, path: Path): Written {
  reader.checkKeys(path, ['type', 'source', 'target', 'read_only', 'volume'], {
    bind: null,
    tmpfs: null,
    image: null,
    consistency: null
  })
  reader.checkKeys([...path, 'volume'], [], {
    labels: null,
    nocopy: { note: "a volume begins with the image's files" },
    subpath: { problem: 'is not supported', remedy: 'use a volume of its own' }
  })
  const text = (key: string): string => reader.text([...path, key]) ?? ''
  const isWritable = reader.flag([...path, 'read_only']) !== true
  return { type: text('type') || 'volume', source: text('source'), target: text('target'), isWritable }
}

function readBind(
  reader: ComposeReader,
  { source: local, target, isWritable, path }: Omit<Written, 'type'> & { readonly path: Path }
): Mount | null {
  const source = reader.resolve(local, path)
  const kind = reader.surroundings.kindOf(source)
  if (kind === 'special') return refuseLive(reader, local, path)
  if (kind === 'file') return { kind, source, target, isWritable, path }
  if (kind === 'folder' || (kind === 'empty' && !isWritable))
    return { kind: 'folder', source, target, isWritable, path }
  if (!isWritable || posix.extname(source) !== '')
    reader.note(path, `${local} does not exist, so the service gets an empty folder`)
  return { kind: 'volume', name: volumeNameFor(reader, source), bound: source, target, isWritable, path }
}

/** Returns the name of the volume that stands for a folder without files, such as `bind.data.pg` for `data/pg`. */
export function volumeNameFor(reader: ComposeReader, source: string): string {
  const folder = posix.relative(reader.surroundings.folder, source)
  const escaped = folder.replaceAll(/[^A-Za-z0-9/-]/g, (letter) => `_${letter.charCodeAt(0).toString(16)}`)
  const prefix = 'bind.'
  return prefix + escaped.replaceAll('/', '.').slice(prefix.length - maxVolumeName)
}

function refuseLive(reader: ComposeReader, source: string, path: Path): null {
  reader.refuse(
    path,
    `${source} is a live part of the host, which no service gets`,
    'remove it, or give the service a profile to leave it out'
  )
  return null
}

/** /run is in memory in every machine. */
function readTmpfs(
  reader: ComposeReader,
  written: string,
  options: readonly string[],
  path: Path
): Mount | null {
  if (/^\/(?:run|var\/run)\/?$/.test(written)) return null
  const isSharedMemory = written.replace(/\/$/, '') === sharedMemoryPath
  const target = isSharedMemory ? sharedMemoryPath : checkTarget(reader, written, path)
  const unknown = options.filter((option) => !isTmpfsOption(option))
  if (unknown.length > 0) reader.note(path, `the tmpfs lacks the option ${unknown.join()}`)
  if (target === null) return null
  return { kind: 'tmpfs', options: options.filter(isTmpfsOption), target, isWritable: true, path }
}

function readTmpfsOptions(reader: ComposeReader, mount: Path, isWritable: boolean): string[] {
  const path = [...mount, 'tmpfs']
  reader.checkKeys(path, ['size', 'mode'])
  const size = reader.text([...path, 'size'])?.replace(/i?b$/i, '')
  const mode = readMode(reader, [...path, 'mode'])
  return [size && `size=${size}`, mode && `mode=${mode}`, !isWritable && 'ro'].filter(
    (option) => typeof option === 'string'
  )
}

function readPermissions(reader: ComposeReader, path: Path): Permissions {
  const [uid, gid] = ['uid', 'gid'].map((key) => reader.text([...path, key]) || undefined)
  const mode = readMode(reader, [...path, 'mode'])
  const owner = gid === undefined ? uid : `${uid ?? 0}:${gid}`
  return { ...(owner && { owner }), ...(mode && { mode }) }
}

/** Returns a mode in octal. As in Compose, a number without a leading zero is decimal. */
function readMode(reader: ComposeReader, path: Path): string | undefined {
  const text = reader.text(path)
  if (text === undefined) return undefined
  const mode = Number(text.replace(/^0(?=\d)/, '0o'))
  if (Number.isInteger(mode) && mode >= 0 && mode <= 0o7777) return mode.toString(8).padStart(4, '0')
  reader.refuse(path, `${JSON.stringify(text)} is not a mode`, 'write it in octal, such as 0440')
  return undefined
}

function checkTarget(reader: ComposeReader, written: string, path: Path): string | null {
  const target = posix.normalize(written).replace(/\/$/, '')
  if (target.startsWith('/') && !kernelFolders.test(target)) return target
  reader.refuse(
    path,
    `nothing can be mounted at ${JSON.stringify(written)}`,
    'use an absolute path outside of /dev, /proc and /sys'
  )
  return null
}

/** Reads a secret or a config of a service. */
function readGrant(reader: ComposeReader, section: 'secrets' | 'configs', path: Path): Mount | null {
  const isLong = reader.isMap(path)
  if (isLong) reader.checkKeys(path, ['source', 'target', 'uid', 'gid', 'mode'])
  const name = reader.text(isLong ? [...path, 'source'] : path) ?? ''
  const written = (isLong ? reader.text([...path, 'target']) : undefined) ?? name
  const target = checkTarget(
    reader,
    posix.resolve(section === 'secrets' ? '/run/secrets' : '/', written),
    path
  )
  const declared = [section, name]
  if (!reader.isMap(declared)) reader.refuse(path, `${name} is not declared`, `add it under \`${section}:\``)
  reader.checkKeys(declared, ['file', 'environment', 'content'], sourceKeys)
  if (section === 'secrets') reader.note(path, 'every host of the VIOLIN can read a secret')
  const file = reader.text([...declared, 'file'])
  const variable = reader.text([...declared, 'environment'])
  const content =
    variable === undefined ? reader.text([...declared, 'content']) : reader.variableAt(variable, declared)
  if (target === null) return null
  const permissions = isLong ? readPermissions(reader, path) : {}
  if (content !== undefined)
    return {
      kind: 'content',
      name: `${section}/${name}`,
      content,
      target,
      isWritable: true,
      permissions,
      path
    }
  if (variable !== undefined)
    reader.refuse(
      [...declared, 'environment'],
      `the variable ${variable} is not set`,
      'set it in .env or in your environment'
    )
  if (file === undefined) return null
  const source = reader.resolve(file, [...declared, 'file'])
  if (reader.surroundings.kindOf(source) === 'file')
    return { kind: 'file', source, target, isWritable: false, permissions, path }
  reader.refuse([...declared, 'file'], `${file} is not a file`, 'create it')
  return null
}

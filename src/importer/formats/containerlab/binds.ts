/** Reads the files that the nodes of a containerlab file bind. */
import { posix } from 'node:path'
import { reasonOf } from '#core/base/errors.ts'
import type { Folder, ForeignFile, Place } from '../../foreign.ts'
import { placeholderFile } from '#core/files/lab-paths.ts'
import type { ContainerlabFile, Found } from './file.ts'
import { expandMagic } from './variables.ts'

export interface Bind {
  /** As written. */
  readonly text: string
  readonly place: Place
  /** Its source, relative to the folder of the lab. */
  readonly local: string
  /** Its path in the node. */
  readonly inside: string
  readonly isReadOnly: boolean
}

/** Parses the binds of a node. Of several with the same path inside, the last one counts. */
export function parseBinds(
  lab: ContainerlabFile,
  labName: string,
  node: string,
  written: readonly Found<string>[]
): Bind[] {
  const binds = written.map(({ value, path }): Bind => {
    const [from = '', to = '', flags = ''] = expandMagic(value, labName, node).split(':')
    return {
      text: value,
      place: lab.at(path),
      local: localPath(from),
      inside: to.replace(/\/+$/, ''),
      isReadOnly: flags.split(',').includes('ro')
    }
  })
  return [...new Map(binds.map((bind) => [bind.inside, bind])).values()]
}

/** Rejects binds whose files are too large together, before any is read. Throws ViolinError. */
export function checkBindSizes(folder: Folder, binds: readonly Bind[]): void {
  const sources = new Set(binds.map(({ local }) => local))
  folder.checkSizes?.(
    folder.files.filter((path) => [path, ...foldersAbove(path)].some((one) => sources.has(one)))
  )
}

/** Returns the bound files of a node. As a mount does, a bind hides that part of a bound folder above it. */
export function readBinds(lab: ContainerlabFile, folder: Folder, binds: readonly Bind[]): ForeignFile[] {
  const targets = new Set(binds.map(({ inside }) => inside))
  const mountOf = (path: string): string | undefined =>
    [path, ...foldersAbove(path)].find((one) => targets.has(one))
  const files = binds.flatMap((bind) =>
    readBind(lab, folder, bind).filter(({ path }) => mountOf(path) === bind.inside)
  )
  return [...new Map(files.map((file) => [file.path, file])).values()]
}

/** Returns the folders of a path, the nearest first. */
function foldersAbove(path: string): string[] {
  return Array.from(path.matchAll(/\//g), ({ index }) => path.slice(0, index)).toReversed()
}

/** Returns a bound file, or all files of a bound folder. */
function readBind(lab: ContainerlabFile, folder: Folder, bind: Bind): ForeignFile[] {
  const { text, place, local, inside, isReadOnly } = bind
  const skip = (what: string, why: string): ForeignFile[] => {
    lab.notes.add(place, 'files', `${what.slice(0, 200)} is not imported: ${why}`)
    return []
  }
  for (const { path, why } of folder.skipped) {
    if (path === local) return skip(text, why)
    if (path.startsWith(`${local}/`)) skip(path, why)
  }
  const children = folder.files.filter((one) => one.startsWith(`${local}/`))
  const isFile = folder.files.includes(local)
  const isEmpty = children.length === 0 && folder.folders?.includes(local) === true
  if (inside === '' || (!isFile && !isEmpty && children.length === 0))
    return skip(text, whyMissing(folder, local))
  const bound = isFile
    ? {}
    : { bind: { path: inside, source: local, isReadOnly, count: Math.max(1, children.length) } }
  if (isEmpty)
    return [{ path: `${inside}/${placeholderFile}`, place, ...bound, data: new Uint8Array(), mode: 0o644 }]
  const read = (source: string, target: string): ForeignFile[] => {
    try {
      return [{ path: target, place, ...bound, ...folder.read(source) }]
    } catch (error: unknown) {
      return skip(source, reasonOf(error))
    }
  }
  return isFile
    ? read(local, inside)
    : children.flatMap((one) => read(one, `${inside}${one.slice(local.length)}`))
}

function whyMissing({ files }: Folder, local: string): string {
  if (local === '.') return 'it is the whole folder of the lab; bind the files or folders in it'
  if (/^(?:[/~]|$)/.test(local)) return 'it is outside the folder of the lab'
  const parent = /^(?:\.\.\/)+/.exec(local)?.[0]
  return parent === undefined || files.some((one) => one.startsWith(parent))
    ? 'the file does not exist'
    : 'it is outside the folder of the lab; allow a folder that contains both with --lab-root FOLDER'
}

/** Returns a path relative to the folder of the lab. */
export function localPath(path: string): string {
  return posix.normalize(path).replace(/\/+$/, '')
}

/**
 * The bound folders of a lab that are among a machine's own files, and follow the lab's folder without a mount. Empty files
 * describe them by their paths, because all releases carry these, and a large topology has no contents.
 */
import type { TopologyEntity } from '../spec/spec.ts'

const marksFolder = '/etc/violin/binds'
const markPattern = new RegExp(String.raw`^${marksFolder}(/.+?)/\.violin-(?:(ro|rw)/(.+)|other)$`)

export interface Bind {
  /** In the machine. */
  readonly path: string
  /** In the lab's folder. */
  readonly source: string
  readonly isReadOnly: boolean
}

export interface MachineBind extends Bind {
  /** Paths in the folder that have another origin, such as a further bind. */
  readonly others: readonly string[]
}

export function bindMark({ path, source, isReadOnly }: Bind): string {
  return `${marksFolder}${path}/.violin-${isReadOnly ? 'ro' : 'rw'}/${source}`
}

/** Returns all marks of a bind. `others`: the paths in the machine that lie in the bound folder, but are no part of it. */
export function bindMarksOf(bind: Bind, others: readonly string[]): string[] {
  return [bindMark(bind), ...others.map((path) => `${marksFolder}${path}/.violin-other`)]
}

export function markedBinds({ files }: Pick<TopologyEntity, 'files'>): MachineBind[] {
  const marks = files.map(({ path }) => markPattern.exec(path)).filter((mark) => mark !== null)
  return marks.flatMap(([, path = '', access, source]) => {
    if (source === undefined) return []
    const others = marks.flatMap(([, one = '']) => (one.startsWith(`${path}/`) ? one.slice(path.length) : []))
    return { path, source, isReadOnly: access === 'ro', others }
  })
}

/** Returns whether a path of the machine comes from this folder. */
export function isInBind({ path, others }: MachineBind, file: string): boolean {
  return file.startsWith(`${path}/`) && !others.some((one) => `${file}/`.startsWith(`${path}${one}/`))
}

/** Returns what a host must have bound itself to sync a folder. So no record can make a read-only folder writable. */
export function permissionOf({ source, isReadOnly }: Omit<Bind, 'path'>): string {
  return isReadOnly ? `.ro/${source}` : source
}

/** Returns the mode that an entry of a bind gets in its node. The entries belong to root there, so ssh checks their modes. */
export function modeAt(path: string, mode: number): number {
  if (path.startsWith('/root/.ssh/')) return mode & ~0o077
  return /\/\.ssh(?:\/|$)/.test(path) ? mode & ~0o022 : mode
}

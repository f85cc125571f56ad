/**
 * Owners, permission bits and capabilities of a container image's files. Images have none, so they are restored by a
 * script in the image when a machine boots. Pure.
 */
import { quote, splitWords } from '#core/base/shell.ts'
import { ownFolder } from '../layout.ts'
import type { Attributes, FolderNode } from './tree.ts'

/** The script, in the image. */
export const attributesPath: string = `${ownFolder}/attributes`
/** The program of set-capabilities.c, in images whose script calls it. */
export const capabilitiesPath: string = `${ownFolder}/set-capabilities`

/** Maximum length of the paths in one line of the script: the kernel limits the arguments of a command to 128 KiB. */
const maxLineLength = 32_000

/**
 * Places where programs such as sudo, cron, logrotate and ssh refuse files that do not belong to root. Without an entry,
 * a file of root below the first folders has no owner in a machine, and an entry for each file would take seconds.
 */
const checkedPlaces =
  /^\.\/(etc\/(sudoers\.d|cron\.\w+|logrotate\.d)|usr\/lib(exec)?\/sudo|var\/spool|root)(\/|$)/
/** Places whose files src/guest/root gives to root without an entry. */
const firstPlaces = /^\.\/(etc\/(ssh\/)?|var\/)?[^/]+$/

/** A file or folder, with all of its names. */
interface Named {
  readonly paths: string[]
  readonly attributes: Attributes
  readonly isFolder: boolean
}

/**
 * Returns a shell script that calls `own UID:GID MODE PATH…` for all files and folders whose attributes matter. In an
 * overlay this separates hard links, so it then calls `relink PATH OTHER…`. Capabilities come last, because a change of
 * the owner removes them. Paths are relative to the root.
 */
export function attributesScript(root: FolderNode): string {
  const all = new Map<string | FolderNode, Named>()
  collect(root, all)
  const owners = new Commands()
  const links = new Commands()
  const capable = new Commands()
  for (const { paths, attributes } of [...all.values()].filter(needsEntry)) {
    const { uid, gid, mode, capabilities } = attributes
    owners.add(`own ${uid}:${gid} ${mode.toString(8)}`, paths)
    if (paths.length > 1) links.add(`relink ${quote(paths[0] as string)}`, paths.slice(1))
    if (capabilities !== undefined) capable.add(`./${capabilitiesPath} ${capabilities}`, paths)
  }
  return `${owners.text()}${links.text()}${capable.text()}`
}

/** A file or folder whose owner or mode the script sets. Its path is relative to the root. */
export interface OwnedPath extends Pick<Attributes, 'uid' | 'gid' | 'mode'> {
  readonly path: string
}

/** Returns the paths for which a script of {@link attributesScript} calls `own`. */
export function ownedPathsIn(script: string): OwnedPath[] {
  return [...script.matchAll(/^own (\d+):(\d+) ([0-7]+) (.*)/gm)].flatMap(
    ([, uid, gid, mode = '', paths = '']) =>
      splitWords(paths).map((path) => ({
        path: path.slice('./'.length),
        uid: Number(uid),
        gid: Number(gid),
        mode: Number.parseInt(mode, 8)
      }))
  )
}

function collect(folder: FolderNode, all: Map<string | FolderNode, Named>): void {
  for (const [name, node] of folder.children) {
    if (node.kind === 'link') continue
    if (node.attributes !== null) {
      const key = node.kind === 'file' ? node.source : node
      const named = all.getOrInsert(key, {
        paths: [],
        attributes: node.attributes,
        isFolder: node.kind === 'folder'
      })
      named.paths.push(`${folder.path === '' ? '.' : `./${folder.path}`}/${name}`)
    }
    if (node.kind === 'folder') collect(node, all)
  }
}

function needsEntry({ paths, attributes, isFolder }: Named): boolean {
  const isSeparated = paths.length > 1 && paths.some((path) => firstPlaces.test(path))
  return isSeparated || !isUsual(attributes, isFolder) || paths.some((path) => checkedPlaces.test(path))
}

/** Returns whether programs see no difference to the attributes of all images. Root's own bits have no effect. */
function isUsual({ uid, gid, mode, capabilities }: Attributes, isFolder: boolean): boolean {
  const others = isFolder || (mode & 0o111) !== 0 ? 0o055 : 0o044
  return uid === 0 && gid === 0 && (mode & 0o7077) === others && capabilities === undefined
}

/** Lines of a script. Paths with the same command share a line. */
class Commands {
  readonly #lines = new Map<string, string[]>()

  add(command: string, paths: readonly string[]): void {
    const lines = this.#lines.getOrInsert(command, [])
    for (const path of paths) {
      const word = ` ${quote(path)}`
      const last = lines.at(-1)
      if (last === undefined || last.length + word.length > maxLineLength) lines.push(word)
      else lines[lines.length - 1] = last + word
    }
  }

  text(): string {
    return [...this.#lines].flatMap(([command, lines]) => lines.map((line) => `${command}${line}\n`)).join('')
  }
}

/**
 * Opens and walks trees that a guest or a member controls. Every access names one entry of an open folder, as openat(2)
 * does. So no link leads out of the tree, even while it changes, and the length of its paths has no limit.
 * Everything here throws the system's errors.
 */
import { closeSync, constants, type Dir, fstatSync, mkdirSync, opendirSync, openSync } from 'node:fs'
import { setImmediate } from 'node:timers/promises'
import { SerialQueue } from '#core/async/serial-queue.ts'
import { ignoring } from '#core/base/errors.ts'

/** A descriptor that needs no permission to read. */
const O_PATH = 0o10000000
/** Levels that a walk keeps open, each with two descriptors. It returns to higher ones through `..`. */
const maxOpenLevels = 16
/** Names of closed levels that a walk keeps in memory. */
const maxStoredNames = 200_000
/** Entries that a walk visits in one turn of the event loop. */
const entriesPerTurn = 256

export interface Visitor {
  /** Returns whether to walk into the entry. The last step of `path` can be a link, and the entry can be gone. */
  enter(path: Buffer): boolean | Promise<boolean>
  /** Gets a folder after its entries. */
  leave?(path: Buffer): void | Promise<void>
}

export class TreeFolder implements Disposable {
  readonly #fd: number

  /** Opens a folder whose own path is trusted, and can contain links. */
  static root(path: string): TreeFolder {
    return new TreeFolder(path, 0)
  }

  private constructor(path: string | Buffer, flags: number) {
    this.#fd = openSync(path, O_PATH | constants.O_DIRECTORY | flags)
  }

  /** A path of this folder while it is open. */
  get path(): string {
    return `/proc/self/fd/${this.#fd}/.`
  }

  get identity(): string {
    const { dev, ino } = fstatSync(this.#fd, { bigint: true })
    return `${dev} ${ino}`
  }

  /** Returns a path of an entry while this folder is open. Use it only in calls that do not follow a last link. */
  pathOf(name: string | Buffer): Buffer {
    if (name.includes('/') || name.toString() === '..')
      throw Object.assign(new Error('a name leaves its folder'), { code: 'EINVAL' })
    return Buffer.concat([Buffer.from(`/proc/self/fd/${this.#fd}/`), Buffer.from(name)])
  }

  /** Opens a folder in this one. A link fails with ENOTDIR. */
  child(name: string | Buffer): TreeFolder {
    return new TreeFolder(this.pathOf(name), constants.O_NOFOLLOW)
  }

  /** Opens the folder at a relative path, after creating its missing folders if `creates`. A link fails with ENOTDIR. */
  below(path: string, creates: boolean = false): TreeFolder {
    let folder = this.child('.')
    for (const name of path.split('/').filter((step) => step !== '' && step !== '.')) {
      using parent = folder
      if (creates) ignoring(['EEXIST'], () => mkdirSync(parent.pathOf(name)))
      folder = parent.child(name)
    }
    return folder
  }

  /** Opens a file in this folder, and waits for no pipe. A link fails with ELOOP. The caller closes it. */
  openFile(name: string, flags: number): number {
    return openSync(this.pathOf(name), flags | constants.O_NOFOLLOW | constants.O_NONBLOCK)
  }

  /** Opens the folder above this one; null: it is no longer the one with that identity. */
  parent(identity: string): TreeFolder | null {
    const parent = new TreeFolder(`${this.path}/..`, 0)
    if (parent.identity === identity) return parent
    parent[Symbol.dispose]()
    return null
  }

  [Symbol.dispose](): void {
    closeSync(this.#fd)
  }
}

/** A folder on the way from the start of a walk to its current entry. */
interface Level {
  readonly name: Buffer
  readonly identity: string
  /** Null: it is closed. */
  folder: TreeFolder | null
  /** The entries that remain. A closed level stores them in Latin-1, which keeps any bytes. */
  names: Dir | string[]
}

/**
 * Visits the entry `name` of a folder, and all below it. Returns false if it missed entries, because a deep folder was
 * moved meanwhile, or too many names had to be stored.
 */
export async function walkTree(root: TreeFolder, name: string, visitor: Visitor): Promise<boolean> {
  const levels: Level[] = []
  let storedNames = 0
  let isComplete = true
  const visit = async (parent: TreeFolder, entry: Buffer): Promise<void> => {
    const level = (await visitor.enter(parent.pathOf(entry))) ? openLevel(parent, entry) : null
    if (level === null) return
    const highest = levels[levels.push(level) - 1 - maxOpenLevels]
    if (highest?.folder == null) return
    const names = Array.isArray(highest.names) ? highest.names : []
    if (!Array.isArray(highest.names))
      for (let next = nextName(highest); next !== null; next = nextName(highest)) {
        if (storedNames >= maxStoredNames) {
          isComplete = false
          break
        }
        names.push(next.toString('latin1'))
        storedNames++
      }
    closeLevel(highest)
    highest.names = names
  }
  try {
    await visit(root, Buffer.from(name))
    for (let count = 0; levels.length > 0; count++) {
      if (count % entriesPerTurn === 0) await nextTurn()
      const level = levels.at(-1) as Level
      const above = levels.at(-2)
      const folder = level.folder as TreeFolder
      const entry = nextName(level)
      if (entry !== null) {
        if (Array.isArray(level.names)) storedNames--
        await visit(folder, entry)
        continue
      }
      const parent = above === undefined ? root : (above.folder ??= folder.parent(above.identity))
      if (parent === null) return false
      closeLevel(levels.pop() as Level)
      await visitor.leave?.(parent.pathOf(level.name))
    }
    return isComplete
  } finally {
    for (const level of levels) closeLevel(level)
  }
}

/** Returns null if the entry is no folder by now. */
function openLevel(parent: TreeFolder, name: Buffer): Level | null {
  const folder = ignoring(['ENOENT', 'ENOTDIR'], () => parent.child(name))
  if (folder === null) return null
  try {
    // The types of Node lack this encoding.
    const options = { encoding: 'buffer' as BufferEncoding }
    const names = ignoring(['ENOENT'], () => opendirSync(Buffer.from(folder.path), options)) ?? []
    return { name, identity: folder.identity, folder, names }
  } catch (error: unknown) {
    folder[Symbol.dispose]()
    throw error
  }
}

function nextName({ names }: Level): Buffer | null {
  const name = Array.isArray(names) ? names.pop() : names.readSync()?.name
  return name === undefined ? null : Buffer.from(name, 'latin1')
}

function closeLevel(level: Level): void {
  if (!Array.isArray(level.names)) level.names.closeSync()
  level.names = []
  level.folder?.[Symbol.dispose]()
  level.folder = null
}

const turns = new SerialQueue()

/** Waits for a turn of the event loop that no other caller gets. Work for hundreds of machines would otherwise block it. */
export function nextTurn(): Promise<void> {
  return turns.run(() => setImmediate())
}

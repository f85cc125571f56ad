/** Stores what the passes know of one copy of a folder. The file is in the lab's folder, or for a volume in that of the host. */
import { randomBytes } from 'node:crypto'
import { readdirSync, rmSync } from 'node:fs'
import * as z from 'zod'
import { ignoring } from '#core/base/errors.ts'
import { parseJson } from '#core/base/json.ts'
import { fromShortVersion, isSameContent } from '#core/files/file-versions.ts'
import { maxLabEntries, stateFolder } from '#core/files/lab-paths.ts'
import { TreeFolder } from '#process/trees/tree.ts'
import type { Base, Entries } from './entries.ts'
import type { VersionCache } from './known-versions.ts'
import { LocalFolder } from './local-folder.ts'

export interface CopyState {
  /** Includes the entries of the image. */
  readonly base: Base
  /** The versions that a pass has begun to write to the mirror; null: it deletes the file. */
  readonly incoming: ReadonlyMap<string, string | null>
  /** Files of the mirror that the copy lacks, because its machines started before the mirror answered. */
  readonly withheld: readonly string[]
  /** The number that the last pass has stored in a volume. */
  readonly lastPass?: number | undefined
  /** The machines of a volume have stopped since, so the folder has all its files. */
  readonly isSaved?: boolean | undefined
}

const storedVersion = z.string().transform(fromShortVersion)
const versions = z.array(z.tuple([z.string(), storedVersion]))
const changes = z.array(z.tuple([z.string(), storedVersion.nullable()]))
const storedState = z.object({
  /** Names the file with most of a large base. `base` then has only the changes since. */
  snapshot: z.string().regex(/^\w+$/).optional(),
  base: changes,
  incoming: changes,
  withheld: z.array(z.string()),
  lastPass: z.number().optional(),
  isSaved: z.boolean().optional()
})

/** Limit of the changes since a snapshot, which each pass writes again. */
const maxChanges = 2_000

interface Snapshot {
  readonly name: string
  readonly base: Base
}

/** Its methods need the lock of the lab's folder, and never throw. */
export class CopyStateFile {
  readonly #folder: LocalFolder
  readonly #path: string
  /** The content of the file as this process last saw it. */
  #text = ''
  #state: CopyState | null = null
  #snapshot: Snapshot | null = null
  /** The lab's folder can be read-only or full. */
  #isUnsaved = false

  /** `name`: the path below {@link stateFolder}. */
  constructor(lab: string, name: string) {
    this.#folder = new LocalFolder(lab, stateFolder)
    this.#path = `/${name}`
  }

  /** Returns null if no valid state is stored. */
  read(): CopyState | null {
    const text = this.#readText('') ?? (this.#isUnsaved ? this.#text : '')
    if (text !== this.#text) this.#state = this.#parse(text)
    this.#text = text
    return this.#state
  }

  write(state: CopyState): void {
    const former = this.#snapshot
    const { incoming, ...fields } = state
    this.#state = state
    try {
      const text = JSON.stringify({ ...fields, ...this.#encode(state.base), incoming: [...incoming] })
      if (text === this.#text) return
      const isFirst = this.#text === ''
      this.#text = text
      if (isFirst) this.#folder.store('/.gitignore', Buffer.from('*\n'))
      this.#store('', text)
      if (former !== null && former !== this.#snapshot) this.#store(`.${former.name}`, null)
      this.#isUnsaved = false
    } catch {
      // An outdated state would make the machine's files look like edits.
      this.#remove()
      this.#isUnsaved = true
    }
  }

  forget(): void {
    this.#text = ''
    this.#state = null
    this.#remove()
  }

  /** Returns a further file beside the state. */
  cache(name: string): VersionCache {
    return {
      read: () => this.#readText(`.${name}`) ?? '',
      write: (text) => {
        try {
          this.#store(`.${name}`, text)
        } catch {
          // The next process reads the files again.
        }
      }
    }
  }

  #parse(text: string): CopyState | null {
    const { data } = storedState.safeParse(parseJson(text))
    if (data === undefined) return null
    const { snapshot: name, ...fields } = data
    if (name !== this.#snapshot?.name) this.#snapshot = name === undefined ? null : this.#readSnapshot(name)
    if (name !== this.#snapshot?.name) return null
    const base = new Map(this.#snapshot?.base)
    for (const [path, version] of data.base)
      if (version === null) base.delete(path)
      else base.set(path, version)
    return { ...fields, base, incoming: new Map(data.incoming) }
  }

  #readSnapshot(name: string): Snapshot | null {
    const { data } = versions.safeParse(parseJson(this.#readText(`.${name}`) ?? ''))
    return data === undefined ? null : { name, base: new Map(data) }
  }

  /** Stores a new snapshot if the base differs too much from the last one. */
  #encode(base: Base): Pick<z.infer<typeof storedState>, 'snapshot' | 'base'> {
    const former: Base = this.#snapshot?.base ?? new Map()
    const changed: [string, string | null][] = []
    for (const entry of base) if (former.get(entry[0]) !== entry[1]) changed.push(entry)
    for (const path of former.keys()) if (!base.has(path)) changed.push([path, null])
    if (changed.length <= (this.#snapshot === null ? maxLabEntries : maxChanges))
      return { snapshot: this.#snapshot?.name, base: changed }
    const name = randomBytes(4).toString('hex')
    this.#store(`.${name}`, JSON.stringify([...base]))
    this.#snapshot = { name, base }
    return { snapshot: name, base: [] }
  }

  #readText(suffix: string): string | null {
    try {
      return Buffer.from(this.#folder.contentOf(this.#path + suffix)).toString()
    } catch {
      return null
    }
  }

  #store(suffix: string, text: string | null): void {
    this.#folder.store(this.#path + suffix, text === null ? null : Buffer.from(text))
  }

  #remove(): void {
    ignoring(['EACCES', 'EPERM', 'EROFS'], () => this.#store('', null))
  }
}

/** Returns the name of the folder with the states of one VIOLIN. */
export function stateFolderName(violinId: string): string {
  return violinId.slice(0, 16)
}

/** Deletes the states of a deleted VIOLIN. Never throws: a state that stays does no harm, because new folders have a mark. */
export function removeStates(lab: string, violinId: string): void {
  try {
    using top = TreeFolder.root(lab)
    using folder = top.child(stateFolder)
    rmSync(folder.pathOf(stateFolderName(violinId)), { recursive: true, force: true })
    if (readdirSync(folder.path).every((name) => name === '.gitignore'))
      rmSync(top.pathOf(stateFolder), { recursive: true })
  } catch {
    // The lab has no state, or its folder is read-only.
  }
}

/** Returns the base with those incoming versions that have reached the mirror before their pass ended. */
export function baseAfterInterruption({ base, incoming }: CopyState, mirror: Entries): Base {
  const current = new Map(base)
  for (const [path, version] of incoming) {
    const entry = mirror.get(path)
    if (entry === undefined) current.delete(path)
    else if (version !== null && isSameContent(entry.version, version)) current.set(path, version)
  }
  return current
}

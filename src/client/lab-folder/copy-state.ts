/** Stores what the passes know of one copy of a folder. The file is in the lab's folder, so a machine sees only the user's files. */
import { readdirSync, rmSync } from 'node:fs'
import * as z from 'zod'
import { ignoring } from '#core/base/errors.ts'
import { parseJson } from '#core/base/json.ts'
import { stateFolder } from '#core/files/lab-paths.ts'
import { TreeFolder } from '#process/trees/tree.ts'
import type { Base, Entries } from './entries.ts'
import { LocalFolder } from './local-folder.ts'

export interface CopyState {
  /** Includes the entries of the image. */
  readonly base: Base
  /** The versions that a pass has begun to write to the mirror; null: it deletes the file. */
  readonly incoming: ReadonlyMap<string, string | null>
  /** Files of the mirror that the copy lacks, because its machines started before the mirror answered. */
  readonly withheld: readonly string[]
}

const storedState = z.object({
  base: z.array(z.tuple([z.string(), z.string()])),
  incoming: z.array(z.tuple([z.string(), z.string().nullable()])),
  withheld: z.array(z.string())
})

/** Its methods need the lock of the lab's folder, and never throw. */
export class CopyStateFile {
  readonly #folder: LocalFolder
  readonly #path: string
  /** The content of the file as this process last saw it. */
  #text = ''
  /** The lab's folder can be read-only or full. */
  #isUnsaved = false

  /** `name`: the path below {@link stateFolder}. */
  constructor(lab: string, name: string) {
    this.#folder = new LocalFolder(lab, stateFolder)
    this.#path = `/${name}`
  }

  /** Returns null if no valid state is stored. */
  read(): CopyState | null {
    try {
      this.#text = Buffer.from(this.#folder.contentOf(this.#path)).toString()
    } catch {
      if (!this.#isUnsaved) this.#text = ''
    }
    const { data } = storedState.safeParse(parseJson(this.#text))
    return data === undefined ? null : { ...data, base: new Map(data.base), incoming: new Map(data.incoming) }
  }

  write({ base, incoming, withheld }: CopyState): void {
    const text = JSON.stringify({ base: [...base], incoming: [...incoming], withheld })
    if (text === this.#text) return
    const isFirst = this.#text === ''
    this.#text = text
    try {
      if (isFirst) this.#folder.store('/.gitignore', Buffer.from('*\n'))
      this.#folder.store(this.#path, Buffer.from(text))
      this.#isUnsaved = false
    } catch {
      // An outdated state would make the machine's files look like edits.
      this.forget()
      this.#text = text
      this.#isUnsaved = true
    }
  }

  forget(): void {
    this.#text = ''
    ignoring(['EACCES', 'EPERM', 'EROFS'], () => this.#folder.store(this.#path, null))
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
    else if (version !== null && entry.version === version) current.set(path, version)
  }
  return current
}

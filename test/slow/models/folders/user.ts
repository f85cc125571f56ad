/** The user, who reads and edits the lab's folder at random moments. Each edit adds a line that no other has. */
import {
  appendFileSync,
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync
} from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, dirname, join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import type { Random } from '../../../../sim/random.ts'
import type { Database } from '../../../support/tree-tool.ts'

const maxPauseMs = 1_200

export interface Edit {
  /** In the lab's folder. */
  readonly path: string
  readonly line: string
}

export function writeFiles(folder: string, files: Readonly<Record<string, string>>): void {
  for (const [path, content] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, path)), { recursive: true })
    writeFileSync(join(folder, path), content)
  }
}

export function readOrEmpty(path: string): string {
  return existsSync(path) ? readFileSync(path, 'utf8') : ''
}

/** Reads a copy of a database, so that SQLite changes nothing in the mirror. */
export function inspectDatabase(path: string): Database {
  const copy = mkdtempSync(join(tmpdir(), 'violin-mirror-'))
  try {
    cpSync(dirname(path), copy, { recursive: true, filter: existsSync })
    using database = new DatabaseSync(join(copy, basename(path)))
    const column = (query: string): string[] =>
      database
        .prepare(query)
        .all()
        .map((row) => String(Object.values(row)[0]))
    return {
      integrity: column('pragma integrity_check(1)').join(),
      keys: new Set(column('select key from keys'))
    }
  } catch (error: unknown) {
    return { integrity: String(error), keys: new Set() }
  } finally {
    rmSync(copy, { recursive: true })
  }
}

export class User {
  /** Those that were not rejected. */
  readonly edits: Set<Edit> = new Set()
  editCount: number = 0
  readonly #lab: string
  readonly #sources: readonly string[]

  constructor(lab: string, sources: readonly string[]) {
    this.#lab = lab
    this.#sources = sources
  }

  /** Acts until the result is disposed. */
  work(random: Random): Disposable {
    const act = (): void => {
      this.#act(random)
      timer = setTimeout(act, random.below(maxPauseMs))
    }
    let timer = setTimeout(act, 0)
    return { [Symbol.dispose]: () => clearTimeout(timer) }
  }

  #act(random: Random): void {
    const source = random.pick(this.#sources)
    if (random.chance(0.4)) return select(join(this.#lab, source, 'db/rows.db'))
    const name = random.pick(['conf/main', `conf/new-${random.below(20)}`, 'db/notes', 'log/open'])
    const edit = { path: join(source, name), line: `edit ${++this.editCount}` }
    const file = join(this.#lab, edit.path)
    if (name === 'conf/main') {
      // Many editors save by renaming.
      writeFileSync(join(this.#lab, 'draft'), `${readOrEmpty(file)}${edit.line}\n`)
      renameSync(join(this.#lab, 'draft'), file)
    } else appendFileSync(file, `${edit.line}\n`)
    this.edits.add(edit)
  }
}

/** Even this writes: SQLite rolls back a journal, or merges and deletes a write-ahead log. */
function select(path: string): void {
  try {
    using database = new DatabaseSync(path)
    database.exec('select count(*) from keys')
  } catch {
    // Between saves, the mirror can have the files of different instants.
  }
}

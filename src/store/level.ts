/**
 * A {@link Store} on level. The folder contains `db/` (the database) and `db.made`, which marks that the database was
 * created. Without that marker, LevelDB would create an empty database if the file CURRENT of an existing one was
 * lost.
 *
 * Damaged files can make LevelDB abort the process or return wrong data. So salvage.ts verifies all checksums before
 * LevelDB opens the files, and repairs do not use LevelDB.
 *
 * After a failed write, level's log may be inconsistent, so the database is reopened before the next write. Until
 * reopening succeeds, reads use a copy in memory.
 */
import { access, readdir, rename, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { Level } from 'level'
import { SerialQueue } from '#core/async/serial-queue.ts'
import { ViolinError } from '#core/base/errors.ts'
import { makeFolder, placeFolder, replaceFile, syncPath } from '#process/durable.ts'
import { assertSection, flatKey, splitKey } from './key.ts'
import type { Change, Store } from './contract.ts'
import { findDamage, salvage } from './salvage.ts'

type Database = Level<string, Uint8Array>

interface WriteGroup {
  readonly changes: Change[]
  sync: boolean
  readonly done: Promise<void>
}

const encoding = { keyEncoding: 'utf8', valueEncoding: 'view' } as const

/** Number of values per write during a repair. Larger batches need fewer disk writes but more memory. */
const repairBatchSize = 1_000

/**
 * Opens the store of a folder, and creates it the first time. Throws ViolinError `already-running` (another process
 * uses it), `disk-full`, `refused` (this user may not read its files), `store-damaged` (see {@link openOrRepair}).
 */
export async function openStore(folder: string, signal?: AbortSignal): Promise<Store> {
  return openLevel(folder, signal)
}

/** Returns the intact values of a section without opening the store, which would rewrite its files. */
export async function peekSection(folder: string, section: string): Promise<Uint8Array[]> {
  return [...(await salvage(join(folder, 'db')))]
    .filter(([key]) => splitKey(Buffer.from(key, 'latin1'))?.section === section)
    .map(([, value]) => new Uint8Array(value))
}

async function openLevel(folder: string, signal?: AbortSignal): Promise<LevelStore> {
  signal?.throwIfAborted()
  await makeFolder(folder, 0o700)
  const wasCreated = await exists(markerPath(folder))
  const location = join(folder, 'db')
  let db: Database | null = null
  try {
    const damage = await findDamage(location)
    if (damage !== null) {
      await assertUnlocked(location)
      throw damage
    }
    db = new Level(location, { ...encoding, createIfMissing: !wasCreated })
    await db.open()
    // LevelDB does not sync the folder after it renames CURRENT.
    await syncPath(location)
    if (!wasCreated) await replaceFile(markerPath(folder), 'violin store 1\n', 0o600)
    signal?.throwIfAborted()
    return new LevelStore(db, await keysOf(db, signal), folder)
  } catch (error: unknown) {
    await db?.close().catch(() => undefined)
    signal?.throwIfAborted()
    throw storeError(folder, error, ', then restart the daemon')
  }
}

/**
 * Throws if another process uses the database. In that case the apparent damage may only mean that files changed while
 * they were read. This function reads no data files.
 */
async function assertUnlocked(location: string): Promise<void> {
  const db = new Level(location, { createIfMissing: false, errorIfExists: true })
  await db.open().catch((error: unknown) => {
    if (causeChain(error).some(({ code }) => code === 'LEVEL_LOCKED')) throw error
  })
}

/**
 * Opens a store as {@link openStore} does, and repairs damage, or creates an empty store if nothing is intact.
 * `repair` describes the repair and names the path of the damaged copy; null: no repair was necessary.
 */
export async function openOrRepair(folder: string): Promise<{ store: Store; repair: string | null }> {
  let damage = ''
  try {
    return { store: await openLevel(folder), repair: null }
  } catch (error: unknown) {
    if (!isDamaged(error)) throw error
    damage = causeChain(error).at(-1)?.message ?? ''
  }
  try {
    const damagedCopy = await repairStore(folder)
    const store = await openStore(folder)
    const outcome = `damaged (${damage}) and was rebuilt from its intact parts`
    return { store, repair: `the store was ${outcome}; the damaged copy is in ${damagedCopy}` }
  } catch (error: unknown) {
    if (!isDamaged(error)) throw error
    const kept = await setAside(folder)
    const store = await openStore(folder)
    return {
      store,
      repair:
        kept === null
          ? 'the store was missing; created an empty one'
          : `the store was damaged beyond repair and replaced by an empty one; the damaged copy is in ${kept}`
    }
  }
}

function isDamaged(error: unknown): boolean {
  return error instanceof ViolinError && error.code === 'store-damaged'
}

/** Renames the database and returns its new path; null: it was empty. */
async function setAside(folder: string): Promise<string | null> {
  await rm(markerPath(folder), { force: true })
  // Level creates the folder even if it then finds no database.
  if (!(await containsData(join(folder, 'db')))) {
    await rm(join(folder, 'db'), { recursive: true, force: true })
    return null
  }
  const newPath = join(folder, `db.damaged-${(await damagedCount(folder)) + 1}`)
  await rename(join(folder, 'db'), newPath)
  return newPath
}

async function containsData(db: string): Promise<boolean> {
  const files = await readdir(db).catch((error: unknown) => {
    if (causeChain(error)[0]?.code === 'ENOENT') return []
    throw error
  })
  return files.some((name) => /\.(log|ldb|sst)$/.test(name))
}

/**
 * Rebuilds a store from the intact data of the damaged one. Returns the path to which the damaged store was moved.
 * Throws ViolinError `disk-full`, and `store-damaged` if nothing is intact.
 */
export async function repairStore(folder: string): Promise<string> {
  const rebuilt = join(folder, 'db.repairing')
  try {
    await rm(rebuilt, { recursive: true, force: true })
    const values = await salvage(join(folder, 'db'))
    if (values.size === 0) throw new Error('no intact data found')
    const db: Database = new Level(rebuilt, encoding)
    await db.open()
    await writeAll(db, values).finally(() => db.close())
  } catch (error: unknown) {
    await rm(rebuilt, { recursive: true, force: true })
    throw storeError(folder, error, ', then restart the daemon')
  }
  const newPath = join(folder, `db.damaged-${(await damagedCount(folder)) + 1}`)
  await rename(join(folder, 'db'), newPath)
  await placeFolder(rebuilt, join(folder, 'db'))
  return newPath
}

async function writeAll(db: Database, values: ReadonlyMap<string, Uint8Array>): Promise<void> {
  const puts = [...values]
    .filter(([key]) => key !== '')
    .map(([key, value]) => {
      return { type: 'put', key: Buffer.from(key, 'latin1'), keyEncoding: 'buffer', value } as const
    })
  for (let first = 0; first < puts.length; first += repairBatchSize)
    await db.batch(puts.slice(first, first + repairBatchSize), { sync: true })
}

class LevelStore implements Store {
  readonly #db: Database
  readonly #folder: string
  /** Keys by section. Invariant: between writes, these are exactly the keys in the database. */
  readonly #keys: Map<string, Set<string>>
  readonly #writes = new SerialQueue()
  /** Changes to write together after the current write. */
  #nextWrite: WriteGroup | null = null
  /** All values by their flat keys, from a failed write until the database is open again; otherwise null. */
  #fallback: ReadonlyMap<string, Uint8Array> | null = null

  constructor(db: Database, keys: Map<string, Set<string>>, folder: string) {
    this.#db = db
    this.#keys = keys
    this.#folder = folder
  }

  get(section: string, key: string): Uint8Array | null {
    const name = flatKey(section, key)
    if (this.#fallback !== null) return this.#fallback.get(name)?.slice() ?? null
    const value = this.#read(() => this.#db.getSync(name))
    // level returns a separate Buffer for each value.
    return value === undefined ? null : new Uint8Array(value.buffer, value.byteOffset, value.byteLength)
  }

  entries(section: string): readonly { readonly key: string; readonly value: Uint8Array }[] {
    assertSection(section)
    const keys = [...(this.#keys.get(section) ?? [])].toSorted()
    return keys.flatMap((key) => {
      const value = this.get(section, key)
      return value === null ? [] : [{ key, value }]
    })
  }

  /** Returns all values by their flat keys. Throws ViolinError `store-damaged`. */
  #readAll(): ReadonlyMap<string, Uint8Array> {
    const all = new Map<string, Uint8Array>()
    for (const [section, keys] of this.#keys) {
      for (const key of keys) all.set(flatKey(section, key), this.get(section, key) ?? new Uint8Array())
    }
    return all
  }

  async write(changes: readonly Change[], options?: { readonly sync?: boolean }): Promise<void> {
    for (const { section, key } of changes) flatKey(section, key)
    this.#nextWrite ??= { changes: [], sync: false, done: this.#writes.run(() => this.#writeNext()) }
    this.#nextWrite.changes.push(...changes)
    this.#nextWrite.sync ||= options?.sync === true
    await this.#nextWrite.done
  }

  async close(): Promise<void> {
    await this.#writes.settled()
    await this.#db.close()
  }

  /**
   * Writes one batch at a time, because level may execute concurrent batches in any order. A batch contains all changes
   * since the previous batch.
   */
  async #writeNext(): Promise<void> {
    const group = this.#nextWrite
    this.#nextWrite = null
    if (group !== null) await this.#commit(group)
  }

  async #commit({ changes, sync }: WriteGroup): Promise<void> {
    const operations = changes.map(({ section, key, value }) =>
      value === null
        ? ({ type: 'del', key: flatKey(section, key) } as const)
        : ({ type: 'put', key: flatKey(section, key), value } as const)
    )
    try {
      if (this.#fallback !== null) await this.#reopen()
      await this.#db.batch(operations, { sync })
    } catch (error: unknown) {
      const reported = storeError(this.#folder, error, whileOpenRemedy)
      if (reported.code !== 'internal') this.#fallback ??= this.#readAll()
      throw reported
    }
    for (const { section, key, value } of changes) {
      const keys = this.#keys.getOrInsertComputed(section, () => new Set())
      if (value === null) keys.delete(key)
      else keys.add(key)
    }
  }

  async #reopen(): Promise<void> {
    await this.#db.close()
    await this.#db.open({ createIfMissing: false })
    this.#fallback = null
  }

  #read<T>(read: () => T): T {
    try {
      return read()
    } catch (error: unknown) {
      throw storeError(this.#folder, error, whileOpenRemedy)
    }
  }
}

/** Returns the keys by section. Ignores keys in other formats, which a newer release may have written. */
async function keysOf(db: Database, signal?: AbortSignal): Promise<Map<string, Set<string>>> {
  const keys = new Map<string, Set<string>>()
  for await (const bytes of db.keys<Buffer>({
    keyEncoding: 'buffer',
    ...(signal === undefined ? {} : { signal })
  })) {
    const at = splitKey(bytes)
    if (at !== null) keys.set(at.section, (keys.get(at.section) ?? new Set()).add(at.key))
  }
  return keys
}

/** End of the remedy text for a full disk while the store is open. */
const whileOpenRemedy = '; until then new records are kept in memory'

/** Converts an error of level to a ViolinError. `diskFullHint` is appended to the remedy for a full disk. */
function storeError(folder: string, error: unknown, diskFullHint: string): ViolinError {
  const codes = causeChain(error).map(({ code }) => code)
  if (codes.includes('LEVEL_LOCKED')) {
    return new ViolinError(
      'already-running',
      `another daemon uses the folder ${folder}`,
      'stop it first, or use another folder (--dir)',
      { cause: error }
    )
  }
  if (
    causeChain(error).some(
      ({ code, message }) => code === 'ENOSPC' || /No space left|Disk quota/.test(message)
    )
  ) {
    return new ViolinError(
      'disk-full',
      `the store in ${folder} cannot be written: no space left on its disk`,
      `free disk space (df -h)${diskFullHint}`,
      { cause: error }
    )
  }
  if (causeChain(error).some(isPermissionError)) {
    return new ViolinError(
      'refused',
      `the store in ${folder} cannot be opened: ${causeChain(error).at(-1)?.message ?? ''}`,
      'check that the user of the daemon owns its files (chown -R) and may open enough of them (ulimit -n)',
      { cause: error }
    )
  }
  if (
    codes.some((code) => code === 'LEVEL_DATABASE_NOT_OPEN' || code === 'LEVEL_ITERATOR_NOT_OPEN') &&
    !isOpening(error)
  ) {
    return new ViolinError('internal', `the store in ${folder} is closed`, 'report this as a bug', {
      cause: error
    })
  }
  return damageError(folder, error)
}

function damageError(folder: string, error: unknown): ViolinError {
  const reason = causeChain(error).at(-1)?.message ?? String(error)
  return new ViolinError(
    'store-damaged',
    `the store in ${folder} cannot be read: ${reason.replaceAll(/\s+/g, ' ')}`,
    'restart the daemon: it rebuilds the store from its intact parts and keeps the damaged copy',
    { cause: error }
  )
}

/** Returns whether this user or process lacks a permission, so that the data may be intact. */
function isPermissionError({ code, message }: { readonly code: string; readonly message: string }): boolean {
  return /^(EACCES|EPERM|EMFILE|ENFILE)$/.test(code) || /Permission denied|Too many open files/.test(message)
}

/**
 * Returns whether the error occurred while opening the store. Only such errors have a cause; errors of use after close
 * have none.
 */
function isOpening(error: unknown): boolean {
  return error instanceof Error && error.cause !== undefined
}

function causeChain(error: unknown): { code: string; message: string }[] {
  const causes: { code: string; message: string }[] = []
  for (let current = error; current instanceof Error && causes.length < 8; current = current.cause) {
    causes.push({ code: 'code' in current ? String(current.code) : '', message: current.message })
  }
  return causes
}

function markerPath(folder: string): string {
  return join(folder, 'db.made')
}

async function exists(path: string): Promise<boolean> {
  return access(path).then(
    () => true,
    () => false
  )
}

async function damagedCount(folder: string): Promise<number> {
  const numbers = (await readdir(folder)).map((name) => Number(/^db\.damaged-(\d+)$/.exec(name)?.[1] ?? 0))
  return Math.max(0, ...numbers)
}

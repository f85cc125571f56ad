/** Writes the names of network members into this host's hosts file, which the C library and systemd-resolved read. */
import { readlinkSync, statSync } from 'node:fs'
import { readFile, realpath, rm, stat, writeFile } from 'node:fs/promises'
import { setTimeout } from 'node:timers/promises'
import { SerialQueue } from '#core/async/serial-queue.ts'
import { nullOn } from '#core/base/errors.ts'
import { type HostsRow, withHostsRows } from '#core/doors/hosts-file.ts'
import { replaceFile } from '#process/durable.ts'

const standardPath = '/etc/hosts'
/** A lock file that is older belongs to a daemon that was killed. Writing takes some milliseconds. */
const maxLockMs = 10_000
const lockRetryMs = 20

/**
 * Returns the machine's hosts file; null: it belongs to another network namespace than this daemon. If the first process
 * cannot be inspected, as in some containers, the file counts as this daemon's.
 */
function ownHostsFile(): string | null {
  try {
    const isElsewhere = readlinkSync('/proc/self/ns/net') !== readlinkSync('/proc/1/ns/net')
    if (!isElsewhere) return standardPath
    const [own, machine] = [standardPath, `/proc/1/root${standardPath}`].map((path) => statSync(path))
    return own?.ino === machine?.ino && own?.dev === machine?.dev ? null : standardPath
  } catch {
    return standardPath
  }
}

export class NetworkNames {
  readonly #pathOf: () => string | null | undefined
  readonly #owner: string
  readonly #writes = new SerialQueue()

  /**
   * `pathOf` returns the hosts file from the settings; null: write none; undefined: the machine's. `owner`: folder of
   * this host.
   */
  constructor(pathOf: () => string | null | undefined, owner: string) {
    this.#pathOf = pathOf
    this.#owner = owner
  }

  /** Replaces the names that this host wrote; an empty list removes them. Throws errors of open(2), rename(2). */
  write(rows: readonly HostsRow[]): Promise<void> {
    return this.#writes.run(() => this.#writeNow(rows))
  }

  async #writeNow(rows: readonly HostsRow[]): Promise<void> {
    const wanted = this.#pathOf()
    const path = wanted === undefined ? ownHostsFile() : wanted
    if (path === null) return
    const edit = (text: string): string => withHostsRows(text, this.#owner, rows)
    const text = await readHosts(path)
    if (edit(text) !== text) await editFile(path, edit)
  }
}

/** Reads a file as latin1, which preserves bytes above 127: comments can contain them. */
async function readHosts(path: string): Promise<string> {
  return (await readFile(path, 'latin1').catch(nullOn('ENOENT'))) ?? ''
}

/** Edits a file under a lock, because several daemons of one machine can write it. */
async function editFile(path: string, edit: (text: string) => string): Promise<void> {
  const lock = `${await realpath(path).catch(() => path)}.violin`
  await createAlone(lock)
  try {
    await replaceFile(path, Buffer.from(edit(await readHosts(path)), 'latin1'), 0o644)
  } finally {
    await rm(lock, { force: true })
  }
}

/** Creates an empty file. Waits while it exists, unless it is left over from a daemon that was killed. */
async function createAlone(path: string): Promise<void> {
  for (;;) {
    try {
      return await writeFile(path, '', { flag: 'wx', mode: 0o644 })
    } catch (error: unknown) {
      if ((error as NodeJS.ErrnoException).code !== 'EEXIST') throw error
    }
    const { mtimeMs } = await stat(path).catch(() => ({ mtimeMs: Infinity }))
    if (Date.now() - mtimeMs > maxLockMs) await rm(path, { force: true })
    else await setTimeout(lockRetryMs)
  }
}

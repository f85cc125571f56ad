/**
 * Remembers the digests of large archives of `shared:`, so that `up` does not read an unchanged folder again. As in Git's
 * index, a file counts as unchanged if its inode, size and times are the same, and these times lay before the last reading.
 */
import { createHash, hash } from 'node:crypto'
import { existsSync, mkdirSync, readFileSync, type Stats, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import * as z from 'zod'
import type { TarHeader } from '#archive/write-tar.ts'
import { hex256 } from '#core/base/ids.ts'
import type { StoredContent } from '#core/spec/spec.ts'

/** FAT stores times in steps of this length, so a second change within it can leave them as they are. */
const timeStepMs = 2_000

interface Known {
  readonly stamp: string
  readonly stored: StoredContent
}

const knownArchive: z.ZodType<Known> = z.object({
  stamp: z.string(),
  stored: z.object({ hash: z.string().regex(hex256), bytes: z.int().nonnegative() })
})

/** Sums up what the file system says about the entries of a folder. */
export class FolderStamp {
  readonly #hash = createHash('sha256')
  readonly #beganAtMs = Date.now()
  #newestMs = 0

  add(header: TarHeader, file?: Stats): void {
    this.#hash.update(JSON.stringify([header, file?.dev, file?.ino, file?.mtimeMs, file?.ctimeMs]))
    this.#newestMs = Math.max(this.#newestMs, file?.ctimeMs ?? 0)
  }

  /** Returns null if a file has changed so recently that the stamp could miss its next change. */
  end(): string | null {
    return this.#newestMs + timeStepMs < this.#beganAtMs ? this.#hash.digest('hex') : null
  }
}

export class KnownArchive {
  readonly #path: string

  /** `hostFolder` stores it. `settings` are all that determines the archive, besides the files. */
  constructor(hostFolder: string, settings: unknown) {
    this.#path = join(hostFolder, 'archives', hash('sha256', JSON.stringify(settings)))
  }

  /** Returns null if there is none, or if its file is damaged. */
  read(): Known | null {
    try {
      return knownArchive.parse(JSON.parse(readFileSync(this.#path, 'utf8')))
    } catch {
      return null
    }
  }

  write(stamp: string, stored: StoredContent): void {
    try {
      if (!existsSync(dirname(this.#path))) mkdirSync(dirname(this.#path), { mode: 0o700 })
      writeFileSync(this.#path, JSON.stringify({ stamp, stored }), { mode: 0o600 })
    } catch {
      // The next command reads the folder again.
    }
  }
}

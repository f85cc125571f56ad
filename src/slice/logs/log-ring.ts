/** Writes the log of a machine (log-format.ts) into the folder that the daemon keeps for the VIOLIN. */
import { appendFileSync, readFileSync, renameSync, rmSync, statfsSync, truncateSync } from 'node:fs'
import { join } from 'node:path'
import { ignoring } from '#core/base/errors.ts'
import type { DiskRule } from '#core/files/kept-files.ts'
import { decodeLogRecords, encodeLogRecord, logFileBytes, logFilesOf, type LogRecord } from './log-format.ts'

/** While the disk or the owner's budget is used up, a file is full at this size. */
export const scarceFileBytes: number = 256 * 1024

export class LogRing {
  readonly #folder: string
  readonly #older: string
  readonly #newer: string
  readonly #diskRule: () => DiskRule
  /** Size of the newer file; null: unknown, so it may end inside a record. */
  #size: number | null = null

  constructor(folder: string, machine: string, diskRule: () => DiskRule) {
    const { older, newer } = logFilesOf(machine)
    this.#folder = folder
    this.#older = join(folder, older)
    this.#newer = join(folder, newer)
    this.#diskRule = diskRule
  }

  /** Drops a record that cannot be stored, because a full disk must not stop the machine's programs. */
  append(record: LogRecord): void {
    const bytes = encodeLogRecord(record)
    try {
      let size = this.#size ?? this.#repair()
      if (this.#isFull(size, bytes.length)) size = this.#rotate()
      appendFileSync(this.#newer, bytes, { mode: 0o600 })
      this.#size = size + bytes.length
    } catch {
      this.#size = null
    }
  }

  /** Cuts off what a failed write or a power cut has left of a record. Returns the new size. */
  #repair(): number {
    const file = ignoring(['ENOENT'], () => readFileSync(this.#newer)) ?? Buffer.alloc(0)
    const { end } = decodeLogRecords(file)
    if (end < file.length) truncateSync(this.#newer, end)
    return end
  }

  #isFull(size: number, addedBytes: number): boolean {
    if (size + addedBytes > logFileBytes) return true
    const beginsStep = Math.floor(size / scarceFileBytes) < Math.floor((size + addedBytes) / scarceFileBytes)
    if (!beginsStep) return false
    const { minFreeMiB, exceededMiB } = this.#diskRule()
    const { bavail, bsize } = statfsSync(this.#folder)
    return exceededMiB !== null || bavail * bsize < minFreeMiB * 2 ** 20
  }

  /** Returns the new size. */
  #rotate(): number {
    // ext4 writes a file to the disk at once if it replaces another.
    rmSync(this.#older, { force: true })
    renameSync(this.#newer, this.#older)
    return 0
  }
}

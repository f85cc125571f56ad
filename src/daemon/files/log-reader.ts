/** Reads the lines of a machine's log (slice/logs/log-format.ts). The slice that writes these files is not trusted. */
import { constants } from 'node:fs'
import { open } from 'node:fs/promises'
import { join } from 'node:path'
import { nullOn } from '#core/base/errors.ts'
import { type OutputSource, outputSources } from '#core/run/machine-output.ts'
import { decodeLogRecords, logFileBytes, logFilesOf, type LogRecord } from '#slice/logs/log-format.ts'

/** A longer line is split, because a program may never end it. */
export const maxLineBytes = 65_536
/** A reader that follows takes this much at a time, so that it leaves the daemon time for other work. */
const stepBytes = 256 * 1024
const lineFeed = 10

export interface StoredLine {
  /** When its end was printed, µs since 1970. */
  readonly timeUs: number
  readonly text: string
}

/** How much of a log to read, from its end. */
export interface LogTail {
  readonly lines: number
  readonly bytes: number
}

/** A place in the file whose first record has the time `file`. A full file gets another name, and inodes are reused. */
interface Position {
  readonly file: number
  readonly offset: number
}

interface Part {
  readonly records: readonly LogRecord[]
  readonly end: Position
}

export class LogReader {
  readonly #older: string
  readonly #newer: string
  /** Null: nothing was read. */
  #position: Position | null = null
  readonly #unfinished = new Map<OutputSource, { readonly timeUs: number; readonly bytes: Buffer }>()

  constructor(folder: string, machine: string) {
    const { older, newer } = logFilesOf(machine)
    this.#older = join(folder, older)
    this.#newer = join(folder, newer)
  }

  /** Returns the last lines. `withUnfinished`: also those that lack their end, which {@link next} would complete. */
  async last(tail: LogTail, withUnfinished: boolean): Promise<StoredLine[]> {
    const newer = await readPart(this.#newer, null, logFileBytes)
    let records = newer?.records ?? []
    this.#position = newer?.end ?? null
    if (startOfTail(records, tail) === 0) {
      const older = await readPart(this.#older, null, logFileBytes)
      // If the newer file became full meanwhile, this is the same one.
      if (older?.end.file === newer?.end.file) records = older?.records ?? []
      else records = [...(older?.records ?? []), ...records]
      if (newer === null || older?.end.file === newer.end.file) this.#position = older?.end ?? null
    }
    const start = startOfTail(records, tail)
    const begun = outputSources.flatMap((source) => unfinishedLine(records, start, source))
    const lines = this.#split([...begun, ...records.slice(start)], start === 0)
    if (withUnfinished) {
      for (const { timeUs, bytes } of this.#unfinished.values())
        if (bytes.length > 0) lines.push({ timeUs, text: bytes.toString() })
      lines.sort((a, b) => a.timeUs - b.timeUs)
    }
    return lines.slice(Math.max(0, lines.length - tail.lines))
  }

  /** Returns some of the lines after those that were read; null: nothing was added. */
  async next(): Promise<StoredLine[] | null> {
    const position = this.#position
    let part = await readPart(this.#newer, position, stepBytes)
    let followsGap = false
    if (part?.end.file !== position?.file) {
      const older = await readPart(this.#older, position, stepBytes)
      if (older !== null && older.records.length > 0) part = older
      followsGap = older !== null && older.end.file !== position?.file
    }
    if (part === null || part.records.length === 0) return null
    this.#position = part.end
    return this.#split(part.records, followsGap)
  }

  /** `followsGap`: the ring may have lost what preceded the records, and so parts of lines. */
  #split(records: readonly LogRecord[], followsGap: boolean): StoredLine[] {
    if (followsGap) this.#unfinished.clear()
    const lines: StoredLine[] = []
    for (const { timeUs, source, continuesLine, bytes } of records) {
      const former = this.#unfinished.get(source)
      const all = Buffer.concat(former === undefined ? [bytes] : [former.bytes, bytes])
      let start = 0
      if (followsGap && continuesLine && timeUs === records[0]?.timeUs) start = all.indexOf(lineFeed) + 1
      for (let end = endOfLine(all, start); end !== null; end = endOfLine(all, start)) {
        lines.push({ timeUs, text: all.toString('utf8', start, end).replace(/\r?\n$/, '') })
        start = end
      }
      this.#unfinished.set(source, { timeUs, bytes: all.subarray(start) })
    }
    return lines
  }
}

/** Returns the position after the line that begins at `start`; null: it is unfinished. */
function endOfLine(bytes: Buffer, start: number): number | null {
  const feed = bytes.indexOf(lineFeed, start)
  if (feed !== -1 && feed - start <= maxLineBytes) return feed + 1
  if (bytes.length - start <= maxLineBytes) return null
  let end = start + maxLineBytes
  // A character of UTF-8 has up to three further bytes.
  while (end > start + maxLineBytes - 3 && ((bytes[end] as number) & 0xc0) === 0x80) end--
  return end
}

/** Returns the index of the first record that is needed for the last lines. */
function startOfTail(records: readonly LogRecord[], tail: LogTail): number {
  let lineFeeds = 0
  let size = 0
  for (let index = records.length - 1; index > 0; index--) {
    const { bytes } = records[index] as LogRecord
    size += bytes.length
    for (let at = bytes.indexOf(lineFeed); at !== -1; at = bytes.indexOf(lineFeed, at + 1)) lineFeeds++
    if (lineFeeds > tail.lines || size > tail.bytes) return index
  }
  return 0
}

/** Returns the parts of the line that a source has begun before the record `end`. */
function unfinishedLine(records: readonly LogRecord[], end: number, source: OutputSource): LogRecord[] {
  const parts: LogRecord[] = []
  let size = 0
  for (let index = end - 1; index >= 0 && size < maxLineBytes; index--) {
    const record = records[index] as LogRecord
    if (record.source !== source) continue
    const start = record.bytes.lastIndexOf(lineFeed) + 1
    parts.push({ ...record, bytes: record.bytes.subarray(start) })
    size += record.bytes.length
    if (start > 0 || !record.continuesLine) break
  }
  return parts.reverse()
}

/** Reads a file from a position in it, or else from its start. Null: it is missing or empty. */
async function readPart(path: string, from: Position | null, maxBytes: number): Promise<Part | null> {
  const flags = constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK
  await using handle = await open(path, flags).catch(nullOn('ENOENT', 'ELOOP', 'ENXIO'))
  const stats = await handle?.stat()
  if (handle === null || stats?.isFile() !== true) return null
  const read = async (offset: number, length: number): Promise<Buffer> => {
    const size = Math.max(0, Math.min(length, stats.size - offset, logFileBytes - offset))
    const { buffer, bytesRead } = await handle.read(Buffer.allocUnsafe(size), 0, size, offset)
    return buffer.subarray(0, bytesRead)
  }
  const start = await read(0, 8)
  if (start.length < 8) return null
  const file = start.readDoubleLE(0)
  const offset = from?.file === file ? from.offset : 0
  const { records, end } = decodeLogRecords(await read(offset, maxBytes))
  return { records, end: { file, offset: offset + end } }
}

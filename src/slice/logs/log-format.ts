/**
 * The stored log of a machine: two files of records, of which the newer replaces the older when it is full. A record has the bytes
 * of one read from a pipe, so the cost of storing does not depend on the number of lines.
 *
 *     time f64, µs since 1970 │ length u32 │ source u8 │ continues u8 │ bytes        (little-endian)
 */
import { type OutputSource, outputSources } from '#core/run/machine-output.ts'

/** Most bytes of each of the two files. */
export const logFileBytes: number = 4 * 2 ** 20
const headerBytes = 14
/** The year 2255. */
const maxTimeUs = Number.MAX_SAFE_INTEGER

export interface LogRecord {
  readonly timeUs: number
  readonly source: OutputSource
  /** Whether the source's former record ended inside a line. */
  readonly continuesLine: boolean
  readonly bytes: Uint8Array
}

/** Returns the names of a machine's files. */
export function logFilesOf(machine: string): { readonly older: string; readonly newer: string } {
  return { older: `${machine}.older`, newer: `${machine}.newer` }
}

export function encodeLogRecord({ timeUs, source, continuesLine, bytes }: LogRecord): Buffer {
  const record = Buffer.allocUnsafe(headerBytes + bytes.length)
  record.writeDoubleLE(timeUs, 0)
  record.writeUInt32LE(bytes.length, 8)
  record.writeUInt8(outputSources.indexOf(source), 12)
  record.writeUInt8(Number(continuesLine), 13)
  record.set(bytes, headerBytes)
  return record
}

/** Returns the records before the first incomplete or damaged one, and the position after them. */
export function decodeLogRecords(file: Buffer): { readonly records: LogRecord[]; readonly end: number } {
  const records: LogRecord[] = []
  let end = 0
  while (end + headerBytes < file.length) {
    const timeUs = file.readDoubleLE(end)
    const next = end + headerBytes + file.readUInt32LE(end + 8)
    const source = outputSources[file.readUInt8(end + 12)]
    const hasTime = timeUs > 0 && timeUs <= maxTimeUs && Number.isInteger(timeUs)
    if (!hasTime || source === undefined || next > file.length) break
    const continuesLine = file.readUInt8(end + 13) === 1
    records.push({ timeUs, source, continuesLine, bytes: file.subarray(end + headerBytes, next) })
    end = next
  }
  return { records, end }
}

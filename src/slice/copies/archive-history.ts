/**
 * Stores the history of a machine's files at the start of their compressed archive, so that one rename replaces both. The
 * history is the file name of an empty gzip member (RFC 1952), which every release skips when it unpacks the archive.
 */
import { closeSync, openSync, readSync } from 'node:fs'
import { type FileHistory, maxHistoryRuns, runIdPattern } from '#core/files/file-history.ts'

/** A member's header with the flag FNAME, and the start of the name. */
const header = '\x1f\x8b\x08\x08\0\0\0\0\0\x03history'
/** The end of the name, an empty deflate block, and the checksum and length of no data. */
const trailer = `\0\x03\0${'\0'.repeat(8)}`
const maxEntryLength = 40

/** Returns the bytes that precede an archive. */
export function encodeHistory(history: FileHistory): Uint8Array {
  const entries = history.map(({ run, until }) => ` ${run}@${until}`)
  return Buffer.from(header + entries.join('') + trailer, 'latin1')
}

/** Returns the offset after the history in the first bytes of an archive. */
export function historyEnd(start: Buffer): number {
  const hasHistory = start.toString('latin1', 0, header.length) === header
  return hasHistory ? start.indexOf(0, header.length) + trailer.length : 0
}

/** Returns the history of an archive; empty if it has no valid one. Throws the errors of the file system. */
export function readHistory(path: string): FileHistory {
  const start = Buffer.alloc(header.length + maxHistoryRuns * maxEntryLength)
  const file = openSync(path, 'r')
  try {
    readSync(file, start)
  } finally {
    closeSync(file)
  }
  const text = start.toString('latin1')
  if (!text.startsWith(`${header} `)) return []
  const [name = ''] = text.slice(header.length + 1).split('\0')
  const history = name.split(' ').map((entry) => {
    const [run = '', until] = entry.split('@')
    return { run, until: Number(until) }
  })
  const isValid = history.every(({ run, until }) => runIdPattern.test(run) && isTime(until))
  return isValid ? history.slice(-maxHistoryRuns) : []
}

function isTime(ms: number): boolean {
  return Number.isInteger(ms) && ms >= 0 && !Number.isNaN(new Date(ms).getTime())
}

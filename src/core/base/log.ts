/** The logger of daemons and slices. */
import { printable } from './printable.ts'

export type LogLevel = keyof Log
type LogFields = Readonly<Record<string, unknown>>

/** Logs one line. The message and the fields may contain any text of members and guests. */
type LogMethod = (message: string, fields?: LogFields) => void

export interface Log {
  /** Details for developers, and everything that repeats while a host is idle. */
  readonly debug: LogMethod
  /** A change or a refusal that an operator wants to find later. */
  readonly info: LogMethod
  /** A fault that an operator may have to correct. */
  readonly warn: LogMethod
}

export const silentLog: Log = { debug: () => {}, info: () => {}, warn: () => {} }

/** Longest line, characters. The journal would split a line of more than 48 KiB. */
const maxLineLength = 4_000
/** Lines with the same message that {@link limitRepeats} passes in {@link repeatWindowMs}. */
const maxRepeats = 5
const repeatWindowMs = 3_600_000

/** Returns a logger that passes lines such as `message key=value key="two words"`, without control characters. */
export function createLog(write: (level: LogLevel, line: string) => void, hasDebug: boolean): Log {
  const methodOf =
    (level: LogLevel): LogMethod =>
    (message, fields = {}) => {
      const pairs = Object.entries(fields).map(([key, value]) => `${key}=${formatValue(value)}`)
      write(level, printable([message, ...pairs].join(' '), maxLineLength))
    }
  return {
    debug: hasDebug ? methodOf('debug') : silentLog.debug,
    info: methodOf('info'),
    warn: methodOf('warn')
  }
}

function formatValue(value: unknown): string {
  const text = Array.isArray(value) ? JSON.stringify(value) : String(value)
  return /^[\w.:/@-]+$/.test(text) ? text : JSON.stringify(text)
}

/**
 * Returns a logger that a stranger or a lasting fault cannot flood. It drops repetitions of a message above the debug
 * level, and counts them in the next such line. Messages must be constants; details belong in the fields.
 */
export function limitRepeats(log: Log, nowMs: () => number): Log {
  const windows = new Map<string, { readonly startMs: number; count: number }>()
  const limited =
    (method: LogMethod): LogMethod =>
    (message, fields) => {
      const former = windows.get(message)
      if (former !== undefined && nowMs() - former.startMs < repeatWindowMs)
        return (++former.count <= maxRepeats ? method : log.debug)(message, fields)
      windows.set(message, { startMs: nowMs(), count: 1 })
      const dropped = (former?.count ?? 0) - maxRepeats
      method(message, dropped > 0 ? { ...fields, dropped } : fields)
    }
  return { debug: log.debug, info: limited(log.info), warn: limited(log.warn) }
}

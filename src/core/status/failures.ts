/** Finds the failures of programs and machines among the events of a VIOLIN. */

export interface Failure {
  /** ISO 8601, by the clock of the machine's host. */
  readonly at: string
  readonly machine: string
  /** A sentence that names the machine. */
  readonly reason: string
}

interface Event {
  readonly at: string
  readonly kind: string
  readonly text: string
}

/**
 * Hosts of neighbouring releases exchange only the kind and the text of an event. These are the texts of
 * daemon/runtime/running-violins.ts and of program-events.ts. Release 0.6.0 writes `is failed`.
 * A fault, a stop and a move cause none of them.
 */
const programFailure = /^the program of (\S+) .* with status ([1-9]\d*)$/
const patterns: ReadonlyMap<string, RegExp> = new Map([
  ['program-ended', programFailure],
  ['program-looping', programFailure],
  ['entity-failed', /^(\S+) (?:has|is) failed/]
])

const signalNames: Readonly<Record<number, string>> = {
  4: 'SIGILL',
  6: 'SIGABRT',
  7: 'SIGBUS',
  8: 'SIGFPE',
  9: 'SIGKILL',
  11: 'SIGSEGV'
}

export function failuresIn(events: readonly Event[]): Failure[] {
  return events.flatMap(({ at, kind, text }) => {
    const [, machine, status] = patterns.get(kind)?.exec(text) ?? []
    if (machine === undefined) return []
    const signal = signalNames[Number(status) - 128]
    return { at, machine, reason: signal === undefined ? text : `${text} (${signal})` }
  })
}

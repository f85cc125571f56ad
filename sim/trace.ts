/** Trace entries of a run, from which diagrams are drawn. */
import type { ElectionMessage } from '#core/election/message.ts'

/** Delivery of a message. `refused`: the process was dead and its kernel answered. */
export type DeliveryStatus = 'arrived' | 'lost' | 'cut' | 'refused'

export type TraceEntry =
  | {
      readonly kind: 'message'
      readonly atMs: number
      readonly from: number
      readonly to: number
      readonly what: string
      readonly status: DeliveryStatus
      /** Transmission time; 0: not delivered. */
      readonly tookMs: number
    }
  | { readonly kind: 'note'; readonly atMs: number; readonly host: number; readonly text: string }
  /** An entry about more than one host. */
  | { readonly kind: 'world'; readonly atMs: number; readonly text: string }

/**
 * Returns a short label for an election message: `with 7` is an edge that follows the active of term 7, `lost
 * 7` one that lost contact with it. The label stays the same until the content changes.
 */
export function messageLabel(message: ElectionMessage): string {
  switch (message.kind) {
    case 'beat':
      return `${message.state === 'active' ? 'beat' : message.state} ${message.counter}`
    case 'status': {
      if (message.followedTerm === null) return 'alone'
      return `${message.lostActive ? 'lost' : 'with'} ${message.followedTerm.counter}`
    }
    case 'probe':
    case 'ports':
    case 'handoff':
    case 'close-ports':
    case 'rest':
    case 'trial':
      return message.kind
  }
}

/** Returns the prefix of entries about one vLAN. */
export function lanPrefix(lan: number): string {
  return `vLAN ${lan}: `
}

/** Formats an entry as one line. */
export function formatTraceEntry(line: TraceEntry): string {
  const time = `${(line.atMs / 1_000).toFixed(4).padStart(10)} s  `
  switch (line.kind) {
    case 'message':
      return `${time}${line.from} -> ${line.to}: ${line.what}${line.status === 'arrived' ? '' : `, ${line.status}`}`
    case 'note':
      return `${time}host ${line.host}: ${line.text}`
    case 'world':
      return `${time}${line.text}`
  }
}

/** Messages between the page of the dashboard and `violin ui`, apart from the methods of the daemon. */
import type { Plan, ShowEntity, ShowJetway, ShowLan } from './results.ts'

/**
 * The first message of a WebSocket of the dashboard, in JSON. Later text messages are errors; all others are binary.
 */
export type SocketRequest =
  /** Opens a console. Session frames (core/base/session.ts) follow in both directions. */
  | {
      readonly kind: 'console'
      readonly key: string
      readonly violin: string
      readonly entity: string
      readonly rows: number
      readonly columns: number
    }
  /** Starts a capture. The server sends pcapng until the page sends any message. `part`: `ENTITY:NIC`, or a vLAN. */
  | { readonly kind: 'capture'; readonly key: string; readonly violin: string; readonly part: string }

/** A request of the topology editor to `/topology/read`, `/topology/plan` or `/topology/apply`. */
export interface EditRequest {
  readonly violin: string
  /** The edited YAML; empty for `read`. */
  readonly text: string
}

/** The answer of `/topology/plan`. */
export type PlannedText = { readonly plan: Plan } | { readonly problem: TextProblem }

export interface TextProblem {
  readonly message: string
  /** Place in the text, from 1; 0: the problem has no place. */
  readonly line: number
  readonly column: number
}

/** The parts of a VIOLIN that its map shows. A `Show` has them, and so has a topology that is not applied yet. */
export interface Outline {
  readonly name: string
  readonly lans: readonly Pick<ShowLan, 'name' | 'subnet' | 'ipv6'>[]
  readonly entities: readonly (Pick<ShowEntity, 'name' | 'kind'> & {
    readonly nics: readonly Pick<ShowEntity['nics'][number], 'name' | 'lan' | 'ips' | 'link'>[]
  })[]
  readonly jetways: readonly Pick<ShowJetway, 'name' | 'lan' | 'mode'>[]
}

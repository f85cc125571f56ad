/** Messages between the page of the dashboard and `violin ui`, apart from the methods of the daemon. */
import type { FaultKind, WrittenOptions } from '#core/faults/kinds.ts'
import type { Plan, ShowEntity, ShowJetway, ShowLan } from '../results.ts'

/**
 * The first message of a WebSocket of the dashboard, in JSON. Later text messages are errors or a log; all others are binary.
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
  /** Starts a capture. The server sends pcapng until the page sends any message. `part`: `MACHINE:NIC`, or a vLAN. */
  | { readonly kind: 'capture'; readonly key: string; readonly violin: string; readonly part: string }
  /** Reads the log of a machine, as `violin logs`. The server sends {@link LogMessage}s. The pages of a class have no logs. */
  | {
      readonly kind: 'log'
      readonly key: string
      readonly violin: string
      readonly entity: string
      readonly follow: boolean
    }

/** `text` is the end of the log, and replaces the text of the message before. */
export type LogMessage = { readonly text: string } | { readonly error: string }

/** A fault for `/api/fault`, in the words of `violin fault`. */
export interface WrittenFault {
  readonly kind: FaultKind
  readonly groups: readonly (readonly string[])[]
  readonly options: WrittenOptions
}

/** A request of the topology editor to `/topology/ACTION`. */
export interface EditRequest {
  /** Empty: the VIOLIN does not exist yet. */
  readonly violin: string
  /** The edited YAML; empty for `start` and `read`. */
  readonly text: string
  /** Identifies the content of the user's file from which the text began; absent: the text is not of that file. */
  readonly stamp?: string
  /** For `draw`. */
  readonly stroke?: Stroke
}

/** What the user has drawn: a node, a link between two machines or vLANs, a new name, or a deletion. */
export type Stroke =
  | { readonly add: 'host' | 'router' | 'switch' }
  | { readonly link: readonly [string, string] }
  | { readonly rename: string; readonly to: string }
  /** Machines, vLANs, and vNICs as `MACHINE:NIC`. */
  | { readonly remove: readonly string[] }

/** The answers of the actions, apart from `apply`, which sends rows of progress. */
export interface EditAnswers {
  readonly start: Start
  readonly read: SourceText
  readonly plan: PlannedText
  /** `name`: the part that was added, joined or renamed. `note`: what else has changed, or needs a look. */
  readonly draw: { readonly text: string; readonly name: string; readonly note?: string }
  readonly save: SourceText
}

export interface SourceText {
  readonly text: string
  /** The user's file; absent: the text is made from the VIOLIN, or is an example. */
  readonly file?: { readonly path: string; readonly stamp: string }
}

export interface Start {
  /** They belong to the user's file only while that is empty. */
  readonly examples: readonly {
    readonly title: string
    readonly source: SourceText
    readonly outline: Outline
  }[]
  /** The user's file, if it has a text. `violin`: the id of the VIOLIN that it describes; null: that does not run. */
  readonly opened: { readonly path: string; readonly violin: string | null } | null
}

/** A text has an outline unless the mistake is in the text itself. */
export type PlannedText = ({ readonly plan: Plan } | { readonly problem: TextProblem }) & {
  readonly outline?: Outline
}

export interface TextProblem {
  readonly message: string
  /** Place in the text, from 1; 0: the problem has no place. */
  readonly line: number
  readonly column: number
}

/** The parts of a VIOLIN that its map shows. A `Show` has them, and so has a topology that is not applied yet. */
export interface Outline {
  readonly name: string
  /** Absent: it is not applied yet. */
  readonly hosts?: readonly string[]
  readonly lans: readonly Pick<ShowLan, 'name' | 'subnet' | 'ipv6' | 'isWire'>[]
  readonly entities: readonly (Pick<ShowEntity, 'name' | 'kind'> & {
    readonly nics: readonly Pick<ShowEntity['nics'][number], 'name' | 'lan' | 'ips' | 'link'>[]
  })[]
  readonly jetways: readonly Pick<ShowJetway, 'name' | 'lan' | 'mode'>[]
}

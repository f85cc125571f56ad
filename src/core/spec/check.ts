/** Checks state what must be true of a running VIOLIN. They are never part of its record. */

/** Most checks of one file or request. */
export const maxChecks = 200
/** Longest name, hint, and command of a check, characters. */
export const maxCheckName = 80
export const maxCheckHint = 1_000
export const maxCheckCommand = 8_192
export const maxCheckPoints = 1_000
/** Time during which a check that fails is retried. */
export const defaultDeadlineMs = 30_000
export const maxDeadlineMs = 600_000

export const routeProtocols = ['connected', 'static', 'ospf', 'bgp', 'rip', 'isis'] as const
export type RouteProtocol = (typeof routeProtocols)[number]

interface Probed {
  /** A machine, `MACHINE:NIC`, or an address. */
  readonly to: string
  readonly ipv6?: boolean
  /** Opens a connection to this port, instead of a ping. */
  readonly tcp?: number
}

export interface Reachable extends Probed {
  readonly kind: 'reachable'
  /** All machines between the two ends, in order. */
  readonly path?: readonly string[]
}

export interface Unreachable extends Probed {
  readonly kind: 'unreachable'
  /** Also passes if no probe leaves the sender, which a replaced `ping` can cause. */
  readonly unsent?: boolean
}

export interface HasRoute {
  readonly kind: 'route'
  /** A network with its prefix length. */
  readonly prefix: string
  /** The next hop: a machine, `MACHINE:NIC`, or an address. */
  readonly via?: string
  readonly protocol?: RouteProtocol
}

export interface HasNeighbour {
  readonly kind: 'bgp' | 'ospf'
  /** A machine, `MACHINE:NIC`, or an address. */
  readonly neighbour: string
  readonly ipv6?: boolean
}

export interface Resolves {
  readonly kind: 'dns'
  readonly query: string
  /** Each is a machine, `MACHINE:NIC`, or an address. */
  readonly server?: string
  readonly answer?: string
  readonly ipv6?: boolean
}

export interface Runs {
  readonly kind: 'run'
  /** A command of the shell. */
  readonly command: string
  /** Default: 0. */
  readonly status?: number | 'any'
  /** Conditions on standard output: a text, a regular expression, and a part of its JSON. */
  readonly contains?: string
  readonly matches?: string
  readonly json?: unknown
}

export type Condition = Reachable | Unreachable | HasRoute | HasNeighbour | Resolves | Runs

export type Check = Condition & {
  /** Unique in its list. */
  readonly name: string
  /** The machine that probes or is examined. */
  readonly from: string
  /** Default: 1. */
  readonly points?: number
  readonly hint?: string
  /** Default: {@link defaultDeadlineMs}. */
  readonly deadlineMs?: number
}

export interface CheckResult {
  readonly name: string
  /** An `unreachable` check is skipped unless all checks of other kinds have passed. */
  readonly status: 'passed' | 'failed' | 'skipped'
  readonly points: number
  readonly maxPoints: number
  /** Null: the check has passed, or has no hint. */
  readonly hint: string | null
  /** What the last attempt observed: one short line without control characters. It can quote output of a guest. */
  readonly detail: string
  readonly attempts: number
  readonly durationMs: number
}

/** `violin check` prints this with `--json`, so its fields must stay. */
export interface CheckReport {
  readonly violin: string
  /** Whether all checks have passed. */
  readonly passed: boolean
  readonly points: number
  readonly maxPoints: number
  /** In the order of the checks. */
  readonly results: readonly CheckResult[]
}

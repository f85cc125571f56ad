/**
 * All faults that a scenario can inject. Each ends by itself, so removing one from a scenario leaves the
 * others unchanged.
 */

/**
 * A host by its index, or by the role that it plays when the fault starts: in the first vLAN, or as the host
 * that runs the first entity.
 */
export type HostRef = number | 'active' | 'standby' | 'runner'

export type StallTarget = 'worker' | 'main' | 'daemon' | 'all'

/** What a byzantine member does. */
export const byzantineActs = {
  'forged-member': 'gossips a member whose admission is forged',
  'foreign-claim': 'claims entities that do not list it',
  'foreign-ports': 'claims the ports of other hosts',
  replay: 'replays superseded records of other hosts',
  future: 'publishes its own record dated a day ahead',
  minting: 'admits a hundred fictitious hosts'
} as const
export type ByzantineAct = keyof typeof byzantineActs

export type Fault =
  /** Kills all processes and restarts them after `forMs`. The kernel keeps answering. */
  | { readonly kind: 'kill'; readonly host: HostRef; readonly forMs: number }
  /** Cuts the power: the host is silent. */
  | { readonly kind: 'power'; readonly host: HostRef; readonly forMs: number }
  /** Suspends the machine: only its wall clock advances. */
  | { readonly kind: 'suspend'; readonly host: HostRef; readonly forMs: number }
  /** Stalls one thread, or all of them (a frozen host). */
  | { readonly kind: 'stall'; readonly host: HostRef; readonly part: StallTarget; readonly forMs: number }
  /** Loses a share of the datagrams from and to a host, and delays the others. Connections are not affected. */
  | {
      readonly kind: 'impair'
      readonly host: number
      readonly loss: number
      readonly delayMs: number
      readonly forMs: number
    }
  /** Gives these daemons 7 % of a processor, in short turns at random times. */
  | { readonly kind: 'starve'; readonly hosts: readonly number[]; readonly forMs: number }
  /**
   * Kills random hosts or cuts their power, one every `everyMs` in the whole world, each for about `awayMs`.
   */
  | { readonly kind: 'churn'; readonly everyMs: number; readonly awayMs: number; readonly forMs: number }
  /** Drops traffic from one set of hosts to another; `both`: in the other direction as well. */
  | {
      readonly kind: 'cut'
      readonly from: readonly HostRef[]
      /** Null: all other hosts. */
      readonly to: readonly HostRef[] | null
      readonly both: boolean
      readonly forMs: number
    }
  /** Separates these hosts from the rest. */
  | { readonly kind: 'partition'; readonly hosts: readonly number[]; readonly forMs: number }
  /** Puts each host behind a NAT: it can dial but not be dialled, so two of them cannot connect. */
  | { readonly kind: 'nat'; readonly hosts: readonly number[]; readonly forMs: number }
  /** Sets a wall clock wrong. */
  | { readonly kind: 'skew'; readonly host: number; readonly byMs: number; readonly forMs: number }
  /** Fails all writes to a host's disk. */
  | { readonly kind: 'disk-full'; readonly host: number; readonly forMs: number }
  /** Kills a host and deletes its records; key and membership remain. */
  | { readonly kind: 'disk-lost'; readonly host: number; readonly forMs: number }
  /** Backs a host up now and restores the backup after `forMs`, with outdated records and versions. */
  | { readonly kind: 'backup'; readonly host: number; readonly forMs: number }
  /** Moves the first vLAN's vSwitch; null: the active chooses its successor. */
  | { readonly kind: 'handoff'; readonly to: number | null }
  /** Stops gossip delivery. */
  | { readonly kind: 'no-gossip'; readonly forMs: number }
  /** Publishes a new version of a host record. */
  | { readonly kind: 'publish'; readonly host: number }
  /** Publishes a version of a VIOLIN with a machine on each of these hosts; none ends it. */
  | {
      readonly kind: 'change'
      readonly violin: number
      readonly hosts: readonly number[]
      /** The host with a copy of the owner key that signs; absent: the owner's host. */
      readonly by?: number
    }
  /** Moves an entity to a host, if that host is reachable and accepts it. */
  | { readonly kind: 'migrate'; readonly violin: number; readonly entity: number; readonly to: number }
  /** Stops an entity and starts it again after `forMs`. */
  | { readonly kind: 'stop'; readonly violin: number; readonly entity: number; readonly forMs: number }
  /** Drains a host: it hands over its entities and accepts no new ones. */
  | { readonly kind: 'drain'; readonly host: HostRef; readonly forMs: number }
  /** Lets a newcomer redeem an invite at a member. */
  | { readonly kind: 'join'; readonly host: number; readonly invite: number; readonly via: number }
  /** Revokes a host. */
  | { readonly kind: 'revoke'; readonly host: number }
  /** Revokes the owner key of a VIOLIN (`violin refuse --everywhere`). */
  | { readonly kind: 'refuse'; readonly violin: number }
  /** Makes a member act byzantine. */
  | { readonly kind: 'lie'; readonly host: number; readonly lie: ByzantineAct }

/** A fault and the time at which it starts. */
export interface Step {
  readonly atMs: number
  readonly fault: Fault
}

/** Returns the time at which a fault is over and all its hosts are back. */
export function stepEndsAt({ atMs, fault }: Step): number {
  const forMs = 'forMs' in fault ? fault.forMs : 0
  return atMs + forMs + ('awayMs' in fault ? 2 * fault.awayMs : 0)
}

/** Describes a fault in one line. */
export function describeFault(fault: Fault): string {
  const forMs = 'forMs' in fault ? ` for ${Math.round(fault.forMs)} ms` : ''
  switch (fault.kind) {
    case 'kill':
    case 'power':
    case 'suspend':
    case 'drain':
    case 'disk-full':
    case 'disk-lost':
      return `${fault.kind} ${fault.host}${forMs}`
    case 'stall':
      return `stall ${fault.part} of ${fault.host}${forMs}`
    case 'impair':
      return `impair ${fault.host} by ${Math.round(100 * fault.loss)} % loss and ${Math.round(fault.delayMs)} ms${forMs}`
    case 'starve':
      return `starve the daemons of ${fault.hosts.join(',')}${forMs}`
    case 'churn':
      return `churn: one host every ${fault.everyMs} ms, away for ${fault.awayMs} ms,${forMs}`
    case 'cut':
      return `cut ${fault.from.join(',')} ${fault.both ? '<->' : '->'} ${fault.to?.join(',') ?? 'all'}${forMs}`
    case 'partition':
      return `partition ${fault.hosts.join(',')} | rest${forMs}`
    case 'nat':
      return `${fault.hosts.join(',')} behind NATs${forMs}`
    case 'skew':
      return `clock of ${fault.host} wrong by ${fault.byMs} ms${forMs}`
    case 'backup':
      return `backup of ${fault.host}, restored after ${fault.forMs} ms`
    case 'handoff':
      return `handoff to ${fault.to ?? 'any'}`
    case 'no-gossip':
      return `no gossip${forMs}`
    case 'publish':
    case 'revoke':
      return `${fault.kind} ${fault.host}`
    case 'refuse':
      return `refuse the owner of VIOLIN ${fault.violin}`
    case 'change':
      return fault.hosts.length === 0
        ? `end VIOLIN ${fault.violin}`
        : `change VIOLIN ${fault.violin} to hosts ${fault.hosts.join(',')}`
    case 'migrate':
      return `migrate vhost${fault.entity} of VIOLIN ${fault.violin} to ${fault.to}`
    case 'stop':
      return `stop vhost${fault.entity} of VIOLIN ${fault.violin}${forMs}`
    case 'lie':
      return `host ${fault.host} ${byzantineActs[fault.lie]}`
    case 'join':
      return `join ${fault.host} by invite ${fault.invite} via ${fault.via}`
  }
}

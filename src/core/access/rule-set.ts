/** Decides about connections by access rules. The filter, `explain` and the tests of rules all use this. */
import { exitProbe, exitResolver } from '../networks/exits.ts'
import { accessProtocols, type PortRange, portRangeOf } from '../spec/access/ports.ts'
import { type Access, type AccessRule, allMembers, internet } from '../spec/access/words.ts'
import { type AddressRange, includesAddress, isPublic, rangesOf } from './addresses.ts'

export interface Connection {
  /** Key of the port that opens it, or the address of a host of a site. */
  readonly from: string | bigint
  /** Key of a port, or an address outside of the private network. */
  readonly to: string | bigint
  readonly protocol: number
  /** 0 for protocols without ports. */
  readonly port: number
}

/** Results besides the index of a rule. */
export const noRule = -1
export const builtInRule = -2

interface Side {
  readonly hasAllMembers: boolean
  readonly hasInternet: boolean
  readonly keys: ReadonlySet<string>
  readonly ranges: readonly AddressRange[]
}

interface CompiledRule {
  readonly from: Side
  readonly to: Side
  /** Null: all protocols. */
  readonly ports: readonly PortRange[] | null
  readonly allows: boolean
}

const exitRanges = rangesOf([exitProbe.network, exitResolver])
const dnsPort = 53

export class RuleSet {
  readonly #rules: readonly CompiledRule[]
  readonly #sites: readonly AddressRange[]

  constructor(access: Access) {
    this.#sites = rangesOf(sitesOf(access).map(({ subnet }) => subnet))
    this.#rules = (access.rules ?? []).map(({ from, to, ports, action }) => ({
      from: sideOf(access, from),
      to: sideOf(access, to),
      ports: ports?.flatMap((text) => portRangeOf(text) ?? []) ?? null,
      allows: action === undefined
    }))
  }

  /** Returns the index of the first rule that matches, {@link noRule} or {@link builtInRule}. */
  decide(connection: Connection): number {
    const { from, to, protocol, port } = connection
    if (typeof from === 'bigint' && !includesAddress(this.#sites, from)) return noRule
    if (typeof from === 'string' && isForExit(connection)) return builtInRule
    const hasPort = (range: PortRange): boolean =>
      range.protocol === protocol && range.first <= port && port <= range.last
    return this.#rules.findIndex(
      (rule) => (rule.ports?.some(hasPort) ?? true) && matches(rule.from, from) && matches(rule.to, to)
    )
  }

  /**
   * Returns false if no connection between two ends is allowed. An end is the key of a port, or addresses outside of the
   * private network. Rules that deny only some ports or addresses are ignored.
   */
  mayConnect(from: string | AddressRange, to: string | AddressRange): boolean {
    if (typeof from !== 'string' && !this.#sites.some((site) => intersects(site, from))) return false
    const deciding = this.#rules.find((rule) =>
      rule.allows
        ? matchesSome(rule.from, from) && matchesSome(rule.to, to)
        : rule.ports === null && matchesAll(rule.from, from) && matchesAll(rule.to, to)
    )
    return deciding?.allows === true
  }

  /** Returns whether a result of {@link decide} allows the connection. */
  allows(rule: number): boolean {
    return rule === builtInRule || this.#rules[rule]?.allows === true
  }
}

/** Returns a rule in one line, such as `allow admins to web, db: 22, 53/udp`. */
export function describeRule({ from, to, ports, action }: AccessRule): string {
  return `${action ?? 'allow'} ${from.join(', ')} to ${to.join(', ')}${ports === undefined ? '' : `: ${ports.join(', ')}`}`
}

/** Returns the members of a group, or else the word itself. */
export function namesIn({ groups = {} }: Access, word: string): readonly string[] {
  return Object.hasOwn(groups, word) ? (groups[word] as readonly string[]) : [word]
}

/** Returns the keys for which names and groups stand. */
export function keysIn(access: Access, words: readonly string[]): string[] {
  const { keys = {} } = access
  const names = words.flatMap((word) => namesIn(access, word))
  return names.flatMap((name) => (Object.hasOwn(keys, name) ? [keys[name] as string] : []))
}

/** Returns the subnets of `sites:`, each with the keys of the members that may route it. */
export function sitesOf(
  access: Access = {}
): { readonly subnet: string; readonly routers: readonly string[] }[] {
  return Object.entries(access.sites ?? {}).flatMap(([name, subnets]) =>
    subnets.map((subnet) => ({ subnet, routers: keysIn(access, [name]) }))
  )
}

function sideOf(access: Access, words: readonly string[]): Side {
  return {
    hasAllMembers: words.includes(allMembers),
    hasInternet: words.includes(internet),
    keys: new Set(keysIn(access, words)),
    ranges: rangesOf(words)
  }
}

function matches(side: Side, end: string | bigint): boolean {
  if (typeof end === 'string') return side.hasAllMembers || side.keys.has(end)
  return includesAddress(side.ranges, end) || (side.hasInternet && isPublic(end))
}

function matchesSome(side: Side, end: string | AddressRange): boolean {
  return typeof end === 'string' ? matches(side, end) : side.ranges.some((range) => intersects(range, end))
}

function matchesAll(side: Side, end: string | AddressRange): boolean {
  if (typeof end === 'string') return matches(side, end)
  return side.ranges.some(({ first, last }) => first <= end.first && end.last <= last)
}

function intersects(a: AddressRange, b: AddressRange): boolean {
  return a.first <= b.last && b.first <= a.last
}

/** Returns whether a connection tests an exit, or asks its name server. */
function isForExit({ to, protocol, port }: Connection): boolean {
  const isTcp = protocol === accessProtocols.tcp
  const isDns = port === dnsPort && (isTcp || protocol === accessProtocols.udp)
  return (
    (isDns || (isTcp && port === exitProbe.port)) && typeof to === 'bigint' && includesAddress(exitRanges, to)
  )
}

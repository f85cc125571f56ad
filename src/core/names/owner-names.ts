/** Decides which records and name servers of an owner a host uses. It does not rely on the checks of the owner's host. */
import type { Diagnosis } from '../base/diagnosis.ts'
import { currentKeys } from '../access/ports.ts'
import { ViolinError } from '../base/errors.ts'
import { listFirst } from '../base/list-first.ts'
import { isName } from '../base/name.ts'
import { type HostsRow, wellKnown } from '../doors/hosts-file.ts'
import { domainOf, isInDomain, type OwnerNames, ownerEntry, topLevelDomain } from '../doors/zone.ts'
import type { namesOf } from '../layout/addresses.ts'
import { notInternet } from '../networks/exits.ts'
import { isPrivate, isWithin } from '../networks/joined-subnets.ts'
import { type Dns, dnsLimits, isDomain, withoutWildcard } from '../spec/dns/words.ts'
import type { Spec } from '../spec/spec.ts'

/** Names that one warning lists. */
const maxNamed = 3

type Rows = ReturnType<typeof namesOf>

interface Entry {
  readonly kind: keyof OwnerNames
  readonly name: string
  readonly targets: readonly string[]
}

/** What the operator of a host has agreed to. */
export interface NameConsent {
  /** The name of the network at the join. */
  readonly network: string
  readonly domains: readonly string[]
  /** The subnets and routes of the network that the host uses or offers. */
  readonly routed: readonly string[]
}

export function entriesOf(dns: Dns): Entry[] {
  return (['records', 'servers'] as const).flatMap((kind) =>
    Object.entries(dns[kind] ?? {}).map(([name, targets]) => ({ kind, name, targets }))
  )
}

/** Returns why no member of the network with this domain takes a name; null: one can. */
export function nameProblem(kind: Entry['kind'], name: string, domain: string): string | null {
  if (isInDomain(name, topLevelDomain) && !isInDomain(name, domain))
    return 'belongs to another private network'
  // The domain is a search domain, so resolvers append it to every name that they do not find.
  if (name === (kind === 'records' ? `*.${domain}` : domain))
    return 'would answer for every mistyped name, and for the short names of a LAN'
  return wellKnown.has(name.split('.')[0] ?? '') ? 'is a name that programs look up by themselves' : null
}

const isReserved = isWithin([...notInternet.ipv4, ...notInternet.ipv6])

/** Returns whether an address is loopback, link-local, multicast or otherwise reserved. */
export function isNeverServer(address: string): boolean {
  return isReserved(address) && !isPrivate(address)
}

/** Returns the names that a host uses, and warnings about the others. `rows`: the addresses of members. */
export function usedNames(
  spec: Spec,
  rows: Rows,
  consent: NameConsent
): { readonly names: OwnerNames; readonly warnings: readonly Diagnosis[] } {
  const names = { records: new Map<string, string[]>(), servers: new Map<string, string[]>() }
  if (spec.dns === undefined) return { names, warnings: [] }
  const domain = domainOf(consent.network)
  const isRouted = isWithin(consent.routed)
  const addressesOf = targetAddresses(spec, rows)
  const unaccepted = new Set<string>()
  const unrouted = new Set<string>()
  for (const { kind, name, targets } of entriesOf(spec.dns)) {
    if (nameProblem(kind, name, domain) !== null) continue
    const isOwn = isInDomain(name, domain)
    const isAccepted = consent.domains.some((one) => isInDomain(name, one))
    if (!isOwn && !isAccepted) {
      unaccepted.add(withoutWildcard(name))
      continue
    }
    const all = targets.flatMap(addressesOf).filter((one) => kind === 'records' || !isNeverServer(one))
    // Without its route, a private server would be some host of whichever LAN this host is in.
    const used = all.filter((one) => isRouted(one) || (isAccepted && (kind === 'records' || !isPrivate(one))))
    for (const address of all.filter((one) => !used.includes(one)))
      (isPrivate(address) ? unrouted : unaccepted).add(withoutWildcard(name))
    // An entry without addresses still keeps a member from taking its name.
    if (isOwn || used.length > 0) names[kind].set(name, used)
  }
  return { names, warnings: unusedWarnings([...unaccepted], [...unrouted], consent) }
}

function targetAddresses(spec: Spec, rows: Rows): (target: string) => string[] {
  const keys = new Map(Object.entries(spec.dns?.keys ?? {}))
  const members = currentKeys(spec)
  const byKey = Map.groupBy(rows, ({ name }) => members.get(name))
  return (target) =>
    isName(target) ? (byKey.get(keys.get(target) ?? '') ?? []).map(({ ip }) => ip) : [target]
}

function unusedWarnings(
  unaccepted: string[],
  unrouted: string[],
  { network, domains }: NameConsent
): Diagnosis[] {
  const join = `violin network join ${network}`
  const flags = outermost([...domains, ...unaccepted]).map((one) => `--accept-domain ${one}`)
  const warning = (names: string[], state: string, remedy: string): Diagnosis[] =>
    names.length === 0
      ? []
      : [{ detail: `the owner's names for ${listFirst(outermost(names), maxNamed)} ${state}`, remedy }]
  return [
    ...warning(unaccepted, 'are not used', `to use them: ${join} ${flags.join(' ')}`),
    ...warning(unrouted, 'are not used without a route', `if a member offers one: ${join} --accept-routes`)
  ]
}

/** Returns the domains that are not below another one of them, sorted. */
function outermost(domains: readonly string[]): string[] {
  const all = [...new Set(domains)]
  return all.filter((one) => !all.some((other) => one.endsWith(`.${other}`))).toSorted()
}

/** Returns the domains outside `.violin` whose queries the name server of a member must get. */
export function otherDomains(names: OwnerNames | undefined): string[] {
  const all = [...(names?.records.keys() ?? []), ...(names?.servers.keys() ?? [])]
  return outermost(all.map(withoutWildcard).filter((name) => !isInDomain(name, topLevelDomain)))
}

/** Returns the rows of members and records for a hosts file, which has no wildcards. `self` keeps its short name. */
export function hostsRows(rows: Rows, names: OwnerNames, domain: string, self: string): HostsRow[] {
  const members = rows
    .map(({ name, ip }) => ({ name: `${name}.${domain}`, address: ip }))
    .filter(({ name }) => ownerEntry(names, name) === null)
  const records = [...names.records].flatMap(([name, addresses]) =>
    name.startsWith('*') ? [] : addresses.map((address) => ({ name, address }))
  )
  return [...members, ...records].map(({ name, address }) => {
    const [short = ''] = name.split('.')
    return { address, name, short: name === `${short}.${domain}` && short !== self ? short : null }
  })
}

/** Returns the domains that an operator has typed. Throws ViolinError `usage`. */
export function checkAcceptedDomains(texts: readonly string[]): readonly string[] {
  if (texts.length > dnsLimits.accepted)
    throw new ViolinError(
      'usage',
      `a host can accept ${dnsLimits.accepted} domains`,
      'name a domain above them'
    )
  return texts.map((text) => {
    const domain = text.toLowerCase().replace(/\.$/, '')
    if (isDomain(domain)) return domain
    throw new ViolinError(
      'usage',
      `${JSON.stringify(text.slice(0, 50))} is not a domain`,
      'write --accept-domain corp.example, which includes the names below it'
    )
  })
}

/** Checks the `dns:` of a topology, and binds its members to keys, so that no later host of their name gets their records. */
import type { Diagnosis } from '../base/diagnosis.ts'
import { currentKeys } from '../access/ports.ts'
import { ViolinError } from '../base/errors.ts'
import { isName } from '../base/name.ts'
import { closestMatch } from '../base/suggest.ts'
import { domainOf } from '../doors/zone.ts'
import { isAddress } from '../ip/address.ts'
import type { Dns } from '../spec/dns/words.ts'
import type { Spec } from '../spec/spec.ts'
import { entriesOf, isNeverServer, nameProblem } from './owner-names.ts'

/** Returns a spec whose `dns:` has a key for each member. Throws ViolinError `topology-invalid`. */
export function withBoundDns(spec: Spec, former: Spec | null): Spec {
  const { dns = {}, ...plain } = spec
  const entries = entriesOf(dns)
  if (entries.length === 0) return plain
  if (spec.admit === undefined)
    throw invalid(`${spec.name} is no private network`, 'remove `dns:`, or add `admit: members`')
  const domain = domainOf(spec.name)
  for (const { kind, name, targets } of entries) {
    const problem = nameProblem(kind, name, domain)
    if (problem !== null)
      throw invalid(`${name} under \`${kind}:\` ${problem}`, `choose a name such as apps.${domain}`)
    const wrong = targets.find(
      (one) => !isName(one) && (!isAddress(one) || (kind === 'servers' && isNeverServer(one)))
    )
    if (wrong !== undefined)
      throw invalid(
        `members cannot use ${JSON.stringify(wrong)} for ${name}`,
        'write a member, or an address that all members reach'
      )
  }
  const { keys: _, ...written } = dns
  const names = [...new Set(entries.flatMap(({ targets }) => targets).filter(isName))].toSorted()
  const keys = bindMembers(names, currentKeys(spec), dns, former?.dns)
  return { ...spec, dns: names.length === 0 ? written : { ...written, keys: Object.fromEntries(keys) } }
}

function bindMembers(
  names: readonly string[],
  members: ReadonlyMap<string, string>,
  dns: Dns,
  former: Dns | undefined
): (readonly [string, string])[] {
  const [written, kept] = [dns, former].map((one) => new Map(Object.entries(one?.keys ?? {})))
  return names.map((name) => {
    const current = members.get(name)
    const key = written?.get(name) ?? kept?.get(name) ?? current
    if (key === undefined) {
      const similar = closestMatch(name, [...members.keys()])
      throw invalid(
        `\`dns:\` names ${name}, which is no member or device`,
        similar === null ? 'let it join first, or write an address' : `did you mean ${similar}?`
      )
    }
    if (written?.has(name) !== true && (current ?? key) !== key)
      throw invalid(
        `${name} now has another key than the ${name} of \`dns:\``,
        `to give it these names, add to \`dns:\` the line \`keys: { ${name}: ${current} }\``
      )
    return [name, key] as const
  })
}

/** Returns a line for each member of `dns:` that has left, and for each member whose name `dns:` defines. */
export function dnsWarnings(spec: Spec): Diagnosis[] {
  if (spec.dns === undefined) return []
  const members = currentKeys(spec)
  const present = new Set(members.values())
  const gone = Object.entries(spec.dns.keys ?? {}).flatMap(([name, key]) => {
    if (present.has(key)) return []
    const remedy = members.has(name)
      ? `for today's ${name}, write \`keys: { ${name}: ${members.get(name)} }\``
      : 'name another member'
    return { detail: `${name} in \`dns:\` stands for a key that is not in ${spec.name}`, remedy }
  })
  const hidden = entriesOf(spec.dns).flatMap(({ name, targets }) => {
    const [short = ''] = name.split('.')
    if (name !== `${short}.${domainOf(spec.name)}` || !members.has(short) || targets.includes(short))
      return []
    return {
      detail: `${name} is defined by \`dns:\`, so the member ${short} has no name`,
      remedy: 'run there: violin rename NAME'
    }
  })
  return [...gone, ...hidden]
}

/** Returns the values of `dns:` for a plan. */
export function dnsTexts(dns: Dns = {}): Record<string, string> {
  return Object.fromEntries([
    ...entriesOf(dns).map(
      ({ kind, name, targets }) =>
        [`${kind === 'records' ? 'record' : 'server of'} ${name}`, targets.join(' ')] as const
    ),
    ...Object.entries(dns.keys ?? {}).map(([name, key]) => [`dns key of ${name}`, key] as const)
  ])
}

function invalid(message: string, remedy: string): ViolinError {
  return new ViolinError('topology-invalid', message, remedy)
}

/** Checks the access rules of a topology, binds their names to keys, and runs their tests. */
import type { Diagnosis } from '../base/diagnosis.ts'
import { ViolinError } from '../base/errors.ts'
import { isName } from '../base/name.ts'
import { closestMatch } from '../base/suggest.ts'
import { overlapsText } from '../ip/networks.ts'
import { isSiteSubnet } from '../layout/networks.ts'
import { isRemovedDevice } from '../networks/devices.ts'
import { isSinglePort } from '../spec/access/ports.ts'
import { type Access, accessLimits, allMembers, internet } from '../spec/access/words.ts'
import type { Spec } from '../spec/spec.ts'
import { includesAddress, rangesOf } from './addresses.ts'
import { describeDecision, endsOf, explainConnection } from './explain.ts'
import { trustedCandidates } from './policy.ts'
import { boundPorts, currentKeys, subnetsOf } from './ports.ts'
import { namesIn, RuleSet } from './rule-set.ts'
import { isAtSite } from './sites.ts'

const reservedWords: readonly string[] = [allMembers, internet]

/**
 * Returns a spec whose rules have a key for each name. A file without rules keeps the former ones, because an old file
 * would otherwise open the network. Throws ViolinError `topology-invalid`.
 */
export function withBoundAccess(spec: Spec, former: Spec | null): Spec {
  const { access = former?.access, ...plain } = spec
  if (access === undefined) return spec
  if (access.default === 'allow') {
    if (Object.keys(access).length === 1) return plain
    throw invalid(
      '`default: allow` removes all access rules',
      'remove it, or the other keywords of `access:`'
    )
  }
  if (spec.admit === undefined)
    throw invalid(`${spec.name} is no private network`, 'remove `access:`, or add `admit: members`')
  checkWords(access, spec)
  checkSites(access, spec)
  checkRoutes(access)
  const { keys: _, ...written } = access
  const keys = bindNames(access, currentKeys(spec), former?.access)
  const bound = {
    ...spec,
    access: keys.length === 0 ? written : { ...written, keys: Object.fromEntries(keys) }
  }
  assertNoEscape(bound.access, bound, former?.access)
  const missing = missingVswitch(bound)
  if (missing !== null) throw invalid(missing, 'name a member')
  runTests(bound.access, bound)
  return bound
}

/** Returns a line for each name of the rules that no longer means the member of this name, or only for one name. */
export function accessWarnings(spec: Spec, only?: string): Diagnosis[] {
  if (spec.access?.keys === undefined) return []
  const members = currentKeys(spec)
  const names = new Map(Array.from(members, ([name, key]) => [key, name]))
  return Object.entries(spec.access.keys).flatMap(([name, key]) => {
    const current = names.get(key)
    if (current === name || (only ?? name) !== name) return []
    const what = current === undefined ? `a key that is not in ${spec.name}` : `the member ${current}`
    const other = members.get(name)
    const remedy = other === undefined ? '' : `for today's ${name}, write \`keys: { ${name}: ${other} }\``
    return [{ detail: `${name} in the access rules stands for ${what}`, remedy }]
  })
}

function checkWords({ groups = {}, rules = [], tests = [], vswitch = [] }: Access, spec: Spec): void {
  for (const [group, names] of Object.entries(groups)) {
    if (reservedWords.includes(group)) throw invalid(`a group cannot be named ${group}`, 'rename it')
    const nested = names.find((name) => reservedWords.includes(name) || Object.hasOwn(groups, name))
    if (nested !== undefined)
      throw invalid(`the group ${group} contains ${nested}`, 'list only members and devices in a group')
  }
  const reserved = vswitch.find((name) => reservedWords.includes(name))
  if (reserved !== undefined) throw invalid(`\`vswitch:\` contains ${reserved}`, 'list members or groups')
  const subnets = rangesOf(subnetsOf(spec))
  const isInside = (word: string): boolean =>
    rangesOf([word]).some(({ first, last }) => [first, last].every((one) => includesAddress(subnets, one)))
  const lines = [
    ...rules.map(({ from, to }, index) => ({ from, to, place: `access rule ${index + 1}` })),
    ...tests.map(({ from, to }, index) => ({ from: [from], to: [to], place: `access test ${index + 1}` }))
  ]
  for (const { from, to, place } of lines) {
    if (from.includes(internet))
      throw invalid(
        `${place}: only members and devices open connections`,
        `remove ${internet} from \`from:\``
      )
    const inside = [...from, ...to].find(isInside)
    if (inside !== undefined)
      throw invalid(
        `${place}: ${inside} is inside ${spec.name}, where addresses can pass to other hosts`,
        `write the name of a member, or \`${allMembers}\``
      )
  }
  // Requests of the API have not passed the schema of files.
  const badPort = tests
    .flatMap(({ allow = [], deny = [] }) => [...allow, ...deny])
    .find((port) => !isSinglePort(port))
  if (badPort !== undefined)
    throw invalid(`${JSON.stringify(badPort)} is not one port`, 'write 22, 53/udp or icmp')
  const empty = tests.findIndex(({ allow, deny }) => allow === undefined && deny === undefined)
  if (empty >= 0) throw invalid(`access test ${empty + 1} has no ports`, 'add `allow:` or `deny:`')
}

function checkSites(access: Access, spec: Spec): void {
  const { sites = {}, rules = [], tests = [] } = access
  for (const [router, subnets] of Object.entries(sites)) {
    if (reservedWords.includes(router))
      throw invalid(`\`sites:\` contains ${router}`, 'name the member that routes the subnet')
    const wrong = subnets.find(
      (subnet) => !isSiteSubnet(subnet) || subnetsOf(spec).some((own) => overlapsText(own, subnet))
    )
    if (wrong !== undefined)
      throw invalid(
        `${wrong} in \`sites:\` is not the subnet of a site`,
        `write a route of ${router}, as \`violin network show\` lists it`
      )
  }
  const stray = [...rules, ...tests]
    .flatMap(({ from }) => from)
    .find((word) => !isName(word) && !isAtSite(access, word))
  if (stray !== undefined)
    throw invalid(
      `\`from: ${stray}\` is at no site`,
      'name its router under `access:`, as in `sites: { cafe: 192.168.7.0/24 }`'
    )
}

function checkRoutes({ routes = {} }: Access): void {
  for (const [router, subnets] of Object.entries(routes)) {
    if (reservedWords.includes(router))
      throw invalid(`\`routes:\` contains ${router}`, 'name the member or the group that routes the subnet')
    const wrong = subnets.find((subnet) => !isSiteSubnet(subnet))
    if (wrong !== undefined)
      throw invalid(
        `${wrong} in \`routes:\` is not the subnet of a site`,
        'write a private subnet, such as 192.168.7.0/24'
      )
  }
}

/** Returns each name with its key. A name that the former rules used keeps its key. */
function bindNames(
  access: Access,
  members: ReadonlyMap<string, string>,
  former: Access | undefined
): (readonly [string, string])[] {
  const { groups = {}, rules = [], tests = [], vswitch = [] } = access
  const words = [...Object.keys(groups), ...[...rules, ...tests].flatMap(({ from, to }) => [from, to].flat())]
  const names = new Set(
    [...words, ...vswitch, ...Object.keys({ ...access.sites, ...access.routes })]
      .flatMap((word) => namesIn(access, word))
      .filter(isName)
  )
  for (const word of reservedWords) names.delete(word)
  if (names.size > accessLimits.names)
    throw invalid(`the access rules have over ${accessLimits.names} names`, `use \`${allMembers}\``)
  const [written, kept] = [access, former].map((one) => new Map(Object.entries(one?.keys ?? {})))
  return [...names].toSorted().map((name) => {
    const current = members.get(name)
    const key = written?.get(name) ?? kept?.get(name) ?? current
    if (key === undefined) {
      const similar = closestMatch(name, [...members.keys(), ...Object.keys(groups), ...reservedWords])
      throw invalid(
        `the access rules name ${name}, which is no member, device or group`,
        similar === null ? 'let it join first, or write its key under `keys:`' : `did you mean ${similar}?`
      )
    }
    if (written?.has(name) !== true && current !== undefined && current !== key)
      throw invalid(
        `${name} now has another key than the ${name} of the access rules`,
        `to give it these rights, add to \`access:\` the line \`keys: { ${name}: ${current} }\``
      )
    return [name, key] as const
  })
}

/** Rejects a file from before a device was replaced, whose `keys:` would free the new device from rules that deny. */
function assertNoEscape(access: Access, spec: Spec, former: Access | undefined): void {
  const denied = (access.rules ?? []).flatMap(({ from, to, action }) =>
    action === undefined ? [] : [...from, ...to]
  )
  const names = new Set(denied.flatMap((word) => namesIn(access, word)))
  for (const [name, current] of currentKeys(spec))
    if (names.has(name) && former?.keys?.[name] === current && isRemovedDevice(spec, access.keys?.[name]))
      throw invalid(
        `\`keys:\` has the key of a removed device for ${name}, so no rule would deny today's ${name}`,
        `write \`keys: { ${name}: ${current} }\``
      )
}

/** Returns why the rules let no host of a network run its vSwitch; null: one may. */
export function missingVswitch(spec: Spec): string | null {
  const [lan] = spec.lans
  if (lan === undefined || spec.access?.vswitch === undefined) return null
  const hosts = boundPorts(spec).flatMap((port) => port.hosts)
  if (trustedCandidates(spec, lan, hosts).length > 0) return null
  return `\`vswitch:\` of the access rules names no host of ${spec.name}`
}

function runTests(access: Access, spec: Spec): void {
  const rules = new RuleSet(access)
  const members = currentKeys(spec)
  for (const [index, test] of (access.tests ?? []).entries()) {
    const sources = endsOf(access, members, test.from)
    const destinations = endsOf(access, members, test.to)
    const pairs = sources.flatMap((from) =>
      destinations.flatMap((to) => (from.end === to.end ? [] : [{ from, to }]))
    )
    for (const expected of ['allow', 'deny'] as const)
      for (const port of test[expected] ?? [])
        for (const { from, to } of pairs) {
          const decision = explainConnection(access, rules, from.end, to.end, port)
          if (decision.allowed === (expected === 'allow')) continue
          throw invalid(
            `access test ${index + 1} fails: ${from.name} to ${to.name}, ${port}, is ${describeDecision(decision)}`,
            'correct the rules or the test'
          )
        }
  }
}

function invalid(message: string, remedy: string): ViolinError {
  return new ViolinError('topology-invalid', message, remedy)
}

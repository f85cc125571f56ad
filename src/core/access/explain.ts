/** Names the access rule that decides about a connection. */
import { ViolinError } from '../base/errors.ts'
import { closestMatch } from '../base/suggest.ts'
import { isAddress } from '../ip/address.ts'
import { isSinglePort, type PortRange, portRangeOf } from '../spec/access/ports.ts'
import { type Access, type AccessTest, allMembers, internet } from '../spec/access/words.ts'
import type { Spec } from '../spec/spec.ts'
import { includesAddress, rangesOf } from './addresses.ts'
import { boundPorts, subnetsOf } from './ports.ts'
import { builtInRule, describeRule, keysIn, namesIn, RuleSet } from './rule-set.ts'
import { isAtSite } from './sites.ts'

export interface AccessDecision {
  readonly allowed: boolean
  /** Number of the deciding rule, from 1; null: no rule of the owner decides. */
  readonly rule: number | null
  /** The rule in one line, or the reason why none decides. */
  readonly reason: string
}

/** An end of a connection: the key of a port, or an address outside of the private network. */
interface End {
  readonly name: string
  readonly end: string | bigint
}

/** Stands for the Internet. It is reserved for documentation (RFC 5737), so rules have no reason to name it. */
export const publicAddress = '203.0.113.255'

/** Returns the decision about a connection between today's members of these names or addresses. Throws ViolinError `usage`. */
export function explain(spec: Spec, from: string, to: string, port: string): AccessDecision {
  if (!isSinglePort(port))
    throw new ViolinError('usage', `${JSON.stringify(port)} is not a port`, 'write 22, 53/udp or icmp')
  const source = currentEnd(spec, from)
  const destination = currentEnd(spec, to)
  if (typeof source !== 'string' && !isAtSite(spec.access, from))
    throw new ViolinError(
      'usage',
      `${from} cannot open connections in ${spec.name}`,
      'name a member, a device, or an address of `sites:` in the access rules'
    )
  const { access } = spec
  if (source === destination) return { allowed: true, rule: null, reason: 'both ends are the same member' }
  if (access === undefined) return { allowed: true, rule: null, reason: `${spec.name} has no access rules` }
  return explainConnection(access, new RuleSet(access), source, destination, port)
}

export function explainConnection(
  access: Access,
  rules: RuleSet,
  from: End['end'],
  to: End['end'],
  port: string
): AccessDecision {
  const { protocol, first } = portRangeOf(port) as PortRange
  const index = rules.decide({ from, to, protocol, port: first })
  const rule = access.rules?.[index]
  const allowed = rules.allows(index)
  if (rule !== undefined) return { allowed, rule: index + 1, reason: describeRule(rule) }
  return { allowed, rule: null, reason: index === builtInRule ? 'the network needs it' : 'no rule matches' }
}

/** Returns a text such as `allowed by rule 2 (allow admins to members)`. */
export function describeDecision({ allowed, rule, reason }: AccessDecision): string {
  return `${allowed ? 'allowed' : 'denied'} ${rule === null ? `because ${reason}` : `by rule ${rule} (${reason})`}`
}

/** Returns each setting of the rules in one line, for a plan. */
export function accessTexts(access: Access | undefined): Record<string, string> {
  if (access === undefined) return {}
  const { groups = {}, sites = {}, rules = [], tests = [], routes, vswitch, keys = {} } = access
  const testText = ({ from, to, allow = [], deny = [] }: AccessTest): string =>
    `${from} to ${to}: ${[...allow.map((port) => `allow ${port}`), ...deny.map((port) => `deny ${port}`)].join(', ')}`
  return Object.fromEntries([
    ['access default', 'deny'],
    ...Object.entries(groups).map(([group, names]) => [`group ${group}`, names.join(', ')] as const),
    ...Object.entries(sites).map(([router, subnets]) => [`site of ${router}`, subnets.join(', ')] as const),
    ...(routes === undefined ? [] : [['access routes', 'only listed ones'] as const]),
    ...Object.entries(routes ?? {}).map(
      ([router, subnets]) => [`routes of ${router}`, subnets.join(', ')] as const
    ),
    ...rules.map((rule, index) => [`rule ${index + 1}`, describeRule(rule)] as const),
    ...tests.map((test, index) => [`test ${index + 1}`, testText(test)] as const),
    ...(vswitch === undefined ? [] : [['access vswitch', vswitch.join(', ')] as const]),
    ...Object.entries(keys).map(([name, key]) => [`key of ${name}`, key] as const)
  ])
}

/** Returns the ends for which a word of the rules stands. */
export function endsOf(access: Access, members: ReadonlyMap<string, string>, word: string): End[] {
  if (word === allMembers) return Array.from(members, ([name, end]) => ({ name, end }))
  const address = addressIn(word)
  if (address !== undefined) return [{ name: word, end: address }]
  return namesIn(access, word).flatMap((name) => keysIn(access, [name]).map((end) => ({ name, end })))
}

function addressIn(word: string): bigint | undefined {
  if (word === internet) return addressIn(publicAddress)
  return isAddress(word) ? rangesOf([word])[0]?.first : undefined
}

function currentEnd(spec: Spec, word: string): End['end'] {
  const ports = boundPorts(spec)
  const address = addressIn(word.toLowerCase())
  const port = ports.find(({ entity, addresses }) =>
    address === undefined ? entity === word : includesAddress(rangesOf(addresses), address)
  )
  if (port !== undefined) return port.key
  if (address !== undefined && !includesAddress(rangesOf(subnetsOf(spec)), address)) return address
  const similar = closestMatch(word, [...ports.map(({ entity }) => entity), internet])
  throw new ViolinError(
    'usage',
    `${JSON.stringify(word)} is no member or device of ${spec.name}`,
    similar === null ? `see \`violin network show ${spec.name}\`` : `did you mean ${similar}?`
  )
}

/**
 * Generates the script for policy routing: rules of the kernel, each with its own routing table of one route. The
 * script can run again when the rules or their vNICs change. Pure.
 */
import { isIpv6, addressOf } from '../layout/addresses.ts'
import { overlaps, parseNetwork } from '../ip/networks.ts'
import type { Spec, SpecEntity } from '../spec/spec.ts'
import type { RoutingRule } from '../spec/words.ts'

/** Priority of the first rule, between the kernel's own for local addresses (0) and for the main table (32,766). */
const firstPriority = 1_000
/** Priority of the kernel's rule for the main table. */
const mainPriority = 32_766
/** Protocol number that marks these rules. */
const protocol = 201
/** Not busybox's `ip`, which does not support ports. */
const ip = '/sbin/ip'

/** Returns the script; null without rules. */
export function rulesScript(spec: Spec, self: SpecEntity): string | null {
  if (self.rules === undefined) return null
  // The router's own packets (replies, DNS, routing protocols) skip the rules.
  const ownTrafficRules = [false, true].flatMap((ipv6) => [
    `${ip} ${family(ipv6)} rule flush protocol ${protocol} 2>/dev/null || true`,
    `${ip} ${family(ipv6)} rule add pref ${firstPriority - 1} iif lo goto ${mainPriority} protocol ${protocol}`
  ])
  const lines = self.rules.flatMap((rule, index) =>
    [false, true].flatMap((ipv6) => ruleCommands(spec, self, rule, firstPriority + index, ipv6))
  )
  return [...ownTrafficRules, ...lines, ''].join('\n')
}

function ruleCommands(
  spec: Spec,
  self: SpecEntity,
  rule: RoutingRule,
  priority: number,
  ipv6: boolean
): string[] {
  const via = nextHop(spec, self, rule.via, ipv6)
  const [from, to] = [rule.from, rule.to].map((operand) => networkOf(spec, operand, ipv6))
  if (via === undefined || from === undefined || to === undefined) return []
  const isIcmpv6 = rule.proto === 'icmp' && ipv6
  const selectors = [
    'from',
    from,
    'to',
    to,
    ...(rule.proto === undefined ? [] : ['ipproto', isIcmpv6 ? 'ipv6-icmp' : rule.proto]),
    ...(rule.port === undefined ? [] : ['dport', String(rule.port)])
  ]
  return [
    `${ip} ${family(ipv6)} route replace default via ${via} table ${priority}`,
    `${ip} ${family(ipv6)} rule add pref ${priority} ${selectors.join(' ')} lookup ${priority} protocol ${protocol}`
  ]
}

function family(ipv6: boolean): string {
  return ipv6 ? '-6' : '-4'
}

/**
 * Returns the network of an address family for a condition of a rule, which is a prefix or the name of a vLAN;
 * undefined: it has none in this family.
 */
function networkOf(spec: Spec, word: string | undefined, ipv6: boolean): string | undefined {
  if (word === undefined) return 'all'
  if (word.includes('/')) return isIpv6(word) === ipv6 ? word : undefined
  const lan = spec.lans.find(({ name }) => name === word)
  return ipv6 ? lan?.ipv6 : lan?.subnet
}

/** Returns whether an address is on a vLAN of the router: the kernel refuses any other next hop. */
function isOnLink(spec: Spec, { nics }: SpecEntity, address: string): boolean {
  const at = parseNetwork(address)
  return spec.lans.some(({ name, subnet, ipv6 }) => {
    const network = parseNetwork((isIpv6(address) ? ipv6 : subnet) ?? '')
    return nics.some(({ lan }) => lan === name) && at !== null && network !== null && overlaps(at, network)
  })
}

/**
 * Returns the next hop for an address family. `via` is an address, or an entity: its address on the first shared vLAN.
 */
function nextHop(spec: Spec, self: SpecEntity, via: string, ipv6: boolean): string | undefined {
  const hop = spec.entities.find(({ name }) => name === via)
  if (hop === undefined) return isIpv6(via) === ipv6 && isOnLink(spec, self, via) ? via : undefined
  const shared = self.nics.flatMap(({ lan }) => hop.nics.filter((nic) => nic.lan === lan))
  return shared.flatMap((nic) => addressOf(nic, ipv6) ?? [])[0]
}

/** Generates the configuration of FRR from the topology, and determines which daemons a configuration needs. Pure. */
import { addressOf } from '../layout/addresses.ts'
import type { Spec, SpecEntity } from '../spec/spec.ts'
import { bgp } from './bgp.ts'
import { isis } from './isis.ts'
import { type RoutedNic, routedNicsOf, type Protocol, protocolOf } from './routed-nics.ts'
import { ospf } from './ospf.ts'
import { pim } from './pim.ts'
import { rip } from './rip.ts'
import { bfdProfile, block, type Section } from './section.ts'
import { timersFor } from './timers.ts'

/** Number of lost BFD packets after which a neighbour is down. */
const bfdMultiplier = 3

/**
 * Daemons of FRR in the order of their start, with a pattern for their lines in a configuration. A user's own file may
 * have spaces at both ends of a line.
 */
const daemons: readonly (readonly [name: string, sign: RegExp])[] = [
  ['bfdd', /^\s*(bfd|(neighbor \S+|ip ospf|ipv6 ospf6|isis|ip pim|ipv6 pim) bfd)(\s|$)/m],
  ['staticd', /^\s*ip(v6)? route\s/m],
  ['ospfd', /^\s*router ospf(\s|$)/m],
  ['ospf6d', /^\s*router ospf6(\s|$)/m],
  ['bgpd', /^\s*router bgp(\s|$)/m],
  ['ripd', /^\s*router rip(\s|$)/m],
  ['ripngd', /^\s*router ripng(\s|$)/m],
  ['isisd', /^\s*router isis\s/m],
  ['pimd', /^\s*(ip (pim|igmp|msdp|mroute)|router pim)(\s|$)/m],
  ['pim6d', /^\s*(ipv6 (pim|mld)|router pim6)(\s|$)/m],
  ['eigrpd', /^\s*router eigrp\s/m],
  ['babeld', /^\s*router babel(\s|$)/m],
  ['fabricd', /^\s*router openfabric\s/m],
  ['nhrpd', /^\s*ip(v6)? nhrp\s/m],
  ['pathd', /^segment-routing *$/m],
  ['ldpd', /^\s*mpls ldp(\s|$)/m],
  ['pbrd', /^\s*pbr-map\s/m],
  ['vrrpd', /^\s*vrrp\s/m]
]

/** Returns the configuration of an entity; null if it needs none. */
export function frrConf(spec: Spec, self: SpecEntity): string | null {
  const protocol = protocolOf(spec, self)
  if (protocol === null && self.multicast === undefined) return null
  const links = routedNicsOf(spec, self, (other) => protocol !== null && protocolOf(spec, other) === protocol)
  const hasIpv4 = self.nics.some((nic) => addressOf(nic, false) !== undefined)
  const sections = [
    ...(protocol === null ? [] : [protocolSection(protocol, spec, self, links)]),
    ...(self.multicast === undefined || !hasIpv4 ? [] : [pim(spec, self)])
  ]
  if (sections.length === 0) return null
  const names = new Set(sections.flatMap(({ interfaces }) => [...interfaces.keys()]))
  const interfaces = Array.from(names, (name) =>
    block(
      `interface ${name}`,
      sections.flatMap((section) => section.interfaces.get(name) ?? [])
    )
  )
  const blocks = [...interfaces, ...sections.flatMap((section) => section.blocks)]
  const { bfdMs } = timersFor(spec, [self])
  const bfd = block('bfd', [
    `profile ${bfdProfile}`,
    ` detect-multiplier ${bfdMultiplier}`,
    ` receive-interval ${bfdMs}`,
    ` transmit-interval ${bfdMs}`,
    'exit'
  ])
  const usesBfd = blocks.some((text) => text.includes(` bfd profile ${bfdProfile}`))
  const head = `frr defaults traditional\nhostname ${self.name}\nservice integrated-vtysh-config\n`
  return [head, ...(usesBfd ? [bfd] : []), ...blocks].join('!\n')
}

function protocolSection(
  protocol: Protocol,
  spec: Spec,
  self: SpecEntity,
  links: readonly RoutedNic[]
): Section {
  switch (protocol) {
    case 'ospf':
      return ospf(spec, self, links)
    case 'bgp':
      return bgp(spec, self, links)
    case 'rip':
      return rip(self, links)
    case 'isis':
      return isis(spec, self, links)
  }
}

/** Returns the daemons that a configuration needs or names in a line `! daemons: ospfd bgpd`, zebra first. */
export function frrDaemons(conf: string, enabled: readonly string[] = []): string[] {
  const named = new Set([...enabled, ...(/^! daemons: (.*)$/m.exec(conf)?.[1]?.trim().split(/\s+/) ?? [])])
  return ['zebra', ...daemons.flatMap(([name, sign]) => (named.has(name) || sign.test(conf) ? [name] : []))]
}

/** Returns the daemons that FRR's file `daemons` enables. */
export function enabledDaemons(list: string): string[] {
  return Array.from(list.matchAll(/^\s*(\w+d)\s*=\s*["']?(?:yes|1)\b/gm), ([, name = '']) => name)
}

/**
 * Source NAT: packets to the outside vLAN get the router's address on that vLAN as their source, for each address
 * family. A NAT with a kind translates only IPv4, and drops unsolicited packets of both families. The host's kernel has
 * nftables for `netns` entities, the kernel of virtual machines only iptables. Pure.
 *
 * Linux does not translate invalid packets, such as the FIN of a connection that it has forgotten. Every NAT drops them,
 * because they would leave with their private source address.
 */
import { driverTraits } from '../spec/drivers.ts'
import { addressOf } from '../layout/addresses.ts'
import type { SpecEntity, SpecNic } from '../spec/spec.ts'
import type { NatKind } from '../spec/words.ts'

/** The minimums of RFC 4787 (REQ-5) and RFC 5508 (REQ-2). Linux has 30 s for both. */
const udpSeconds = 120
const icmpSeconds = 60
/** These settings exist only after connection tracking is loaded. As with other settings, a host can refuse them. */
const timeoutCommands = Object.entries({ udp: udpSeconds, icmp: icmpSeconds }).map(
  ([protocol, seconds]) =>
    `echo ${seconds} 2>/dev/null >/proc/sys/net/netfilter/nf_conntrack_${protocol}_timeout || true`
)

/**
 * Linux gives one outside port to two sockets with different destinations, which RFC 4787 (REQ-3) and RFC 5382 (REQ-7) forbid.
 * So a socket whose port is taken gets one from the other half of all ports. Unlike with a random port, Linux then reuses
 * that port for the socket's further destinations.
 */
const otherPorts = [
  { inside: [0, 32_767], outside: '32768-65535' },
  { inside: [32_768, 65_535], outside: '1024-32767' }
] as const
const portProtocols = ['udp', 'tcp'] as const

function outsideNics(self: SpecEntity): readonly SpecNic[] {
  return self.nics.filter(({ lan }) => lan === self.nat)
}

/** Returns the commands that an entity runs at its start, after it has loaded {@link natRules}. */
export function natCommands(self: SpecEntity): string[] {
  if (self.natKind !== undefined)
    return [...(usesIptables(self) ? filteringCommands(self) : []), ...timeoutCommands]
  if (!usesIptables(self)) return []
  return outsideNics(self).flatMap((nic) =>
    familiesOf(nic).flatMap((ipv6) => {
      const program = ipv6 ? 'ip6tables' : 'iptables'
      return [dropInvalid(program, nic.name), `${program} -t nat -A POSTROUTING -o ${nic.name} -j MASQUERADE`]
    })
  )
}

/** In the table `mangle`, the rule survives a user's `iptables -F` and precedes a user's ACCEPT. */
function dropInvalid(program: string, nic: string): string {
  return `${program} -t mangle -A FORWARD -o ${nic} -m conntrack --ctstate INVALID -j DROP`
}

/** The filter has chains of its own that only drop, so the rules that a user appends still apply. */
function filteringCommands(self: SpecEntity): string[] {
  const outside = outsideNics(self).map(({ name }) => name)
  const random = self.natKind === 'symmetric' ? ' --random-fully' : ''
  const filter = (icmp: string, dhcp: string): string[] => [
    '-N violin-input',
    '-A violin-input -m conntrack --ctstate ESTABLISHED,RELATED -j RETURN',
    `-A violin-input -p ${icmp} -j RETURN`,
    `-A violin-input -p udp ${dhcp} -j RETURN`,
    '-A violin-input -j DROP',
    '-N violin-forward',
    '-A violin-forward -m conntrack ! --ctstate ESTABLISHED,RELATED,DNAT -j DROP',
    ...outside.flatMap((nic) => [
      `-A INPUT -i ${nic} -j violin-input`,
      `-A FORWARD -i ${nic} -j violin-forward`
    ])
  ]
  return [
    ...filter('icmp', '--sport 67 --dport 68').map((rule) => `iptables ${rule}`),
    ...(hasIpv6(self) ? filter('ipv6-icmp', '--sport 547 --dport 546') : []).map(
      (rule) => `ip6tables ${rule}`
    ),
    ...outside.map((nic) => dropInvalid('iptables', nic)),
    ...(self.natKind === 'home'
      ? portProtocols.flatMap((protocol) => ownPortCommands(protocol, outside))
      : []),
    ...outside.map((nic) => `iptables -t nat -A POSTROUTING -o ${nic} -j MASQUERADE${random}`)
  ]
}

/**
 * Applies {@link otherPorts}. Only `hashlimit` can remember ports in iptables: each match records its key, and succeeds if the
 * key was already known. The table `nat` sees only the first packet of a flow, so `mangle` renews the keys.
 */
function ownPortCommands(protocol: string, outside: readonly string[]): string[] {
  const isKnown = (name: string, key: string): string =>
    [
      `-m hashlimit --hashlimit-name ${protocol}-${name} --hashlimit-mode ${key}`,
      '--hashlimit-above 1/day --hashlimit-burst 1',
      `--hashlimit-htable-expire ${udpSeconds * 1_000} --hashlimit-htable-size 4096 --hashlimit-htable-max 1048576`
    ].join(' ')
  const knownSocket = isKnown('sockets', 'srcip,srcport')
  const knownPort = isKnown('ports', 'srcport')
  const chain = `violin-${protocol}`
  return [
    `-t nat -N ${chain}`,
    `-t nat -A ${chain} -p ${protocol} ${knownSocket} ${knownPort} -j RETURN`,
    ...otherPorts.map(
      ({ inside, outside: ports }) =>
        `-t nat -A ${chain} -p ${protocol} --sport ${inside.join(':')} ${knownPort} -j MASQUERADE --to-ports ${ports}`
    ),
    ...outside.flatMap((nic) => [
      `-t nat -A POSTROUTING -o ${nic} -p ${protocol} -j ${chain}`,
      `-t mangle -A POSTROUTING -o ${nic} -p ${protocol} -m conntrack --ctstatus CONFIRMED --ctdir ORIGINAL ${knownSocket} ${knownPort}`
    ])
  ].map((rule) => `iptables ${rule}`)
}

function hasIpv6({ nics }: SpecEntity): boolean {
  return nics.some((nic) => addressOf(nic, true) !== undefined)
}

/** Returns the vNICs on which an entity translates addresses, for `Services.services`. */
export function natServices(self: SpecEntity): string[] {
  if (self.natKind !== undefined)
    return outsideNics(self).map(
      ({ name }) => `nat ${name}${usesIptables(self) && hasIpv6(self) ? ' 6' : ''}`
    )
  return outsideNics(self).map((nic) =>
    ['nat', nic.name, ...(usesIptables(self) ? familiesOf(nic).map((ipv6) => (ipv6 ? 6 : 4)) : [])].join(' ')
  )
}

function usesIptables({ driver }: SpecEntity): boolean {
  return driverTraits[driver].packetFilter === 'iptables'
}

function familiesOf(nic: SpecNic): readonly boolean[] {
  return [false, true].filter((ipv6) => addressOf(nic, ipv6) !== undefined)
}

/** Returns the nftables rules of a `netns` entity; null without NAT. */
export function natRules(self: SpecEntity): string | null {
  const outside = outsideNics(self).map(({ name }) => `"${name}"`)
  if (outside.length === 0 || usesIptables(self)) return null
  if (self.natKind !== undefined) return filteringRules(self.natKind, `{ ${outside.join(', ')} }`)
  return `table inet violin_nat {
  chain forward {
    type filter hook forward priority filter; policy accept;
    oifname { ${outside.join(', ')} } ct state invalid drop
  }
  chain postrouting {
    type nat hook postrouting priority srcnat; policy accept;
    oifname { ${outside.join(', ')} } masquerade
  }
}
`
}

/**
 * The chain `input` is essential for hole punching. If the router accepted a peer's early packet, conntrack would reserve
 * the port for it, and the machine inside would get another one.
 */
function filteringRules(kind: NatKind, outside: string): string {
  return `table inet violin_nat {
  chain input {
    type filter hook input priority filter; policy accept;
    iifname != ${outside} accept
    ct state established,related accept
    meta l4proto { icmp, ipv6-icmp } accept
    udp sport . udp dport { 67 . 68, 547 . 546 } accept
    drop
  }
  chain forward {
    type filter hook forward priority filter; policy accept;
    ct state established,related accept
    ct status dnat accept
    iifname ${outside} drop
    oifname ${outside} meta nfproto ipv4 ct state invalid drop
  }
  chain postrouting {
    type nat hook postrouting priority srcnat; policy accept;
    oifname ${outside} meta nfproto ipv4 masquerade${kind === 'symmetric' ? ' fully-random' : ''}
  }
}
${ownPortRules(kind, outside)}`
}

/** Returns the rules by which two machines never share an outside port. */
function ownPortRules(kind: NatKind, outside: string): string {
  switch (kind) {
    case 'symmetric':
      return ''
    case 'home':
      return otherPortRules('udp', outside) + otherPortRules('tcp', outside)
    case 'full-cone':
      return fullConeRules(outside) + otherPortRules('tcp', outside)
  }
}

/** Applies {@link otherPorts}. `owners` has the machine, the inside port and the outside port of each mapping. */
function otherPortRules(protocol: string, outside: string): string {
  const dynamic = `size 65536; flags dynamic,timeout; timeout ${udpSeconds}s;`
  const port = `${protocol} sport`
  const isTaken = `${port} @taken ip saddr . ${port} . ${port} != @owners`
  const translations = otherPorts.map(
    ({ inside, outside: ports }) =>
      `oifname ${outside} ${port} ${inside.join('-')} ${isTaken} masquerade to :${ports}`
  )
  return `table ip violin_${protocol} {
  set taken { type inet_service; ${dynamic} }
  set owners { type ipv4_addr . inet_service . inet_service; ${dynamic} }
  chain outbound {
    type nat hook postrouting priority srcnat - 1; policy accept;
    ${translations.join('\n    ')}
  }
  chain renew {
    type filter hook postrouting priority srcnat + 1; policy accept;
    oifname ${outside} ct direction original meta l4proto ${protocol} update @taken { ${port} } update @owners { ct original ip saddr . ct original proto-src . ${port} }
  }
}
`
}

/**
 * Records the outside port of each UDP socket, and forwards all datagrams for that port. Linux would give one port to two
 * sockets with different destinations, so a socket whose port is taken gets a random one. A user's DNAT comes first.
 * RFC 4787 recommends the time-out.
 */
function fullConeRules(outside: string): string {
  const dynamic = 'size 65536; flags dynamic,timeout; timeout 5m;'
  const renewal = (direction: string): string => {
    const socket = `ct ${direction} ip saddr . ct ${direction} proto-src`
    return `ct direction ${direction} meta l4proto udp update @taken { udp sport } update @sockets { udp sport : ${socket} } update @ports { ${socket} : udp sport }`
  }
  return `table ip violin_cone {
  set taken { type inet_service; ${dynamic} }
  map sockets { type inet_service : ipv4_addr . inet_service; ${dynamic} }
  map ports { type ipv4_addr . inet_service : inet_service; ${dynamic} }
  chain inbound {
    type nat hook prerouting priority dstnat + 1; policy accept;
    iifname ${outside} meta pkttype host dnat ip to udp dport map @sockets
  }
  chain outbound {
    type nat hook postrouting priority srcnat - 1; policy accept;
    oifname ${outside} meta l4proto udp masquerade to : ip saddr . udp sport map @ports
    oifname ${outside} udp sport @taken masquerade fully-random
  }
  chain renew {
    type filter hook postrouting priority srcnat + 1; policy accept;
    oifname ${outside} ${renewal('original')}
    oifname ${outside} ct status dnat ${renewal('reply')}
  }
}
`
}

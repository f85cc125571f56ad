/** Optional features of Linux that machines can need, and the lines of scripts and configurations that use them. */

export interface KernelFeature {
  /** Its name in messages. */
  readonly label: string
  /** Its first module. */
  readonly module: string
  /** Matches a command, or a line of interfaces(5), that uses it. */
  readonly command: RegExp
  /** Matches a line of FRR's configuration that uses it. */
  readonly frr?: RegExp
  /** Succeeds in an empty network namespace with the device `probe` if the kernel has it. */
  readonly probe: string
  /** Prepares the kernel of a virtual machine; absent: the kernel loads the module at its first use. */
  readonly prepare?: string
  /** The kernel does not load its module for a `netns` machine. */
  readonly isLoadedByHand?: true
  /** Only the kernel of `violin kernel build` has it, not the default kernel of virtual machines. */
  readonly needsBuiltKernel?: true
}

/** Returns a pattern for `ip link add … type TYPE` or `ip tunnel add … mode TYPE`, or for `others`. Lookaheads keep its time linear. */
function device(types: string, ...others: readonly string[]): RegExp {
  return new RegExp(
    [String.raw`^(?=.*\bip\s)(?=.*\sa(?:dd?)?\s).*\s(?:type|mode)\s+(?:${types})\b`, ...others].join('|')
  )
}

function link(label: string, type: string, module: string = type, options: string = ''): KernelFeature {
  return { label, module, command: device(type), probe: `ip link add ${type}9 type ${type} ${options}` }
}

function queue(name: string, options: string = ''): KernelFeature {
  return {
    label: name === 'netem' ? name : `the queue ${name}`,
    module: `sch_${name}`,
    command: new RegExp(String.raw`^(?=.*\btc\s+q\w*\s+(?:add|replace|change)\s).*\s${name}\b`),
    probe: `! command -v tc || tc qdisc replace dev probe root ${name} ${options}`
  }
}

const remote = 'remote 192.0.2.1'

export const kernelFeatures: Readonly<Record<string, KernelFeature>> = {
  bridge: {
    ...link('bridges', 'bridge'),
    command: device('bridge', String.raw`\bbrctl\s+addbr\s|^\s*bridge[-_]ports\s`)
  },
  vlan: {
    label: 'VLANs',
    module: '8021q',
    command: device('vlan', String.raw`\bvconfig\s+add\s|^\s*vlan[-_]raw[-_]device\s`),
    probe: 'ip link add link probe name vlan9 type vlan id 9'
  },
  filtering: {
    ...link('VLANs in bridges', 'bridge'),
    command: /\bvlan_filtering\s+1\b/,
    probe: 'ip link add filter9 type bridge vlan_filtering 1'
  },
  vrf: { ...link('VRFs', 'vrf', 'vrf', 'table 9'), frr: /^vrf\s+(?!default\b)\S/ },
  // If a script loads them itself, these two modules create a device, whose name the script could not use.
  bond: { ...link('bonds', 'bond', 'bonding'), prepare: 'modprobe bonding; ip link del bond0' },
  dummy: { ...link('dummy devices', 'dummy'), prepare: 'modprobe dummy; ip link del dummy0' },
  veth: link('veth pairs', 'veth'),
  macvlan: { ...link('macvlan', 'macvlan'), probe: 'ip link add link probe name macvlan9 type macvlan' },
  vxlan: link('VXLAN', 'vxlan', 'vxlan', 'id 9 dstport 4789'),
  geneve: link('Geneve', 'geneve', 'geneve', `id 9 ${remote}`),
  gre: { ...link('GRE', 'gre', 'ip_gre', remote), command: device('gre|gretap') },
  ipip: link('IPIP', 'ipip', 'ipip', remote),
  sit: link('SIT', 'sit', 'sit', remote),
  wireguard: {
    ...link('WireGuard', 'wireguard'),
    command: device('wireguard', String.raw`\bwg-quick\s+up\s`),
    needsBuiltKernel: true
  },
  ipsec: {
    label: 'IPsec',
    module: 'esp4',
    command: /\bipsec\s+(?:start|restart|up)\b|\bswanctl\s+(?:--load-|-q\b)|\bproto\s+esp\s+spi\s/,
    probe: `ip xfrm state add src 192.0.2.1 dst 192.0.2.2 proto esp spi 256 enc aes 0x${'0'.repeat(32)}`
  },
  openvswitch: {
    label: 'Open vSwitch',
    module: 'openvswitch',
    // The datapath `netdev` runs in user space.
    command: /^(?=.*\bovs-vsctl\s)(?!.*=netdev).*\sadd-br\s/,
    probe: 'genl ctrl get name ovs_datapath',
    // In the first 10 s of a kernel, release 3.1 counts no processor, and then never handles a packet.
    prepare: 'until [ "$(cut -d . -f 1 /proc/uptime)" -ge 10 ]; do sleep 1; done'
  },
  mpls: {
    label: 'MPLS',
    module: 'mpls_router',
    command: /\bnet[./]mpls[./]|\bip\s+(?:-f\w*\s+mpls|-M)\s|\bencap\s+mpls\s/,
    frr: /^\s*(?:mpls\s+(?:ldp|enable|lsp|bgp)\b|segment-routing\s+on\b|label\s+vpn\s+export\s|address-family\s+ipv[46]\s+labeled-unicast|ip(?:v6)?\s+route\s.*\slabel\s)/,
    probe: '[ -e /proc/sys/net/mpls ]',
    prepare: 'modprobe -a mpls_router mpls_iptunnel',
    isLoadedByHand: true
  },
  srv6: {
    label: 'SRv6',
    module: 'seg6',
    command: /\bencap\s+seg6/,
    frr: /^\s*srv6\s*$/,
    probe: 'ip -6 route add 2001:db8::/64 encap seg6 mode encap segs 2001:db8:1::1 dev probe',
    needsBuiltKernel: true
  },
  bbr: {
    label: 'BBR',
    module: 'tcp_bbr',
    command:
      /^(?=.*\btcp_congestion_control\b).*\bbbr\b|\s(?:-[CZ]|--(?:linux-|tcp-)?congestion|congctl)[\s=]?bbr\b/,
    probe: 'grep -qw bbr /proc/sys/net/ipv4/tcp_available_congestion_control',
    isLoadedByHand: true
  },
  netem: queue('netem'),
  tbf: queue('tbf', 'rate 1mbit burst 10kb latency 50ms'),
  htb: queue('htb'),
  prio: queue('prio'),
  sfq: queue('sfq'),
  fq_codel: queue('fq_codel'),
  police: {
    label: 'the action police',
    module: 'act_police',
    command: /\bpolice\s+rate\s/,
    probe:
      '! command -v tc || { tc qdisc add dev probe ingress && tc filter add dev probe ingress u32 match u32 0 0 police rate 1mbit burst 10k; }'
  }
}

/**
 * The defaults of Linux 6.12 for the settings of interfaces. Virtual machines boot with them, but a network namespace copies those of its
 * host instead. So only `netns` machines have to write them.
 */
import type { KernelSetting } from './setting.ts'

type Values = Readonly<Record<string, number>>

/** `forwarding` is the first, because a change of it also changes `accept_redirects`. */
const ipv4: Values = {
  forwarding: 0,
  accept_local: 0,
  accept_redirects: 1,
  accept_source_route: 1,
  arp_accept: 0,
  arp_announce: 0,
  arp_evict_nocarrier: 1,
  arp_filter: 0,
  arp_ignore: 0,
  arp_notify: 0,
  bc_forwarding: 0,
  bootp_relay: 0,
  disable_policy: 0,
  disable_xfrm: 0,
  drop_gratuitous_arp: 0,
  drop_unicast_in_l2_multicast: 0,
  force_igmp_version: 0,
  igmpv2_unsolicited_report_interval: 10_000,
  igmpv3_unsolicited_report_interval: 1000,
  ignore_routes_with_linkdown: 0,
  log_martians: 0,
  medium_id: 0,
  promote_secondaries: 0,
  proxy_arp: 0,
  proxy_arp_pvlan: 0,
  route_localnet: 0,
  rp_filter: 0,
  secure_redirects: 1,
  send_redirects: 1,
  shared_media: 1,
  src_valid_mark: 0,
  tag: 0
}

/** A namespace inherits these with net.core.devconf_inherit_init_net, and from the parameters of the module. */
const ipv6: Values = {
  forwarding: 0,
  accept_dad: 1,
  accept_ra: 1,
  accept_ra_defrtr: 1,
  accept_ra_from_local: 0,
  accept_ra_min_hop_limit: 1,
  accept_ra_min_lft: 0,
  accept_ra_mtu: 1,
  accept_ra_pinfo: 1,
  accept_ra_rt_info_max_plen: 0,
  accept_ra_rt_info_min_plen: 0,
  accept_ra_rtr_pref: 1,
  accept_redirects: 1,
  accept_source_route: 0,
  accept_untracked_na: 0,
  addr_gen_mode: 0,
  autoconf: 1,
  dad_transmits: 1,
  disable_ipv6: 0,
  disable_policy: 0,
  drop_unicast_in_l2_multicast: 0,
  drop_unsolicited_na: 0,
  enhanced_dad: 1,
  force_forwarding: 0,
  force_mld_version: 0,
  force_tllao: 0,
  hop_limit: 64,
  ignore_routes_with_linkdown: 0,
  ioam6_enabled: 0,
  ioam6_id: 65_535,
  ioam6_id_wide: 4_294_967_295,
  keep_addr_on_down: 0,
  max_addresses: 16,
  max_desync_factor: 600,
  mldv1_unsolicited_report_interval: 10_000,
  mldv2_unsolicited_report_interval: 1000,
  mtu: 1280,
  ndisc_evict_nocarrier: 1,
  ndisc_notify: 0,
  ndisc_tclass: 0,
  optimistic_dad: 0,
  proxy_ndp: 0,
  ra_defrtr_metric: 1024,
  ra_honor_pio_life: 0,
  ra_honor_pio_pflag: 0,
  regen_max_retry: 3,
  regen_min_advance: 2,
  router_probe_interval: 60,
  router_solicitation_delay: 1,
  router_solicitation_interval: 4,
  router_solicitation_max_interval: 3600,
  router_solicitations: -1,
  rpl_seg_enabled: 0,
  seg6_enabled: 0,
  seg6_require_hmac: 0,
  suppress_frag_ndisc: 1,
  temp_prefered_lft: 86_400,
  temp_valid_lft: 604_800,
  use_oif_addrs_only: 0,
  use_optimistic: 0,
  use_tempaddr: 0
}

const neighbours: Values = {
  anycast_delay: 100,
  app_solicit: 0,
  base_reachable_time_ms: 30_000,
  delay_first_probe_time: 5,
  gc_stale_time: 60,
  interval_probe_time_ms: 5_000,
  mcast_resolicit: 0,
  mcast_solicit: 3,
  proxy_delay: 80,
  proxy_qlen: 64,
  retrans_time_ms: 1_000,
  ucast_solicit: 3,
  unres_qlen_bytes: 212_992
}

/** For a namespace that has only its loopback interface. Later interfaces copy `default`. */
export const namespaceDefaults: readonly KernelSetting[] = [
  ...inFolder('ipv4/conf/all', { ...ipv4, accept_source_route: 0 }),
  ...inFolder('ipv4/conf/default', ipv4),
  ...inFolder('ipv4/conf/lo', { ...ipv4, disable_policy: 1, disable_xfrm: 1 }),
  ...inFolder('ipv6/conf/all', { ...ipv6, accept_dad: 0 }),
  ...inFolder('ipv6/conf/default', ipv6),
  ...inFolder('ipv6/conf/lo', { ...ipv6, accept_dad: -1, mtu: 65_536, use_tempaddr: -1 }),
  ...interfaceDefaults('lo')
]

/** Returns the settings of ARP and NDP. A namespace has no `default` for them, so each new interface copies the host's. */
export function interfaceDefaults(device: string): KernelSetting[] {
  return [
    ...inFolder(`ipv4/neigh/${device}`, { ...neighbours, locktime: 100 }),
    ...inFolder(`ipv6/neigh/${device}`, { ...neighbours, locktime: 0 })
  ]
}

function inFolder(folder: string, values: Values): KernelSetting[] {
  return Object.entries(values).map(([name, value]) => [`${folder}/${name}`, value])
}

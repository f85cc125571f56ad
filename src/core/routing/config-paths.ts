/** Paths of the configuration files of services. In their own module, so that slices need not import the generators. */
export const frrPath = '/etc/frr/frr.conf'
export const frrDaemonsPath = '/etc/frr/daemons'
export const vtyshPath = '/etc/frr/vtysh.conf'
export const firewallPath = '/etc/nftables.conf'
export const natPath = '/etc/violin/nat.nft'
export const dnsmasqPath = '/etc/dnsmasq.conf'
export const dhcpHostsPath = '/etc/violin/dhcp-hosts'
export const dhcpOptionsPath = '/etc/violin/dhcp-options'
/** DNS servers of the entity. */
export const resolvPath = '/etc/resolv.conf'
export const rulesPath = '/etc/violin/rules'
/** Script that starts the forwarding of IPv6 multicast. */
export const multicast6Path = '/etc/violin/multicast6'
export const clickPath = '/etc/click.conf'
export const hostsPath = '/etc/hosts'

/** Returns whether the topology gives a machine its /etc/hosts. No host then writes names to that file. */
export function hasOwnHostsFile({
  files
}: {
  readonly files: readonly { readonly path: string }[]
}): boolean {
  return files.some(({ path }) => path === hostsPath)
}

/** Files for which a service is started. */
export const servicePaths: readonly string[] = [
  frrPath,
  firewallPath,
  natPath,
  dnsmasqPath,
  rulesPath,
  multicast6Path,
  clickPath
]

/** Generated files whose changes are applied while their entity runs. */
export const livePaths: readonly string[] = [
  frrPath,
  rulesPath,
  multicast6Path,
  dhcpHostsPath,
  dhcpOptionsPath,
  resolvPath
]

/** Marker file: newer files count as changed since the start of the machine. */
export const startedPath = '/run/violin/started'
/** Marker file: older files are those of the machine's own start. A machine that has started from a copy lacks it. */
export const settledPath = '/run/violin/settled'
/** Exists in a machine whose clock was stepped by a fault. It is older than each time to which the clock was set. */
export const steppedPath = '/run/violin-clock-stepped'
/** The process id of the command in the machine of `violin one-off`. */
export const oneOffPidPath = '/run/violin/one-off.pid'
/** The agent of a virtual machine passes the lines of this pipe to the slice. */
export const reportsPath = '/run/violin/out'

/** The script that starts FRR in a machine whose `run:` calls it. In other machines, FRR starts before `run:`. */
export const frrStartPath = '/run/violin/frr-start'

/** The DHCP client of imported nodes, which is the one of busybox. */
import type { ForeignFile, Place } from '../foreign.ts'

const script = `#!/bin/sh
case $1 in bound | renew)
  ip address replace $ip/\${mask:-24} dev $interface
  [ -z "$router" ] || ip route replace default via \${router%% *} dev $interface
  for server in $dns; do echo nameserver $server; done >/etc/resolv.conf
esac
`

/** Returns the script with which `udhcpc` applies a lease. */
export function dhcpScript(place: Place): ForeignFile {
  return { path: '/etc/udhcpc/default.script', mode: 0o755, data: new TextEncoder().encode(script), place }
}

/** Returns the command that asks for a lease until it gets one, because the server can start later. */
export function dhcpCommand(nic: string): string {
  return `udhcpc -f -i ${nic} -A 3 >/dev/null 2>&1 &`
}

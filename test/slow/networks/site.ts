/** Puts hosts of a lab on the LAN behind a member, and sends single packets between them. */
import { once } from 'node:events'
import type { LabHost } from '#test-mesh/host.ts'
import { sh } from '../../support/exit-world.ts'
import { serverProgram } from '../../support/outside.ts'

/** Gives `router` the address 1 and `host` the address 9. The kernel of the router checks no source. */
export async function plugInto(
  router: LabHost,
  host: LabHost,
  subnet: string,
  device = 'lan0'
): Promise<void> {
  host.disconnect()
  await sh(
    router,
    `sysctl -qw net.ipv4.ip_forward=1 net.ipv4.conf.all.rp_filter=0 net.ipv4.conf.default.rp_filter=0
    ip link add ${device} type veth peer name site netns ${host.namespace}
    ip address add ${subnet}.1/24 dev ${device}; ip link set ${device} up`
  )
  await sh(
    host,
    `ip address add ${subnet}.9/24 dev site; ip link set site up; ip route replace default via ${subnet}.1`
  )
}

/** Starts the server that `seenAs` asks. It ends with the lab. */
export async function greet(host: LabHost): Promise<void> {
  await once(host.spawn([process.execPath, '-e', serverProgram]).stdout as NodeJS.ReadableStream, 'data')
}

/** Returns whether a datagram to port 7 of `address` reaches the kernel of `to`, whether or not that could answer. Port 9 has the probes of its daemon. */
export async function arrives(
  from: LabHost,
  to: LabHost,
  address: string,
  source?: string
): Promise<boolean> {
  const chain = (hook: string, rule: string): string =>
    `nft 'add table inet trial; add chain inet trial one { type filter hook ${hook}; }; add rule inet trial one udp dport 7 ${rule}'`
  await sh(to, chain('prerouting priority -400', 'counter'))
  await sh(
    from,
    `${chain('postrouting priority 400', source === undefined ? 'accept' : `ip saddr set ${source}`)}
    for _ in 1 2 3 4 5; do bash -c 'echo >/dev/udp/${address}/7'; sleep 0.1; done; nft delete table inet trial`
  )
  return /packets [1-9]/.test(await sh(to, 'nft list table inet trial; nft delete table inet trial'))
}

/** Names the mesh's own packets for routing rules, which keep them out of the tunnels that they carry. */

/** Firewall mark of the daemon's connections, and of other sockets that never use a tunnel. */
export const bypassMark = 0x76

/** Returns selectors of ip-rule(8) for the daemon's connections, and for the trunks on `ownPorts`. */
export function meshSelectors(ownPorts: readonly string[]): string[] {
  // ip(8) knows the name of UDP only from /etc/protocols, which small systems lack.
  return [`fwmark ${bypassMark}`, ...ownPorts.map((ports) => `uidrange 0-0 ipproto 17 sport ${ports}`)]
}

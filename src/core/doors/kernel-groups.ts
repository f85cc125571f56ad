/** Reads the kernel's tables of multicast groups and routers. The second column of each names an interface. */

/** Returns the MACs of an interface's groups, from the text of /proc/net/dev_mcast; null: the text lacks the interface. */
export function groupsOf(table: string, device: string): number[] | null {
  const groups = rowsOf(table, device).map((row) => Number.parseInt(row[4] ?? '', 16))
  // Every interface that is up has the group of all hosts.
  return groups.length === 0 ? null : groups.toSorted((a, b) => a - b)
}

/** Returns whether a multicast router uses an interface, by the text of /proc/net/ip_mr_vif or ip6_mr_vif. */
export function hasMulticastRouter(table: string, device: string): boolean {
  return rowsOf(table, device).length > 0
}

function rowsOf(table: string, device: string): string[][] {
  const rows = table.split('\n').map((line) => line.trim().split(/\s+/))
  return rows.filter(([, name]) => name === device)
}

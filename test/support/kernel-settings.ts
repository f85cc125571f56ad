/** Reads and compares all settings below /proc/sys/net, and changes those of a host. */
import assert from 'node:assert/strict'

export const printSettings = 'cd /proc/sys/net && grep -rs . . || :'

/** The settings in which machines may differ, by the reason. docs/reference/machines.md has this list. */
const exceptions: Readonly<Record<string, RegExp>> = {
  'limits of a whole kernel, which a namespace can only read':
    /^core\/[rw]mem_(default|max)$|_e?hash_entries$|\/nf_conntrack_(buckets|count|max|expect_max)$/,
  'limits that a virtual machine derives from its free memory':
    /^ipv4\/(inet_peer_threshold|tcp_mem|udp_mem)$/,
  'lists of modules': /\/tcp_(allowed|available)_|\/nf_log\//,
  'a protocol that the default kernel lacks, and that the kernel of a host can forbid': /^mptcp\/enabled$/,
  'values in units of a kernel: ticks, processors and ids':
    /^ipv6\/neigh\/\w+\/retrans_time$|\/rps_default_mask$|\/ping_group_range$/
}

/** Returns the unexplained differences between two outputs of {@link printSettings}, among the settings that both have. */
export function differences(one: string, other: string): string[] {
  const others = parse(other)
  const common = [...parse(one)].filter(([name]) => others.has(name))
  assert.ok(common.length > 200, `only ${common.length} settings were read`)
  return common
    .filter(([name, value]) => others.get(name) !== value)
    .filter(([name]) => !Object.values(exceptions).some((pattern) => pattern.test(name)))
    .map(([name, value]) => `${name}: ${value}, ${others.get(name)}`)
}

function parse(output: string): Map<string, string> {
  return new Map(
    Array.from(output.matchAll(/^\.\/([^:]+):(.*)$/gm), ([, name = '', value = '']) => [name, value])
  )
}

/**
 * Changes all settings that Linux can copy into a new namespace. It copies them only from its first namespace, so this script is for a
 * booted system. The list comes from the kernel, and not from the table under test.
 */
export const changeHostSettings = `cd /proc/sys/net
echo 1 >core/devconf_inherit_init_net
echo reno >ipv4/tcp_congestion_control
echo 8192 262144 1048576 | tee ipv4/tcp_rmem >ipv4/tcp_wmem
for setting in $(grep -s . ipv?/conf/all/* ipv?/conf/default/* ipv?/neigh/default/*); do
  value=\${setting#*:}
  case $value in 0) value=1 ;; 1) value=0 ;; *[!0-9-]*) continue ;; *) value=$((value > 65000 ? value / 2 : value * 2 + 4)) ;; esac
  echo $value 2>/dev/null >\${setting%%:*} || :
done`

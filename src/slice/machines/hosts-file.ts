/** Generates /etc/hosts of a machine, and the script that changes it while the machine runs. Pure. */
import { hasOwnHostsFile, hostsPath } from '#core/routing/config-paths.ts'
import type { SpecEntity } from '#core/spec/spec.ts'
import type { SliceSpec } from '#slice/contract.ts'

export type Names = SliceSpec['names']

/** Most machines of a slice get the same rows. */
const hostsRows = new WeakMap<Names, string>()

/** A DNS server in the machine reads /etc/hosts again on SIGHUP. */
export const reloadNames = 'killall -q -HUP dnsmasq || :'

/**
 * Reads lines `- ADDRESS NAME` and `+ ADDRESS NAME`, and then prints the file with these changes. A row with a new address
 * keeps its place and the words that were added to it. A second run changes nothing.
 */
const applyChanges = String.raw`
function add(name, words,  all, count, i) {
  count = split(added[name], all)
  for (i = 1; i <= count; i++) if (!present[all[i], name]++) print all[i] "\t" name words
}
!isFile && $1 == "-" { removed[$2, $3]; next }
!isFile { added[$3] = added[$3] " " $2; order[++total] = $3; next }
($1, $2) in removed { rest = ""; for (f = 3; f <= NF; f++) rest = rest " " $f; add($2, rest); next }
{ present[$1, $2]++; print }
END { for (n = 1; n <= total; n++) add(order[n], "") }`

/**
 * Returns /etc/hosts. The DNS server of an entity publishes this file, so the machine's own name gets its real address
 * if there is one. `self` is null for a file that machines share.
 */
export function hostsFile(self: string | null, names: Names): string {
  const rows = hostsRows.get(names) ?? names.map(({ name, ip }) => `${ip}\t${name}\n`).join('')
  // A shared file is written only once.
  if (self !== null) hostsRows.set(names, rows)
  const ownLine = self === null || names.some(({ name }) => name === self) ? [] : [`127.0.1.1\t${self}`]
  return ['127.0.0.1\tlocalhost', ...ownLine, '::1\tlocalhost', rows].join('\n')
}

/**
 * Returns a script (`sh -e`, with busybox) that changes only the rows that differ, so that the lines of scripts and users
 * stay. Null: nothing changes.
 */
export function hostsChange(
  entity: Pick<SpecEntity, 'name' | 'files'>,
  before: Names,
  after: Names
): string | null {
  if (hasOwnHostsFile(entity)) return null
  const rowsOf = (names: Names): Set<string> => new Set(hostsFile(entity.name, names).split('\n'))
  const former = rowsOf(before)
  const next = rowsOf(after)
  const changes = [
    ...[...former].flatMap((row) => (next.has(row) ? [] : [`- ${row}`])),
    ...[...next].flatMap((row) => (former.has(row) ? [] : [`+ ${row}`]))
  ]
  if (changes.length === 0) return null
  const temporary = '"${hosts%/*}/.violin-hosts"'
  return [
    `[ -f ${hostsPath} ] || exit 0`,
    // In a read-only root, it is a link.
    `hosts=$(realpath ${hostsPath})`,
    `trap 'rm -f ${temporary}' EXIT`,
    `cp -p ${hostsPath} ${temporary}`,
    `rows=$(awk '${applyChanges}' - isFile=1 ${hostsPath} <<'END'`,
    ...changes,
    'END',
    ')',
    // The awk of busybox would not report a full disk.
    `printf '%s\\n' "$rows" | cat >${temporary}`,
    `mv ${temporary} "$hosts"`,
    `${reloadNames}\n`
  ].join('\n')
}

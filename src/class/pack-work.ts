/** Packs the files of a student's machine, inside that machine. */
import { Writable } from 'node:stream'
import { ipv6Heading, stateFiles } from '#core/class/settings.ts'
import type { Service } from '#api/contract.ts'
import { errorData, ViolinError } from '#core/base/errors.ts'
import { listFirst } from '#core/base/list-first.ts'
import { printable } from '#core/base/printable.ts'
import { readOutput } from '#client/streams/entity-output.ts'

export interface PackRequest {
  readonly violin: string
  readonly entity: string
  readonly paths: readonly string[]
  readonly timeoutMs: number
}

/** Most bytes that one machine may send. */
export const maxCollectedBytes: number = 16 * 2 ** 20
/** Characters of standard error in which skipped entries are counted. */
const keptErrorsLength = 65_536
/** Start of a line on standard error that names a skipped entry. */
const skippedPrefix = 'violin-skipped: '

/**
 * Writes a tar archive with the paths in its arguments that exist, and with the settings that are in no file. It links all
 * of them into one folder, so that one call of tar gets them. tar fails for a link that leads nowhere or in a circle, so
 * it gets a list of regular files. `add` counts the links on its way in $2: that of this script, and one of the student.
 * tar also fails for an empty list, which the folder `none` prevents.
 */
const packScript = String.raw`d=$(mktemp -d /run/violin-collect.XXXXXX) && cd "$d" || exit 1
trap 'rm -rf "$d"' EXIT
save() { f=$1; shift; "$@" >"$f" 2>/dev/null; [ -s "$f" ] || rm "$f"; }
save ${stateFiles.interfaces} sh -c 'ip -d link || { cd /sys/class/net && for n in *; do
  ip link show dev "$n"; sed -n "s/^DEVTYPE=/    /p" "$n/uevent" # busybox prints no types.
done; }'
save ${stateFiles.queues} tc qdisc
save ${stateFiles.addresses} ip addr
save ${stateFiles.routes} sh -c 'list() { ip $1 route; ip $1 route show table all | grep " table " | grep -v " table local"; }
  list -4; list -6 | sed "1i ${ipv6Heading}"'
save ${stateFiles.rules} sh -c 'for f in -4 -6; do ip $f rule | sed "s/^/$f /"; done'
save ${stateFiles.iptables} sh -c 'iptables -V | grep -qv nf_tables && for s in iptables-save ip6tables-save; do
  $s || for t in filter nat mangle raw; do $s -t $t; done # A namespace may not list its tables.
done'
save ${stateFiles.forwarding} grep 1 /proc/sys/net/ipv4/ip_forward /proc/sys/net/ipv6/conf/all/forwarding
save ${stateFiles.names} grep . /etc/hosts /etc/resolv.conf
save ${stateFiles.frr} vtysh -c 'show running-config'
save ${stateFiles.firewall} nft list ruleset
mkdir files none
for p; do
  [ -e "$p" ] || [ -L "$p" ] || continue
  mkdir -p "files$(dirname "$p")" && ln -s "$p" "files$p" || exit 1
done
skip() { printf '${skippedPrefix}%s\n' "${'$'}{1#./files}" >&2; }
add() {
  case $1 in *\\* | *'
'*) skip "$1"; return ;; esac
  [ ! -L "$1" ] || set -- "$1" "x$2"
  if [ -f "$1" ]; then printf '%s\n' "$1"; return; fi
  if [ ! -d "$1" ] || [ "$2" = xxx ] || [ ${'$'}{#1} -gt 1000 ]; then skip "$1"; return; fi
  for e in "$1"/* "$1"/.[!.]* "$1"/..?*; do
    if [ -e "$e" ] || [ -L "$e" ]; then add "$e" "$2"; fi
  done
}
list=$(add . '')
IFS='
'
set -f
tar -chf - ./none $list`

/** Returns a tar archive with these paths of a machine, and warns of skipped entries. Throws ViolinError. */
export async function packWork(
  service: Service,
  { violin, entity, paths, timeoutMs }: PackRequest,
  warn: (text: string) => void
): Promise<Uint8Array> {
  const outermost = [...new Set(paths)].filter((path) => !paths.some((other) => path.startsWith(`${other}/`)))
  const argv = ['sh', '-c', packScript, 'sh', ...outermost]
  const signal = AbortSignal.timeout(timeoutMs)
  const refuse = (why: string): ViolinError => new ViolinError('refused', why, '')
  let messages = ''
  const errors = new Writable({
    write: (chunk: Buffer, _, next) => {
      messages = (messages + chunk.toString()).slice(0, keptErrorsLength)
      next()
    }
  })
  const archive = await readOutput(service, {
    violin,
    entity,
    argv,
    maxBytes: maxCollectedBytes,
    errors,
    signal
  }).catch((error: unknown) => {
    if (signal.aborted) throw refuse(`it did not send its files within ${timeoutMs / 1_000} s`)
    if (errorData(error).code !== 'too-large') throw error
    throw refuse(`its files exceed ${maxCollectedBytes / 2 ** 20} MiB`)
  })
  if (archive === null) throw refuse('tar failed in it')
  const skipped = messages
    .split('\n')
    .flatMap((line) =>
      line.startsWith(skippedPrefix) ? printable(line.slice(skippedPrefix.length), 200) : []
    )
  if (skipped.length > 0) warn(`skipped broken links and special files: ${listFirst(skipped, 3)}`)
  return archive
}

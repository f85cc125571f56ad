/**
 * Continues the programs of a machine that moves here, with their memory and connections. Another host saved them with
 * criu and may have changed the data, so everything runs inside the jails: unpacking in that of the slice, and
 * criu in that of the machine.
 */
import { existsSync, readdirSync, readFileSync, realpathSync, writeFileSync } from 'node:fs'
import { mkdir, stat } from 'node:fs/promises'
import { basename, dirname, join } from 'node:path'
import { ViolinError } from '#core/base/errors.ts'
import { busyboxPath } from '#process/guest-system.ts'
import { findProgram } from '#process/programs.ts'
import { run } from '#process/spawn.ts'
import { removeGuestFiles } from '#process/trees/guest-files.ts'
import { type Jail, runInside } from './inside.ts'
import { adaptImages } from './memory-images.ts'

/**
 * Maximum time between the request for the memory and its use. The former host lets the programs continue if they do
 * not run here after {@link frozenMs}.
 */
export const maxMemoryAgeMs: number = 15_000
const restoreTimeoutMs = 15_000
/** Longest time for which a machine that moves is stopped on its former host. */
export const frozenMs: number = 40_000

/** Mount point of criu and the images while the programs are restored. /dev is outside of the root's overlay. */
const mount = '/dev/.memory'
/** The loader of programs, whose folder also contains criu's libraries. */
const loader = process.arch === 'arm64' ? '/lib/ld-linux-aarch64.so.1' : '/lib64/ld-linux-x86-64.so.2'

/** Files in the archive besides criu's images. */
export const archiveNames = {
  /** The output of {@link networkStateScript}. */
  network: 'network',
  /** Archive (cpio) of the folders that {@link packRunScript} packs. */
  run: 'run'
} as const
/** A line of `tar -tv` for a plain file. Links could lead to other folders. */
const plainFile = /^-.* (?:[a-z0-9-]+\.img|network|run)$/

/**
 * Returns a script that prints the settings of the network that programs can change, and that criu does not restore in
 * an existing namespace. The kernel derives the table `local` from the addresses. Hosts compare this text, in which the state UP is
 * UNKNOWN. A vNIC can be a veth on one host and a TAP on the next, so a veth is printed as a TAP with `qdisc`.
 */
export function networkStateScript(tools: string, qdisc = 'noqueue'): string {
  const asTap = `/^[0-9]*: [^ ]*@if/{ s/@if[0-9]*//; s/,M-DOWN//; s/LOWERLAYER//; s/ noqueue / ${qdisc} /; }; s/ link-netnsid .*//`
  return `PATH=/usr/sbin:/usr/bin:/sbin:/bin:${tools}
{ ip addr; ip rule; ip route show table all; ip -6 rule; ip -6 route show table all; ip neigh show nud permanent
tc qdisc show | grep -v ' 0: '; nft list ruleset
cd /proc/sys/net && grep -s . ipv4/ip_forward ipv4/tcp_congestion_control ipv4/conf/*/forwarding ipv4/conf/*/rp_filter \
  ipv4/conf/*/proxy_arp ipv6/conf/*/forwarding ipv6/conf/*/disable_ipv6 ipv6/conf/*/accept_ra
} 2>/dev/null | sed '${asTap}; s/ tentative//; s/ state UP / state UNKNOWN /; / table local /d'`
}

/** Returns a script that packs the run-time files of programs, which a start creates anew. */
export function packRunScript(tools: string): string {
  return `PATH=${tools}; set -o pipefail; cd / && find run dev/shm ! -path run/violin/started ! -path 'run/violin/output.*' ! -type s | cpio -o -H newc 2>/dev/null`
}

/** The saved programs of a machine. */
export interface SavedMemory {
  /** Folder with criu's images and {@link archiveNames}. */
  readonly folder: string
  /** The number that the former first process gets here. */
  readonly firstProcess: number
}

/**
 * Unpacks an archive of saved programs into a new folder. Returns null if it is too old. Throws RangeError, or the error
 * of `tar`, if it is damaged.
 */
export async function unpackMemory(archive: string, folder: string): Promise<SavedMemory | null> {
  if (Date.now() - (await stat(archive)).mtimeMs > maxMemoryAgeMs) return null
  const lines = (await run(busyboxPath, ['tar', '-tv', '-f', archive])).trimEnd().split('\n')
  if (!lines.every((line) => plainFile.test(line))) throw new RangeError('the archive has unknown files')
  await mkdir(folder, { mode: 0o755 })
  await run(busyboxPath, ['tar', '-x', '-f', archive, '-C', folder])
  const names = readdirSync(folder).flatMap((name) => (name.endsWith('.img') ? [name.slice(0, -4)] : []))
  for (const name of ['inventory', 'pstree', 'files', 'seccomp'])
    if (!names.includes(name)) throw new RangeError(`the archive has no ${name}.img`)
  const path = (name: string): string => join(folder, `${name}.img`)
  const firstProcess = adaptImages({
    names,
    read: (name) => readFileSync(path(name)),
    write: (name, bytes) => writeFileSync(path(name), bytes)
  })
  return { folder, firstProcess }
}

/** Returns bubblewrap's arguments that mount criu, its libraries and the images. */
export function memoryMounts({ folder }: SavedMemory): string[] {
  const criu = findProgram('criu')
  if (criu === null || !existsSync(loader)) return []
  return [
    ['--dir', mount, '--ro-bind', folder, `${mount}/images`, '--ro-bind', criu, `${mount}/criu`],
    ['--ro-bind', dirname(realpathSync(loader)), `${mount}/lib`]
  ].flat()
}

/**
 * Continues the saved programs. Throws ViolinError if that fails. Then none of them runs, and the machine can start as
 * usual.
 */
export async function restoreMemory(jail: Jail, { firstProcess }: SavedMemory): Promise<void> {
  const { tools } = jail
  const prepare = `state=$(${networkStateScript(tools)})
PATH=${tools}
# Hosts have different default disciplines. Others have lines of their own.
common() { sed 's/ qdisc [a-z_]* / /'; }
common < ${mount}/images/${archiveNames.network} > ${mount}/network || exit
difference=$(echo "$state" | common | diff -U 0 ${mount}/network - | sed -n 4p)
[ "$difference" = '' ] || { echo "$difference"; exit; }
cd / && cpio -idmu < ${mount}/images/${archiveNames.run} 2>/dev/null || exit
echo ${firstProcess} > /proc/sys/kernel/ns_last_pid`
  const difference = (await runScript(jail, prepare)).trim()
  if (difference !== '')
    throw new ViolinError('refused', `the settings of its network differ: ${difference}`, 'they start again')
  // The numbers of the saved processes must be free, so criu and its shell start with higher ones.
  const restore = `cd ${mount} &&
  lib/${basename(realpathSync(loader))} --library-path lib ./criu restore --images-dir images \\
  --work-dir /run/violin --unprivileged --restore-detached --tcp-established --cpu-cap=ins && {
  # In a machine of release 0.6.0, the output of the first process is an unnamed pipe. Its writers would die without a reader.
  cd / && [ /proc/${firstProcess}/fd/1 -ef /proc/1/fd/1 ] ||
    { setsid cat <&3 3<&- >/proc/1/fd/1 2>/dev/null & } 3</proc/${firstProcess}/fd/1
  # A copy of snapshot: may have frozen them just when they were saved.
  kill -9 -${firstProcess} && { kill -CONT -1; exit 0; }; exit
}
# Files with the numbers of processes would confuse programs that start again.
cd / && cpio -t < ${mount}/images/${archiveNames.run} 2>/dev/null | xargs rm -f 2>/dev/null
exit 1`
  await runScript(jail, restore)
}

/** Cleans up after {@link restoreMemory}, when the ports of the machine are open. */
export async function finishRestore(jail: Jail, { folder }: SavedMemory): Promise<void> {
  // Connections sent ARP requests while the ports were closed. The kernel would repeat them only after a second.
  const script = `ip neigh flush all
for path in images criu lib; do umount ${mount}/$path; done
rm ${mount}/criu ${mount}/network /run/violin/stats-restore; rmdir ${mount}/images ${mount}/lib ${mount}`
  await runScript(jail, `{ ${script}; } > /dev/null 2>&1; true`)
  await removeGuestFiles(folder)
}

function runScript(jail: Jail, script: string): Promise<string> {
  return runInside(jail, [`${jail.tools}/sh`, '-c', script], { timeoutMs: restoreTimeoutMs })
}

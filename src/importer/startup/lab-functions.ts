/** The file that the script of each node of a lab reads first: the kernel settings of its tool, and shell functions. */
import { settingsCommand } from '#core/run/kernel-settings/setting.ts'
import { type LabTool, toolSettings } from '#core/run/kernel-settings/table.ts'

/**
 * Time for which a machine waits for the scripts of a Kathará lab. Kathará itself does not wait. A host boots few
 * machines at once, so the waits of a lab add up.
 */
const maxScriptMs = 20_000

const folder = '/run/violin'
export const toolsFolder: string = `${folder}/bin`
/** PATH of a node whose user starts a service, with `systemctl` or `service`. */
export const pathWithTools: string = `${toolsFolder}:/bin:/sbin:/usr/bin:/usr/sbin`

/** Runs one program without a shell, and reports its failure. Programs after `_n=0` are counted as `exec` lines. */
const runProgram = `run() {
  _n=\${_n:+$((_n+1))}
  (exec "$@") </dev/null || printf '\\nviolin: %sa command ended with status %s: %s\\n' "\${_n:+exec:$_n: }" $? "$*"
}`

/**
 * Stores the script on standard input. Its first line sets the trap, which collects failures in a file, because the script
 * can redirect its output. `_w STATUS LINE [FILE]` reports one; FILE differs for a file that the script sources.
 */
const addScript = String.raw`script() {
  _f=${folder}/$1 _w=${folder}/warnings _all="$_all $1"
  { echo "$_tools _w() { [ \"\${3:-$_f}\" != $_f ] && set -- \$1 \$2 \"\$3\" \"\$3:\$2\" || set -- \$1 \$2 $_f $1:\$((\$2-1)); [ \"\$4\" = $1:0 ] || echo \"violin: \$4: a command ended with status \$1: \$([ ! -f \"\$3\" ] || sed -n \$2p \"\$3\")\" >>$_w; }; command trap '_w \$? \$LINENO \"\${BASH_SOURCE-}\"' ERR && set -E || echo 'violin: $1: failed commands are not reported without bash' >>$_w"; cat; echo; echo exit 0; } >$_f
}`

/** Messages of commands that fail only because the machine is a namespace whose only user is root. */
const refusedInNetns = 'Read-only file system|^mknod: .*not permitted|^chown: .*Invalid argument'

/**
 * Runs the stored scripts in their order, each in a shell of its own, bash if possible. Their output goes to a file, as in
 * Kathará: a pipe would end their background programs once it is closed.
 */
const runScripts = `scripts() {
  _l=/var/log/startup.log _t=\${VIOLIN_SCRIPT_SECONDS:-${maxScriptMs / 1_000}}; mkdir -p /var/log; rm -f $_w.late; : >$_w; : >$_l; : >$_w.now
  sleep $_t & _p=$!
  { for _s in $_all; do echo $_s >$_w.now; $(command -v bash || echo sh) ${folder}/$_s || echo "violin: $_s ended early with status $?" >>$_w; done; : >$_w.now; [ -e $_w.late ] || kill $_p; } </dev/null >>$_l 2>&1 &
  wait $_p 2>/dev/null; : >$_w.late; cat $_l; echo
  ! read _s <$_w.now || echo "violin: $_s still runs after $_t s; its output is in $_l"
  [ -s $_w ] && grep -qs deny /proc/self/setgroups && grep -qE '${refusedInNetns}' $_l && echo 'violin: devices, other users and changes in /usr need --driver uml'
  cat $_w
}`

/**
 * Installs the script on standard input as a program. Scripts call it through a function, because the shell of busybox
 * prefers its own programs to those in PATH.
 */
const installTool = String.raw`tool() {
  mkdir -p ${toolsFolder} /etc/init.d
  case $1 in /*) _f=$1;; *) _f=${toolsFolder}/$1; _tools="$_tools $1() { $_f \"\$@\"; };"; esac
  { echo '#!/bin/sh'; cat; } >$_f; chmod +x $_f
}`

/** The `ifconfig` of busybox accepts no prefix length, so this one passes it a netmask, unless the command has one. */
const ifconfig = [
  'all="$*"; for w; do shift; case $w in',
  '*.*/*) m=$((-1 << (32 - ${w#*/}))); set -- "$@" ${w%/*}',
  'case $all in *netmask*) ;; *) set -- "$@" netmask $((m>>24&255)).$((m>>16&255)).$((m>>8&255)).$((m&255)); esac;;',
  '*) set -- "$@" "$w"',
  'esac; done; exec busybox ifconfig "$@"'
]

/** `healthcheck SECONDS TIMEOUT COMMAND…` repeats a command until it succeeds, or the seconds have passed. */
export const healthTool: string = `${toolsFolder}/healthcheck`
export const healthScript: readonly string[] = [
  'end=$(($(date +%s) + $1)); shift',
  'until timeout "$@"; do [ $(date +%s) -lt $end ] && sleep 1 || exit; done'
]

export function labFunctions(tool: LabTool): string {
  const settings = settingsCommand(toolSettings[tool])
  const withPrefixes = ['ifconfig_tool() {', ...hereDocument('tool ifconfig', ifconfig), '}']
  return [settings, runProgram, addScript, runScripts, installTool, ...withPrefixes, ''].join('\n')
}

/** Returns commands of a tool whose output also becomes warnings of the script that calls it. */
export function withWarnings(lines: readonly string[]): string[] {
  return [
    '{',
    ...lines,
    `} 2>&1 | while read -r l; do echo "$l"; echo "violin: $l" >>${folder}/warnings; done`
  ]
}

export function hereDocument(command: string, lines: readonly string[]): string[] {
  const taken = new Set(lines)
  let end = 'END'
  while (taken.has(end)) end += '_'
  return [`${command} <<'${end}'`, ...lines, end]
}

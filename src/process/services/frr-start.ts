/** Generates the commands that start FRR's daemons in a machine, and load their configuration. */
import { quote } from '#core/base/shell.ts'
import { latin1Text } from '#core/base/text-file.ts'
import { frrDaemonsPath, frrPath, vtyshPath } from '#core/routing/config-paths.ts'
import { enabledDaemons, frrDaemons } from '#core/routing/frr.ts'
import { vtyshConf } from '#core/routing/services.ts'
import type { MachineSpec } from '#core/run/machine-change.ts'
import { outputPipe } from '#core/run/machine-output.ts'
import type { EntityFile } from '#core/spec/spec.ts'
import { readShellFile } from '../shell-file.ts'

/** Checks the kernel, because pimd does not report that it cannot forward. */
const multicastCheck =
  "[ -e /proc/net/ip_mr_vif ] || echo 'no IPv4 multicast is forwarded: the kernel of this host is built without CONFIG_IP_MROUTE; use driver: uml'"

/** FRR 10 (Debian 13) takes RIP and static routes from this daemon, which older releases lack. */
const configurationDaemon = '$(! [ -x /usr/lib/frr/mgmtd ] || echo mgmtd)'
/** Sets the option for the defaults that the file `daemons` chooses. A line `frr defaults` in the configuration wins. */
const readProfile = String.raw`profile=$(sed -nE 's/^\s*frr_profile=\W*(datacenter|traditional).*/-F \1/p' ${frrDaemonsPath} 2>/dev/null | tail -n 1)`
/** Output of the daemons. A pipe would block the script for ever, because daemons of FRR 10 keep it open. */
const startLog = '/run/frr/start.log'
/** Folders in which FRR's daemons write. Configurations of Quagga log in the last two. */
const frrFolders = ['/run/frr', '/var/lib/frr', '/var/log/frr', '/var/log/quagga', '/var/log/zebra']

/** FRR 8 installs no static label whose next hop is in a network that the same configuration has just added. */
const reloadLabels = [
  `for verb in 'no ' ''; do sleep 1; sed -n "s/^mpls lsp /$verb&/p" ${frrPath} >/run/frr/labels.conf`,
  '  vtysh -f /run/frr/labels.conf >/dev/null 2>&1 || :',
  'done'
]

/** Returns the commands that start FRR in a machine with `services: none`. `daemons`: words of the shell. */
export function laterFrrStart(conf: Uint8Array, daemons: readonly string[]): string[] {
  return [
    `printf '${vtyshConf}' >${vtyshPath}`,
    ...(frrDaemons(latin1Text(conf)).includes('pimd') ? [multicastCheck] : []),
    ...frrStart(daemons, true, false)
  ]
}

/** Starts FRR with a log, unless its configuration has one. */
export function loggedFrrStart({ files, generated, users }: MachineSpec, conf: EntityFile): string[] {
  const text = latin1Text(conf.data)
  const isOwn = generated?.includes(conf.path) !== true
  const list = files.find(({ path }) => path === frrDaemonsPath)
  const daemons = frrDaemons(text, list === undefined ? [] : enabledDaemons(latin1Text(list.data)))
  const start = (options: string): string[] => [
    ...frrStart(daemons, isOwn, users === true, options),
    ...(/^mpls lsp /m.test(text) ? reloadLabels : [])
  ]
  const hasOwnLog = /^ *log file /m.test(text)
  return start(hasOwnLog ? '' : ` --log file:${outputPipe('service')} --log-level informational`)
}

/** Returns the command that adds the log files which the configurations of FRR name to the machine's log. */
export function followFrrLogs({ files }: MachineSpec): string[] {
  const logs = files
    .filter(({ path }) => /^\/etc\/frr\/[^/]+\.conf$/.test(path))
    .flatMap(({ data }) => latin1Text(data).match(/(?<=^ *log file )\/(?!dev\/)\S+/gm) ?? [])
  if (logs.length === 0) return []
  const paths = [...new Set(logs)].map(quote).join(' ')
  return [`tail -q -n 0 -F ${paths} </dev/null >>${outputPipe('service')} 2>/dev/null &`]
}

/** Starts FRR's daemons, then configures them. */
function frrStart(daemons: readonly string[], isOwn: boolean, hasUsers: boolean, options = ''): string[] {
  // Without `users:`, root is the only user of a `netns` entity.
  const account = hasUsers ? '' : ' -u root -g root'
  const start = (daemon: string): string =>
    `/usr/lib/frr/${daemon} -d $profile${account}${options} >${startLog} 2>&1`
  return [
    ...(daemons.includes('pimd') ? [multicastCheck] : []),
    'mkdir -p /run/frr',
    readProfile,
    ...(hasUsers ? [`chown -R frr:frr ${frrFolders.join(' ')} 2>/dev/null || :`] : []),
    // In a virtual machine the image's folders have another owner, and FRR drops the capability to write there.
    ...(isOwn && !hasUsers ? [`chown 0:0 ${frrFolders.join(' ')} 2>/dev/null || :`] : []),
    `for daemon in ${configurationDaemon} ${daemons.join(' ')}; do ${start('$daemon')} || echo "FRR's $daemon did not start:" $(cat ${startLog}); done`,
    ...loadConfiguration(isOwn, start('mgmtd'))
  ]
}

/** Returns the commands that load frr.conf without the lines that FRR refuses. `isOwn`: the user wrote the file. */
function loadConfiguration(isOwn: boolean, startMgmtd: string): string[] {
  const load = readShellFile('load-frr.sh', import.meta.url)
  if (!isOwn) return ['load=-b', load]
  const keepBlocks = readShellFile('keep-frr-blocks.sh', import.meta.url)
  const repeatByLine = readShellFile('repeat-frr-by-line.sh', import.meta.url)
  return ['load=-b', keepBlocks, load, repeatByLine.replace('start_mgmtd', () => startMgmtd)]
}

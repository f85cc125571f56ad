/**
 * The services of an entity: configuration files generated from the topology, and a script that starts the services.
 * Files of the user have the same effect as generated ones: /etc/frr/frr.conf starts FRR's daemons, /etc/nftables.conf
 * is loaded, and /etc/dnsmasq.conf starts dnsmasq. Pure.
 */
import { latin1Text } from '../base/text-file.ts'
import { ascii } from '../base/derive.ts'
import type { EntityFile, Spec, SpecEntity } from '../spec/spec.ts'
import { clickStart } from './click.ts'
import { dnsmasqFiles, dnsmasqServices, type MacOf } from './dnsmasq.ts'
import { enabledDaemons, frrConf, frrDaemons } from './frr.ts'
import { loadFrrConf } from './frr-load.ts'
import { multicast6Script } from './multicast6.ts'
import { natCommands, natRules, natServices } from './nat.ts'
import {
  dnsmasqPath,
  firewallPath,
  frrDaemonsPath,
  frrLogPath,
  frrPath,
  frrStartPath,
  multicast6Path,
  natPath,
  resolvPath,
  rulesPath,
  vtyshPath
} from './config-paths.ts'
import { resolverConf } from './resolver.ts'
import { rulesScript } from './rules.ts'

/** One configuration file for all daemons, and no password for vtysh. */
const vtyshConf = 'service integrated-vtysh-config\nusername root nopassword\n'

/** Size of the machine's log, for `logread`. */
const logKiB = 256

/**
 * Stops the entity if its firewall does not load: otherwise the router would forward without a firewall. Prints only
 * nft's first error with the line of the user's file, because later ones often follow from it.
 */
const firewallStart = `said=$(nft -f ${firewallPath} 2>&1) || { echo 'it does not start without its firewall'; echo "$said" | head -n 2; exit 1; }`

/** A failure is a warning only: the router still forwards without DHCP and DNS. */
const dnsmasqStart = `said=$(dnsmasq -C ${dnsmasqPath} 2>&1) || echo "no DHCP, DNS or router advertisements:" $said`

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

export interface Services {
  /** Generated files, without those that the user provides. */
  readonly files: readonly EntityFile[]
  /**
   * Shell script that runs after the network and the files are set up; empty: no services. Its output is reported as
   * warnings; if it fails, the entity does not run.
   */
  readonly start: string
  /**
   * The services that the topology requires, one per line. A host restarts the entity when these lines change, but not
   * when a new release generates other files. Keep the wording of each line: otherwise an upgrade restarts every
   * machine with that service.
   */
  readonly services: readonly string[]
}

export function servicesOf(spec: Spec, entity: SpecEntity, macOf: MacOf): Services {
  const conf = frrConf(spec, entity)
  // Files of the user that start services.
  const serviceFiles = entity.container?.services === 'none' ? [] : entity.files
  const generated: readonly (readonly [path: string, text: string | null])[] = [
    [frrPath, conf],
    [vtyshPath, conf !== null || serviceFiles.some(({ path }) => path === frrPath) ? vtyshConf : null],
    [natPath, natRules(entity)],
    [rulesPath, rulesScript(spec, entity)],
    [multicast6Path, multicast6Script(spec, entity)],
    ...dnsmasqFiles(spec, entity, macOf),
    [resolvPath, resolverConf(spec, entity)]
  ]
  const files = generated.flatMap(([path, text]): EntityFile[] =>
    text === null || entity.files.some((file) => file.path === path)
      ? []
      : [{ path, mode: 0o644, data: ascii(text) }]
  )
  const isGenerated = (wantedPath: string): boolean => files.some(({ path }) => path === wantedPath)
  const services = [
    ...(conf !== null && isGenerated(frrPath) ? [`frr ${frrDaemons(conf).join(' ')}`] : []),
    ...(isGenerated(rulesPath) ? ['rules'] : []),
    ...(isGenerated(multicast6Path) ? ['multicast6'] : []),
    ...(isGenerated(dnsmasqPath) ? dnsmasqServices(spec, entity) : []),
    ...natServices(entity)
  ]
  return { files, start: startScript(entity, [...serviceFiles, ...files]), services }
}

function startScript(entity: SpecEntity, files: readonly EntityFile[]): string {
  const conf = files.find(({ path }) => path === frrPath)
  const hasFile = (path: string): boolean => files.some((file) => file.path === path)
  const lines = [
    // The user's rules first: they may begin with `flush ruleset`.
    ...(hasFile(firewallPath) ? [firewallStart] : []),
    ...(hasFile(natPath) ? [`nft -f ${natPath}`] : []),
    ...natCommands(entity),
    ...(hasFile(rulesPath) ? [`sh -e ${rulesPath}`] : []),
    ...(hasFile(multicast6Path) ? [`sh -e ${multicast6Path}`] : []),
    ...(conf === undefined ? [] : nowOrFromRun(entity, loggedFrrStart(entity, conf))),
    ...(hasFile(dnsmasqPath) ? [dnsmasqStart] : []),
    ...(entity.click === undefined ? [] : clickStart(entity.click, logKiB))
  ]
  return lines.length === 0 ? '' : ['set -e', ...lines, ''].join('\n')
}

function nowOrFromRun({ run }: SpecEntity, start: readonly string[]): readonly string[] {
  return run.includes(frrStartPath) ? [`cat >${frrStartPath} <<'END'`, ...start, 'END'] : start
}

/** Returns the commands that start FRR in a machine with `services: none`. `daemons`: words of the shell. */
export function laterFrrStart(conf: Uint8Array, daemons: readonly string[]): string[] {
  return [
    `printf '${vtyshConf}' >${vtyshPath}`,
    ...(frrDaemons(latin1Text(conf)).includes('pimd') ? [multicastCheck] : []),
    ...frrStart(daemons, true, false)
  ]
}

/** Starts FRR with a log, unless its configuration has one. */
function loggedFrrStart({ files, users }: SpecEntity, conf: EntityFile): string[] {
  const text = latin1Text(conf.data)
  const list = files.find(({ path }) => path === frrDaemonsPath)
  const daemons = frrDaemons(text, list === undefined ? [] : enabledDaemons(latin1Text(list.data)))
  const start = (options: string): string[] => [
    ...frrStart(daemons, files.includes(conf), users === true, options),
    ...(/^mpls lsp /m.test(text) ? reloadLabels : [])
  ]
  if (/^ *log file /m.test(text)) return start('')
  // The file is in memory, and FRR logs each hello of a misconfigured neighbour.
  const trim = `[ $(wc -c <${frrLogPath}) -lt ${logKiB * 1024} ] || echo "$(tail -n 500 ${frrLogPath})" >${frrLogPath}`
  return [
    `(set +e; while sleep 600; do ${trim}; done) </dev/null >/dev/null 2>&1 &`,
    ...start(` --log file:${frrLogPath} --log-level informational`)
  ]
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
    ...loadFrrConf(isOwn, start('mgmtd'))
  ]
}

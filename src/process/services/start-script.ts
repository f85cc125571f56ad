/**
 * Generates the script that starts the services of a machine. Files of the user have the same effect as generated ones:
 * /etc/frr/frr.conf starts FRR's daemons, /etc/nftables.conf is loaded, and /etc/dnsmasq.conf starts dnsmasq.
 */
import { withVariables } from '#core/base/shell.ts'
import {
  clickPath,
  dnsmasqPath,
  firewallPath,
  frrPath,
  frrStartPath,
  multicast6Path,
  natPath,
  rulesPath
} from '#core/routing/config-paths.ts'
import { natCommands } from '#core/routing/nat.ts'
import type { MachineSpec } from '#core/run/machine-change.ts'
import { outputPipe } from '#core/run/machine-output.ts'
import { provenSeconds } from '#core/status/program.ts'
import { readShellFile } from '../shell-file.ts'
import { followFrrLogs, loggedFrrStart } from './frr-start.ts'
import { watcherFunctions } from './watcher.ts'

/** Size of the machine's log, for `logread`. */
const logKiB = 256
/** Click cannot start if it fails this often. */
const maxClickFailures = 3

/**
 * Stops the entity if its firewall does not load: otherwise the router would forward without a firewall. Prints only
 * nft's first error with the line of the user's file, because later ones often follow from it.
 */
const firewallStart = `said=$(nft -f ${firewallPath} 2>&1) || { echo 'it does not start without its firewall'; echo "$said" | head -n 2; exit 1; }`

/** A failure is a warning only: the router still forwards without DHCP and DNS. */
const dnsmasqStart = `said=$(dnsmasq -C ${dnsmasqPath} 2>&1) || echo "no DHCP, DNS or router advertisements:" $said`

/** Returns the machine with its start script, if it has services. */
export function withStartScript<Machine extends MachineSpec>(machine: Machine): Machine {
  const start = startScript(machine)
  return start === '' ? machine : { ...machine, start }
}

/**
 * Returns the script that runs after the network and the files are set up; empty: the machine has no services. Its output is
 * reported as warnings. If it fails, the machine does not run.
 */
export function startScript(machine: MachineSpec): string {
  const usesOwnFiles = machine.container?.services !== 'none'
  const files = machine.files.filter(({ path }) => usesOwnFiles || machine.generated?.includes(path) === true)
  const conf = files.find(({ path }) => path === frrPath)
  const hasFile = (path: string): boolean => files.some((file) => file.path === path)
  const lines = [
    // The user's rules first: they may begin with `flush ruleset`.
    ...(hasFile(firewallPath) ? [firewallStart] : []),
    ...(hasFile(natPath) ? [`nft -f ${natPath}`] : []),
    ...natCommands(machine),
    ...(hasFile(rulesPath) ? [`sh -e ${rulesPath}`] : []),
    ...(hasFile(multicast6Path) ? [`sh -e ${multicast6Path}`] : []),
    ...followFrrLogs(machine),
    ...(conf === undefined ? [] : nowOrFromRun(machine, loggedFrrStart(machine, conf))),
    ...(hasFile(dnsmasqPath) ? [dnsmasqStart] : []),
    ...(machine.click === undefined ? [] : clickStart(machine.click))
  ]
  return lines.length === 0 ? '' : ['set -e', ...lines, ''].join('\n')
}

function nowOrFromRun({ run }: MachineSpec, start: readonly string[]): readonly string[] {
  return run.includes(frrStartPath) ? [`cat >${frrStartPath} <<'END'`, ...start, 'END'] : start
}

function clickStart(program: string): string[] {
  const script = withVariables(readShellFile('click.sh', import.meta.url), {
    program,
    configuration: clickPath,
    log_kib: logKiB,
    output: outputPipe('service'),
    proven_seconds: provenSeconds,
    max_failures: maxClickFailures
  })
  // The router forwards nothing during a pause.
  return [watcherFunctions({ name: 'click', respawn: 'always', maxPauseSeconds: 1 }), script]
}

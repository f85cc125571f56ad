/**
 * Generates the scripts and files that configure a machine from inside, for all drivers. Pure.
 */
import { quote } from '#core/base/shell.ts'
import { isIpv6 } from '#core/layout/addresses.ts'
import { frrChange } from '#core/routing/frr-change.ts'
import {
  dhcpHostsPath,
  dhcpOptionsPath,
  frrPath,
  multicast6Path,
  resolvPath,
  rulesPath
} from '#core/routing/config-paths.ts'
import { type KernelSetting, settingsCommand } from '#core/run/kernel-settings/setting.ts'
import { routerSettings } from '#core/run/kernel-settings/table.ts'
import { notFoundStatus, tinyRemedy } from '#core/run/missing-program.ts'
import type { SpecEntity, SpecNic, SpecRoute } from '#core/spec/spec.ts'
import { isImported } from '#core/spec/stored-files.ts'
import type { ImageProgram } from '#images/container/program.ts'
import { hostUsrTools } from '#images/layout.ts'
import { computedRouteChange, computedRoutesOf, type RouteChange } from './computed-routes.ts'
import { isService } from '#core/spec/service-words.ts'

/** File with the last change of FRR's configuration. */
const changePath = '/run/frr/change.conf'
/** Folder for a generated configuration that the user has edited, and that a change replaces. */
const replacedFrrFolder = '/var/lib/violin/replaced/etc/frr'

/** PATH inside a machine. */
export const guestPath = '/bin:/sbin:/usr/bin:/usr/sbin'
const containerPath = '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin'

/** Returns the environment of all programs in a machine, with that of its image. */
export function environmentOf(entity: SpecEntity, program: ImageProgram | null): Record<string, string> {
  const usual = isService(entity) ? containerPath : guestPath
  const PATH = entity.usr === 'host' ? `/usr/local/sbin:/usr/local/bin:${guestPath}:${hostUsrTools}` : usual
  const ofService = isService(entity) && { HOSTNAME: entity.container?.hostname ?? entity.name }
  return { PATH, HOME: '/root', USER: 'root', TERM: 'xterm', ...ofService, ...program?.env, ...entity.env }
}

/**
 * Returns the `run:` script, which names the remedy if it ends for lack of a program. Its lines keep their numbers.
 * `folder`: the result of `startFolder`.
 */
export function runScriptOf(entity: SpecEntity, folder: string | null): string {
  const { run, image, usr } = entity
  if (run === '') return run
  // The nodes of other tools are containers, which begin in the root folder.
  const script = folder === null && isImported(entity) ? `cd /; ${run}` : run
  if (image.hash !== null || usr === 'host') return script
  return `trap ${quote(`[ $? != ${notFoundStatus} ] || echo ${quote(tinyRemedy)}`)} EXIT; ${script}`
}

/** One step in the configuration of a machine's network. */
export type NetworkStep =
  | { readonly kind: 'up'; readonly device: string }
  | { readonly kind: 'address'; readonly device: string; readonly address: string }
  | { readonly kind: 'routes'; readonly routes: readonly SpecRoute[] }
  | { readonly kind: 'settings'; readonly settings: readonly KernelSetting[] }

/** Returns the steps that configure addresses, routes and forwarding. */
export function networkSteps(entity: SpecEntity): NetworkStep[] {
  const routes = [...computedRoutesOf(entity), ...entity.routes]
  const anycast = (entity.anycast ?? []).map((address) => `${address}/${isIpv6(address) ? 128 : 32}`)
  return [
    { kind: 'up', device: 'lo' },
    ...entity.nics.flatMap(nicSteps),
    ...anycast.map((address) => ({ kind: 'address', device: 'lo', address }) as const),
    ...(routes.length === 0 ? [] : [{ kind: 'routes', routes } as const]),
    ...settingsSteps(routerSettings(entity))
  ]
}

/** Returns {@link networkSteps} as a shell script (`sh -e`). */
export function networkScript(entity: SpecEntity): string {
  return script(networkSteps(entity).map(commandOf))
}

/** Returns a shell script (`sh -e`) that writes kernel settings. */
export function settingsScript(settings: readonly KernelSetting[]): string {
  return script(settingsSteps(settings).map(commandOf))
}

/**
 * Returns a shell script (`sh -e`) that applies a live change (core/run/machine-change.ts). Before the script runs, removed vNICs have
 * disappeared, with their routes. `computed`: the part of the computed routes that the script changes.
 */
export function changeScript(
  before: SpecEntity,
  after: SpecEntity,
  computed: RouteChange = computedRouteChange(before, after)
): string {
  const lines: string[] = []
  const staying = [...after.routes, ...(before.routes.length === 0 ? [] : computedRoutesOf(after))]
  const stays = (route: SpecRoute): boolean =>
    staying.some(({ to, via }) => to === route.to && via === route.via)
  for (const route of [...before.routes.filter((one) => !stays(one)), ...computed.removed])
    lines.push(`${routeCommand('del', route)} 2>/dev/null || true`)
  // An interface that a script or the user has set down stays down, unless routes may need it.
  const hasRoutes =
    after.routes.length > 0 || after.computesRoutes === true || textOf(after, rulesPath) !== ''
  for (const nic of after.nics) {
    const formerNic = before.nics.find(({ name, lan }) => name === nic.name && lan === nic.lan)
    if (formerNic === undefined) {
      lines.push(...nicSteps(nic).map(commandOf))
      continue
    }
    // The user may have made the same change by hand.
    for (const address of formerNic.ips)
      if (!nic.ips.includes(address))
        lines.push(`${addressCommand('del', { device: nic.name, address })} 2>/dev/null || true`)
    const added = nic.ips.filter((ip) => !formerNic.ips.includes(ip))
    if (added.length > 0 || hasRoutes)
      for (const step of nicSteps({ ...nic, ips: added }))
        lines.push(step.kind === 'address' ? addressCommand('replace', step) : commandOf(step))
  }
  // Set all routes again, because the kernel has removed those that used a removed vNIC or address.
  for (const route of [...computed.set, ...after.routes]) lines.push(routeCommand('replace', route))
  // A script or the user may have changed the settings that the machine got before.
  const applied = new Set(routerSettings(before).map(([name]) => name))
  const settings = routerSettings(after).filter(([name]) => !applied.has(name))
  return script([
    ...lines,
    ...settingsSteps(settings).map(commandOf),
    ...frrCommands(before, after),
    ...rulesCommands(after),
    ...multicast6Commands(before, after),
    ...dhcpCommands(before, after),
    ...writeCommands(before, after, resolvPath)
  ])
}

/** Updates the files of the DHCP server, which reloads them on SIGHUP. */
function dhcpCommands(before: SpecEntity, after: SpecEntity): string[] {
  const written = [dhcpHostsPath, dhcpOptionsPath].flatMap((path) => writeCommands(before, after, path))
  return written.length === 0 ? [] : [...written, 'killall -q -HUP dnsmasq || true']
}

/** Replaces or removes a generated file that changed. */
function writeCommands(before: SpecEntity, after: SpecEntity, path: string): string[] {
  const text = textOf(after, path)
  if (text === textOf(before, path)) return []
  return [text === '' ? `rm -f ${path}` : `printf %s ${quote(text)} > ${path}`]
}

/** Applies all rules again: the kernel has removed the routes that used a removed vNIC. */
function rulesCommands(entity: SpecEntity): string[] {
  const text = textOf(entity, rulesPath)
  if (text === '') return []
  return [`printf %s ${quote(text)} > ${rulesPath}`, `sh -e ${rulesPath}`]
}

/** Restarts the IPv6 multicast forwarder if its tree has changed, because its learned state is then invalid. */
function multicast6Commands(before: SpecEntity, after: SpecEntity): string[] {
  const written = writeCommands(before, after, multicast6Path)
  return written.length === 0 ? [] : [...written, `sh -e ${multicast6Path}`]
}

/** Returns the text of a file; empty if the entity has none. */
function textOf({ files }: SpecEntity, wanted: string): string {
  const file = files.find(({ path }) => path === wanted)
  return file === undefined ? '' : Buffer.from(file.data).toString('latin1')
}

/**
 * Changes the configuration of the running FRR. Errors while removing lines are ignored: FRR may have removed these
 * lines together with their vNIC.
 */
function frrCommands(before: SpecEntity, after: SpecEntity): string[] {
  const old = textOf(before, frrPath)
  const current = textOf(after, frrPath)
  if (old === current) return []
  const { remove, add } = frrChange(old, current)
  const write = (text: string, path: string): string => `printf %s ${quote(text)} > ${path}`
  return [
    ...(remove === '' ? [] : [write(remove, changePath), `vtysh -f ${changePath} || true`]),
    ...(add === '' ? [] : [write(add, changePath), `vtysh -f ${changePath}`]),
    // Only `write` adds this line. Writing again keeps the user's statements.
    `if grep -qs '^frr version ' ${frrPath}; then vtysh -c write; else`,
    `if [ -f ${frrPath} ] && [ "$(cat ${frrPath})" != ${quote(old.trimEnd())} ]; then`,
    `mkdir -p ${replacedFrrFolder}; copy=${replacedFrrFolder}/frr.conf`,
    `[ ! -e $copy ] || mv $copy "$(mktemp $copy.XXXXXX)"; cp ${frrPath} $copy`,
    'fi',
    write(current, frrPath),
    'fi'
  ]
}

function nicSteps({ name: device, ips }: SpecNic): NetworkStep[] {
  const ipv4 = ips.filter((ip) => !isIpv6(ip))
  const ipv6 = ips.filter(isIpv6)
  const add = (address: string): NetworkStep => ({ kind: 'address', device, address })
  return [
    ...ipv4.map(add),
    // Disable duplicate address detection: the addresses are known to be unique, and detection would take a second.
    ...(ipv6.length > 0 ? settingsSteps([[`ipv6/conf/${device}/accept_dad`, 0]]) : []),
    ...ipv6.map(add),
    { kind: 'up', device }
  ]
}

function settingsSteps(settings: readonly KernelSetting[]): NetworkStep[] {
  return settings.length === 0 ? [] : [{ kind: 'settings', settings }]
}

function commandOf(step: NetworkStep): string {
  switch (step.kind) {
    case 'up':
      return `ip link set ${quote(step.device)} up`
    case 'address':
      return addressCommand('add', step)
    case 'routes':
      return step.routes.map((route) => routeCommand('add', route)).join('\n')
    case 'settings':
      return `${settingsCommand(step.settings)} || :`
  }
}

type Verb = 'add' | 'del' | 'replace'

function addressCommand(
  verb: Verb,
  { device, address }: Readonly<Record<'device' | 'address', string>>
): string {
  const broadcast = isIpv6(address) || verb === 'del' ? '' : ' broadcast +'
  return `ip ${isIpv6(address) ? '-6 ' : ''}addr ${verb} ${quote(address)}${broadcast} dev ${quote(device)}`
}

function routeCommand(verb: Verb, { to, via }: SpecRoute): string {
  return `ip ${isIpv6(via) ? '-6 ' : ''}route ${verb} ${quote(to)} via ${quote(via)}`
}

function script(lines: readonly string[]): string {
  return `${lines.join('\n')}\n`
}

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
import type { SpecEntity, SpecNic, SpecRoute } from '#core/spec/spec.ts'
import type { ImageProgram } from '#images/container/program.ts'
import type { SliceSpec } from '#slice/contract.ts'

/** File with the last change of FRR's configuration. */
const changePath = '/run/frr/change.conf'

export const hostsPath = '/etc/hosts'

/** PATH inside a machine. */
export const guestPath = '/bin:/sbin:/usr/bin:/usr/sbin'

/** Returns the environment of all programs in a machine, with that of its image. */
export function environmentOf(entity: SpecEntity, program: ImageProgram | null): Record<string, string> {
  return { PATH: guestPath, HOME: '/root', USER: 'root', TERM: 'xterm', ...program?.env, ...entity.env }
}

/** Returns a shell script (`sh -e`) that configures addresses, routes and forwarding. */
export function networkScript(entity: SpecEntity): string {
  const lines = ['ip link set lo up']
  for (const nic of entity.nics) lines.push(...nicCommands(nic))
  for (const address of entity.anycast ?? [])
    lines.push(
      isIpv6(address)
        ? `ip -6 addr add ${quote(`${address}/128`)} dev lo`
        : `ip addr add ${quote(`${address}/32`)} dev lo`
    )
  for (const route of entity.routes) lines.push(routeCommand('add', route))
  return script([...lines, ...forwardingCommands(entity)])
}

/**
 * Returns a shell script (`sh -e`) that applies a live change (core/run/machine-change.ts). Before the script runs, removed vNICs have
 * disappeared, with their routes.
 */
export function changeScript(before: SpecEntity, after: SpecEntity): string {
  const lines: string[] = []
  const isIn = (routes: readonly SpecRoute[], route: SpecRoute): boolean =>
    routes.some(({ to, via }) => to === route.to && via === route.via)
  for (const route of before.routes)
    if (!isIn(after.routes, route)) lines.push(`${routeCommand('del', route)} 2>/dev/null || true`)
  for (const nic of after.nics) {
    const formerNic = before.nics.find(({ name, lan }) => name === nic.name && lan === nic.lan)
    if (formerNic === undefined) {
      lines.push(...nicCommands(nic))
      continue
    }
    const dev = `dev ${quote(nic.name)}`
    for (const ip of formerNic.ips)
      if (!nic.ips.includes(ip)) lines.push(`ip ${isIpv6(ip) ? '-6 ' : ''}addr del ${quote(ip)} ${dev}`)
    lines.push(...nicCommands({ ...nic, ips: nic.ips.filter((ip) => !formerNic.ips.includes(ip)) }))
  }
  // Set all routes again, because the kernel has removed those that used a removed vNIC or address.
  for (const route of after.routes) lines.push(routeCommand('replace', route))
  return script([
    ...lines,
    ...forwardingCommands(after),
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
  const [old, current] = [textOf(before, frrPath), textOf(after, frrPath)]
  if (old === current) return []
  const { remove, add } = frrChange(old, current)
  const write = (text: string, path: string): string => `printf %s ${quote(text)} > ${path}`
  return [
    write(current, frrPath),
    ...(remove === '' ? [] : [write(remove, changePath), `vtysh -f ${changePath} || true`]),
    ...(add === '' ? [] : [write(add, changePath), `vtysh -f ${changePath}`])
  ]
}

function nicCommands({ name, ips }: SpecNic): string[] {
  const [ipv4, ipv6] = [ips.filter((ip) => !isIpv6(ip)), ips.filter(isIpv6)]
  return [
    ...ipv4.map((address) => `ip addr add ${quote(address)} broadcast + dev ${quote(name)}`),
    // Disable duplicate address detection: the addresses are known to be unique, and detection would take a second.
    ...(ipv6.length > 0 ? [`echo 0 > /proc/sys/net/ipv6/conf/${quote(name)}/accept_dad`] : []),
    ...ipv6.map((address) => `ip -6 addr add ${quote(address)} dev ${quote(name)}`),
    `ip link set ${quote(name)} up`
  ]
}

function routeCommand(verb: 'add' | 'del' | 'replace', { to, via }: SpecRoute): string {
  return `ip ${isIpv6(via) ? '-6 ' : ''}route ${verb} ${quote(to)} via ${quote(via)}`
}

function forwardingCommands({ kind, nics, click }: SpecEntity): string[] {
  // If a program forwards packets, the kernel must not forward them too: each packet would arrive twice.
  if (kind !== 'router' || click !== undefined) return []
  const ipv6 = nics.some(({ ips }) => ips.some(isIpv6))
  return [
    'echo 1 > /proc/sys/net/ipv4/ip_forward',
    // Send no ICMP redirects: a host would keep using the other router after that has failed, and this router could not
    // correct it.
    ...['all', ...nics.map(({ name }) => quote(name))].map(
      (where) => `echo 0 > /proc/sys/net/ipv4/conf/${where}/send_redirects`
    ),
    ...(ipv6 ? ['echo 1 > /proc/sys/net/ipv6/conf/all/forwarding'] : [])
  ]
}

function script(lines: readonly string[]): string {
  return `${lines.join('\n')}\n`
}

/**
 * Returns /etc/hosts. The DNS server of an entity publishes this file, so the machine's own name gets its real address
 * if there is one. `self` is null for a file that machines share.
 */
export function hostsFile(self: string | null, names: SliceSpec['names']): string {
  const rows = names.map(({ name, ip }) => `${ip}\t${name}`)
  const ownLine = self === null || names.some(({ name }) => name === self) ? [] : [`127.0.1.1\t${self}`]
  return ['127.0.0.1\tlocalhost', ...ownLine, '::1\tlocalhost', ...rows, ''].join('\n')
}

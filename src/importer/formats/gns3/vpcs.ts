/** Converts `startup.vpc`, the configuration of a virtual PC of GNS3, to commands of Linux. */
import { parseIpv4 } from '#core/ip/ipv4.ts'
import { prefixOf } from '../../startup/commands.ts'
import type { ForeignCommand, Notes } from '../../foreign.ts'
import { dhcpCommand } from '../dhcp-client.ts'

/** Adds a note for each line that has no equivalent. */
export function vpcsCommands(text: string, file: string, notes: Notes): ForeignCommand[] {
  return text.split(/\r\n?|\n/).flatMap((line, index): ForeignCommand[] => {
    const place = { file, line: index + 1 }
    const commands = convert(line.replace(/#.*/, '').trim().toLowerCase().split(/\s+/))
    if (commands === null)
      notes.add(place, 'start-up commands', `is not imported: ${JSON.stringify(line.trim().slice(0, 100))}`)
    return (commands ?? []).map((command) => ({ text: command, place, role: 'setting' }))
  })
}

/** Returns null for a command without an equivalent. */
function convert([verb = '', first = '', ...rest]: readonly string[]): string[] | null {
  const [value = ''] = rest
  if (verb === '' || (verb === 'set' && first === 'pcname')) return []
  if (verb === 'dhcp' || (verb === 'ip' && first === 'dhcp')) return [dhcpCommand('eth0')]
  if (['ip', 'set'].includes(verb) && first === 'mtu' && /^\d+$/.test(value))
    return [`ip link set eth0 mtu ${value}`]
  if (verb !== 'ip') return null
  // Linux configures IPv6 from router advertisements by itself.
  if (first === 'auto') return ['sysctl -w net.ipv6.conf.eth0.accept_ra=1']
  if (/^dns6?$/.test(first) && /^[\da-f.:]+$/.test(value))
    return [`echo nameserver ${value} >>/etc/resolv.conf`]
  return addressCommands([...first.split('/'), ...rest.map((word) => word.replace(/^\//, ''))])
}

/** The mask and the gateway can follow the address in any order. */
function addressCommands([address = '', ...rest]: readonly string[]): string[] | null {
  const isIpv6 = /^[\da-f]*:[\da-f:]*$/.test(address)
  if (!isIpv6 && parseIpv4(address) === null) return null
  let prefix = isIpv6 ? 64 : 24
  const routes: string[] = []
  for (const word of rest) {
    const length = /^\d{1,3}$/.test(word) ? Number(word) : word.startsWith('255.') ? prefixOf(word) : null
    if (length !== null) prefix = length
    else if (!/^[\da-f]*[.:][\da-f.:]*$/.test(word)) return null
    else if (word !== '0.0.0.0') routes.push(`ip route replace default via ${word}`)
  }
  return [`ip address add ${address}/${prefix} dev eth0`, ...routes]
}

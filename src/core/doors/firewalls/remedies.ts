/** Names the rule that drops a passage, and the command that permits it in the program that manages that rule. */
import type { Diagnosis } from '../../base/diagnosis.ts'
import { isIpv6 } from '../../layout/addresses.ts'
import { jetwayPrefix } from '../interface-names.ts'
import type { End, InputPassage, Passage } from './passages.ts'
import type { Blocker } from './probes.ts'

/** The packets that one rule accepts. */
interface Match {
  readonly from: End
  readonly to: End
  readonly service?: { readonly protocol: string; readonly port: number }
  /** Whether they must belong to a known connection. */
  readonly isAnswer?: true
}

/** Returns the problem and its remedy. `onlyAnswers`: the first packet of a connection passes. */
export function describeBlocker(passage: Passage, blocker: Blocker, onlyAnswers = false): Diagnosis {
  const { location, rule } = blocker
  const [firewall, commands] = remedyOf(passage, blocker, onlyAnswers)
  const what = `${onlyAnswers ? 'the answers to ' : ''}${passage.what}`
  const where = location === null ? '' : ` (${location}: ${rule})`
  return {
    detail: `${firewall} on this host drops ${what}${where}`,
    remedy: `allow it: ${commands.join('; ')}`
  }
}

function remedyOf(
  passage: Passage,
  { location, chains }: Blocker,
  onlyAnswers: boolean
): [firewall: string, commands: string[]] {
  const matches = matchesOf(passage).slice(onlyAnswers ? 1 : 0)
  const hook = passage.hook === 'input' ? 'INPUT' : 'FORWARD'
  const insert = (command: string): string[] => matches.map((match) => withIptables(command, match))
  if (location === null) return ['iptables-legacy', insert(`iptables-legacy -I ${hook}`)]
  if (location.startsWith('inet firewalld ')) return ['firewalld', withFirewalld(passage, chains)]
  // Other chains of ufw remain when it is disabled.
  if (!onlyAnswers && chains.some((one) => one.startsWith('ufw-user-')))
    return ['ufw', bothFamilies(passage).map(withUfw)]
  // Docker keeps the rules of this chain when it restarts.
  if (chains.includes('DOCKER-USER')) return ['Docker', insert('iptables -I DOCKER-USER')]
  if (location === `ip filter ${hook}`) return ['another firewall', insert(`iptables -I ${hook}`)]
  const passages = location.startsWith('inet ') ? bothFamilies(passage) : [passage]
  return [
    'another firewall',
    passages
      .flatMap((one) => matchesOf(one).slice(onlyAnswers ? 1 : 0))
      .map((match) => withNft(location, match))
  ]
}

function matchesOf(passage: Passage): [Match, ...Match[]] {
  if (passage.hook === 'bridge') return [{ from: { device: passage.bridge }, to: { device: passage.bridge } }]
  // One rule serves all jetways, whose own rules protect the host.
  const from = isJetway(passage) ? { device: `${jetwayPrefix}+` } : passage.from
  if (passage.hook === 'forward')
    return [
      { from, to: passage.to },
      { from: passage.to, to: from, ...(!isJetway(passage) && { isAnswer: true }) }
    ]
  const { protocols, port } = passage
  return protocols.map((protocol) => ({ from, to: {}, service: { protocol, port } })) as [Match]
}

function bothFamilies(passage: Passage): Passage[] {
  const { from, hook } = passage
  return hook !== 'forward' || from.ipv6 === undefined
    ? [passage]
    : [passage, { ...passage, from: { ...from, network: from.ipv6 } }]
}

function familyOf(network = ''): 'ip' | 'ip6' {
  return isIpv6(network) ? 'ip6' : 'ip'
}

/** Returns a warning if foreign tables have the policy that {@link withFirewalld} suggests. Without a door, nothing checks its sources. */
export function leftoverWarnings(tables: string): string[] {
  // Without an ingress zone the policy is inactive. A reload would discard the user's runtime rules.
  const command =
    'firewall-cmd --permanent --delete-policy=violin; firewall-cmd --policy=violin --remove-ingress-zone=ANY'
  return tables.includes('chain filter_FWD_policy_violin ')
    ? [`firewalld still forwards packets that claim the address of a member; close it: ${command}`]
    : []
}

function isJetway({ from }: Passage): boolean {
  return from.device?.startsWith(jetwayPrefix) === true
}

/** Joins the options that have a value. Each begins with a space. */
function options(values: Readonly<Record<string, string | number | undefined>>): string {
  return Object.entries(values)
    .map(([name, value]) => (value === undefined ? '' : ` ${name} ${value}`))
    .join('')
}

function withIptables(command: string, { from, to, service, isAnswer }: Match): string {
  const match = options({
    '-i': from.device,
    '-o': to.device,
    '-s': from.network,
    '-d': to.network,
    '-p': service?.protocol,
    '--dport': service?.port,
    '-m conntrack --ctstate': isAnswer && 'RELATED,ESTABLISHED'
  })
  return `${command}${match} -j ACCEPT`
}

function withNft(location: string, { from, to, service, isAnswer }: Match): string {
  const nameOf = ({ device }: End): string | undefined => device && `"${device.replace(/\+$/, '*')}"`
  // The family `bridge` sees the ports as interfaces.
  const isBridge = location.startsWith('bridge ')
  const match = options({
    [isBridge ? 'meta ibrname' : 'iifname']: nameOf(from),
    [isBridge ? 'meta obrname' : 'oifname']: nameOf(to),
    [`${familyOf(from.network)} saddr`]: from.network,
    [`${familyOf(to.network)} daddr`]: to.network,
    [`${service?.protocol} dport`]: service?.port,
    'ct state': isAnswer && 'established,related'
  })
  return `nft 'insert rule ${location}${match} accept'`
}

/** Returns the command of ufw, which stores it and accepts answers by itself. */
export function withUfw(passage: Passage): string {
  const [{ from, to, service }, second] = matchesOf(passage)
  const match = options({
    'in on': from.device,
    'out on': to.device,
    from: from.network,
    to: to.network,
    'to any port': service?.port,
    proto: second === undefined ? service?.protocol : undefined
  })
  return `ufw ${service === undefined ? 'route ' : ''}prepend allow${match}`
}

/** Only jetways change their zone: for another interface, that would open or close the ports of the host. */
function withFirewalld(passage: Passage, chains: readonly string[]): string[] {
  const lasting = (change: string): string[] => [
    `firewall-cmd ${change}`,
    `firewall-cmd --permanent ${change}`
  ]
  if (passage.hook === 'input') {
    const zone = chains.map((one) => /^filter_IN_(?!policy_)([\w-]+)$/.exec(one)?.[1]).find(Boolean)
    return lasting([...(zone === undefined ? [] : [`--zone=${zone}`]), ...openPorts(passage)].join(' '))
  }
  // Forwarding inside a zone applies only to interfaces that the zone lists.
  if (passage.hook === 'bridge')
    return [
      ...lasting(`-q --add-interface=${passage.bridge}`),
      ...lasting(`--zone=$(firewall-cmd --get-zone-of-interface=${passage.bridge}) --add-forward`)
    ]
  if (isJetway(passage)) return lasting(`--zone=trusted --add-interface=${jetwayPrefix}+`)
  const destination = passage.to.network === undefined ? '' : ` destination address=${passage.to.network}`
  const rules = bothFamilies(passage).map(({ from }) => richRule(from, destination))
  return [
    'firewall-cmd -q --permanent --new-policy=violin',
    // It accepts only one kind of change at a time.
    ...['--add-ingress-zone=ANY', '--add-egress-zone=ANY', ...rules].map(
      (change) => `firewall-cmd -q --permanent --policy=violin ${change}`
    ),
    // A reload discards the user's runtime rules, but nothing else activates a new policy.
    ...(chains.includes('filter_FWD_policy_violin')
      ? rules.map((rule) => `firewall-cmd -q --policy=violin ${rule}`)
      : ['firewall-cmd --reload'])
  ]
}

function openPorts({ from, port, protocols }: InputPassage): string[] {
  return protocols.map((protocol) =>
    from.network === undefined
      ? `--add-port=${port}/${protocol}`
      : richRule(from, ` port port=${port} protocol=${protocol}`)
  )
}

function richRule({ network }: End, match: string): string {
  return `--add-rich-rule='rule family=${familyOf(network) === 'ip' ? 'ipv4' : 'ipv6'} source address=${network}${match} accept'`
}
